package storelog

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	headName = "head"
	// headFormat is the format version of all records. A server rejects a log with a different one.
	headFormat = 1
	// idBytes is the length of an entry's random id.
	idBytes = 16
	// recentIDs is how many ids of preceding entries the head record and each entry hold. A higher value makes each write
	// larger but catching up faster.
	recentIDs = 64
	// maxInterleaved is how many other entries may be committed between the write of an entry's record and its commit.
	maxInterleaved = recentIDs / 2
	// maxServers bounds the servers listed in the head.
	maxServers = 256
)

// logHead is the store record that defines which entries and snapshots make up the log. A logHead is immutable once
// shared: use cloneForUpdate for a copy to modify.
type logHead struct {
	Format  int    `json:"format"`
	Origin  string `json:"origin"`  // random id of the log; never changes
	History string `json:"history"` // random id of the entries' numbering; replaced when the store has lost entries
	Change  uint64 `json:"change"`  // how often the head was written
	Number  uint64 `json:"number"`  // of the newest entry; 0 = none
	Recent  string `json:"recent"`  // ids of the newest entries, the newest last

	Snapshot snapshotRef   `json:"snapshot"` // the newest
	Previous snapshotRef   `json:"previous"` // the previous snapshot; entries up to it are deleted, or soon will be
	Writing  snapshotClaim `json:"writing"`  // the server that is writing the next snapshot
	SweptMS  int64         `json:"swept_ms"` // time of the last sweep

	// Gap means that a server has found a record missing. It asks the servers that are up to date for a new snapshot.
	Gap bool `json:"gap,omitempty"`

	// Key is the encryption key ID of the last writer; "" = none. KeyChange is the value of the update counter Change when
	// Key last changed, and 0 once all records use Key.
	Key       string `json:"key,omitempty"`
	KeyChange uint64 `json:"key_change,omitempty"`

	Servers []serverRecord `json:"servers"`

	version string // store version of the head record; "" = not written yet
}

// snapshotRef identifies a snapshot. The zero value is the empty state before the first entry.
type snapshotRef struct {
	ID     string `json:"id,omitempty"`
	Number uint64 `json:"number,omitempty"` // of the last entry that it holds
	Entry  string `json:"entry,omitempty"`  // the id of that entry
	Parts  int    `json:"parts,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"`
}

// snapshotClaim records which server is writing the next snapshot, and the snapshot's id, so that other servers
// do not start one.
type snapshotClaim struct {
	ID      string `json:"id,omitempty"`
	Server  string `json:"server,omitempty"`
	Process string `json:"process,omitempty"`  // random at each start of the server
	SinceMS int64  `json:"since_ms,omitempty"` // when it was made or last renewed
}

// serverRecord is a server that uses the log.
type serverRecord struct {
	ID             string `json:"id"`
	Name           string `json:"name"`
	APIAddress     string `json:"api_address,omitempty"`
	Version        string `json:"version,omitempty"`
	FormatLevel    uint32 `json:"format_level"`
	SharedSettings string `json:"terms,omitempty"`
	Key            string `json:"key,omitempty"` // ID of its current encryption key; "" = none
	SeenMS         int64  `json:"seen_ms"`

	SentinelAddress string `json:"sentinel_address,omitempty"`
}

func newID() string { return rand.Text()[:idBytes] }

func decodeHead(r Record) (*logHead, error) {
	h := &logHead{version: r.Version}
	if err := json.Unmarshal(r.Value, h); err != nil {
		return nil, session.Errorf(session.CodeInternal, "the head of the log in the store is corrupt")
	}
	if h.Format != headFormat {
		return nil, session.Errorf(
			session.CodeUnavailable,
			"the log in the store has format %d, but this release supports %d: install the same release as on the other servers",
			h.Format, headFormat,
		)
	}
	if len(h.Recent)%idBytes != 0 || uint64(len(h.Recent)/idBytes) != min(h.Number, recentIDs) {
		return nil, session.Errorf(session.CodeInternal, "the head of the log in the store is corrupt")
	}
	return h, nil
}

func (h *logHead) encode() ([]byte, error) {
	value, err := json.Marshal(h)
	if err != nil {
		return nil, fmt.Errorf("encode head: %w", err)
	}
	return value, nil
}

// cloneForUpdate returns a copy of h to modify and write as its successor.
func (h *logHead) cloneForUpdate() *logHead {
	next := *h
	next.Servers = slices.Clone(h.Servers)
	next.Change++
	return &next
}

// appendEntryID appends an entry.
func (h *logHead) appendEntryID(id string) {
	h.Number++
	h.Recent += id
	h.Recent = h.Recent[max(0, len(h.Recent)-recentIDs*idBytes):]
}

// entryIDAt returns the id of an entry if h holds it.
func (h *logHead) entryIDAt(number uint64) (string, bool) {
	switch {
	case number == h.Snapshot.Number && number != 0:
		return h.Snapshot.Entry, true
	case number == h.Previous.Number && number != 0:
		return h.Previous.Entry, true
	}
	return findEntryID(h.Recent, h.Number, number)
}

// findEntryID returns the id of the entry at position number. ids is a concatenation of consecutive entry ids that ends
// with the entry at position last.
func findEntryID(ids string, last, number uint64) (string, bool) {
	n := uint64(len(ids) / idBytes)
	if number > last || number+n <= last {
		return "", false
	}
	at := int(n-(last-number)-1) * idBytes
	return ids[at : at+idBytes], true
}

const (
	// heartbeatInterval is how often a server refreshes its serverRecord in the log's head record. Other servers remove a
	// record that was not refreshed for serverExpiry.
	heartbeatInterval = 20 * time.Second
	serverExpiry      = time.Minute
	// claimHeartbeatInterval replaces heartbeatInterval while a server has the claim for a snapshot.
	claimHeartbeatInterval = 2 * time.Second
)

// refreshServerRegistration adds or refreshes self if that is due, removes expired servers, and reports whether
// anything changed.
func (h *logHead) refreshServerRegistration(self serverRecord, nowMS int64) bool {
	before := len(h.Servers)
	h.Servers = slices.DeleteFunc(
		h.Servers,
		func(s serverRecord) bool { return s.ID != self.ID && nowMS-s.SeenMS > serverExpiry.Milliseconds() },
	)
	changed := len(h.Servers) != before
	interval := heartbeatInterval
	if h.Writing.Server == self.ID {
		interval = claimHeartbeatInterval
	}
	i := slices.IndexFunc(h.Servers, func(s serverRecord) bool { return s.ID == self.ID })
	switch {
	case i >= 0:
		self.SeenMS = h.Servers[i].SeenMS
		if self == h.Servers[i] && nowMS-self.SeenMS < interval.Milliseconds() {
			return changed
		}
		self.SeenMS = nowMS
		h.Servers[i] = self
		return true
	case len(h.Servers) >= maxServers:
		return changed
	}
	self.SeenMS = nowMS
	h.Servers = append(h.Servers, self)
	return true
}
