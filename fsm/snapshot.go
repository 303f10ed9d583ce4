package fsm

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/username"
)

// Snapshot is the state at one log index. Its write order depends only on the log, so its bytes are the same on every
// node.
type Snapshot interface {
	// Release lets the state reuse the memory that the snapshot holds. It may be called more than once, on any goroutine.
	Release()
	// Done is closed when the snapshot is released or canceled. A caller whose WriteTo may block must then make it
	// return, because it holds the memory until it does.
	Done() <-chan struct{}
	// Err returns nil until Done is closed, and then the error of WriteTo and ActiveSessions. A canceled snapshot gives
	// CodeOverloaded if the node lacks the memory for it, and CodeUnavailable if Restore has replaced the state.
	Err() error
	// Index is the log index of the last entry that the snapshot holds.
	Index() uint64
	// ClockMS is the replicated clock at that entry.
	ClockMS() int64
	// Time is the wall clock at that entry.
	Time() time.Time
	// AccountCount is how many users with an account the snapshot holds.
	AccountCount() int
	// SessionCount returns how many sessions the snapshot holds, including expired ones.
	SessionCount() int
	// MemoryBytes is Machine.MemoryBytes at Index.
	MemoryBytes() int64
	// WriteTo streams the snapshot. It runs concurrently with Apply. It needs 16 bytes of memory per session to sort
	// the sessions.
	WriteTo(w io.Writer) (int64, error)
	// ActiveSessions returns the snapshot's sessions as events without a Kind. It scans the n slots following after, which
	// is 0 in the first call, and returns the last slot scanned. done reports the end.
	//
	// Each listed session gets its EventSessionEnded later in the log. Expired sessions that await removal are included.
	ActiveSessions(after uint32, n int) (found []Event, last uint32, done bool, err error)
}

// snapshot implements Snapshot, which is an interface for the reason that stateOf gives.
type snapshot struct {
	*snapshotHold
	header                     *fsmpb.SnapshotHeader
	accountCount, sessionCount int
}

// snapshotContent is the part of a snapshot that shares memory with the state.
type snapshotContent struct {
	sections []table.Section // in the order of their kinds
	encoder  *storedRecordEncoder
	users    mem.FrozenArray[userSlot, userRec]
	sessions mem.FrozenArray[sessionSlot, sessionRec]
}

// Snapshot freezes the state. It copies chunk directories, not sessions. The caller must Release it. It never delays
// Apply, which cancels it instead if the old versions that it retains exceed the free memory. While
// IsDefragBehind, it is canceled from the start: overlapping snapshots could otherwise suspend every pass for good.
// One that is already running then has 10 s left.
func (m *Machine) Snapshot() Snapshot {
	snap := newSnapshot(m)
	if m.IsDefragBehind() {
		snap.end(errSnapshotDuringDefrag)
	}
	return snap
}

// PacedSnapshot is Snapshot for the compaction of the log, which must succeed under any load. While its WriteTo runs,
// Apply waits for that to make progress instead of canceling it. The writer must therefore not wait for Apply. Only an
// application that would make it wait long gets it canceled, with CodeOverloaded; see OverrunningApplication. The
// caller must then retry, and should wait a second for that application's writes in flight.
func (m *Machine) PacedSnapshot() Snapshot {
	snap := newSnapshot(m)
	snap.paced = true
	m.beginRetry(snap.ended)
	return snap
}

func newSnapshot(m *Machine) *snapshot {
	s := stateOf(m)
	header := s.encodeHeader()
	c := &snapshotContent{
		encoder: s.newStoredRecordEncoder(), users: s.users.recs.Freeze(), sessions: s.sessions.recs.Freeze(),
	}
	arena := s.arena.Freeze()
	c.encoder.blob = arena.Get
	c.encoder.user = c.users.At
	c.sections = append(s.registry.Freeze(header), c.userSection(), c.sessionSection())
	slices.SortStableFunc(c.sections, func(a, b table.Section) int { return cmp.Compare(a.Kind, b.Kind) })
	return &snapshot{
		snapshotHold: newHold(m, c), header: header, accountCount: s.users.accounts.Len(), sessionCount: s.sessions.n,
	}
}

// encodeHeader builds the snapshot header, without the fields of the tables. The result shares only immutable memory
// with the state, so later entries cannot change it.
func (s *state) encodeHeader() *fsmpb.SnapshotHeader {
	h := &fsmpb.SnapshotHeader{
		Index: s.index, ClockMs: s.ClockMS, WallOffsetMs: int64(s.WallOffset),
		FormatLevel: s.level, History: s.history,
		LastSeq: s.sessions.lastSeq, UserSerial: s.users.serial, PurgeTurn: s.users.purgeTurn,
		Cluster: s.encodeClusterConfig(), Migration: s.migration.encode(),
	}
	for _, p := range s.policies.sorted() {
		index, _ := s.policies.find(p.Name)
		h.PolicyStates = append(h.PolicyStates, &fsmpb.PolicyState{
			Index:            uint32(index),
			Revisions:        p.encodeRevisions(),
			Idle:             p.idleTimeout.encodeLapse(),
			Inactivity:       p.inactivityTimeout.encodeLapse(),
			LatestCreationMs: p.latestCreationMS,
		})
	}
	return h
}

// Release implements Snapshot.
func (s *snapshot) Release() { s.end(errSnapshotReleased) }

// Done implements Snapshot.
func (s *snapshot) Done() <-chan struct{} { return s.ended.Done() }

// Err implements Snapshot.
func (s *snapshot) Err() error { return context.Cause(s.ended) }

// Index implements Snapshot.
func (s *snapshot) Index() uint64 { return s.header.Index }

// ClockMS implements Snapshot.
func (s *snapshot) ClockMS() int64 { return s.header.ClockMs }

// Time implements Snapshot.
func (s *snapshot) Time() time.Time { return WallOffset(s.header.WallOffsetMs).Time(s.header.ClockMs) }

// AccountCount implements Snapshot.
func (s *snapshot) AccountCount() int { return s.accountCount }

// SessionCount implements Snapshot.
func (s *snapshot) SessionCount() int { return s.sessionCount }

// MemoryBytes implements Snapshot.
func (s *snapshot) MemoryBytes() int64 { return s.stateBytes }

// WriteTo implements Snapshot.
func (s *snapshot) WriteTo(w io.Writer) (written int64, err error) {
	err = s.read(func(c *snapshotContent) error {
		b := block.NewWriter(w)
		b.Write(block.Header, s.header)
		if err := s.writeSections(b, c.sections); err != nil {
			return err
		}
		written, err = b.Close()
		return err
	})
	return written, err
}

// writeSections returns an error if the snapshot ends meanwhile. It leaves an error of b to its Close.
func (s *snapshot) writeSections(b *block.Writer, sections []table.Section) error {
	var reported, overhead int64
	for _, section := range sections {
		for record := range section.Records {
			if !b.Write(section.Kind, record) {
				return nil
			}
			overhead += overheadBytes(record)
			if b.Written() == reported {
				continue
			}
			reported = b.Written()
			if err := s.reportProgress(reported + overhead); err != nil {
				return err
			}
		}
	}
	return nil
}

// userSection returns the users in the order of their creation. One iteration uses one message for all of them.
func (c *snapshotContent) userSection() table.Section {
	return table.Section{Kind: block.Users, Records: func(yield func(block.Record) bool) {
		m, stored := &fsmpb.SnapshotUser{}, &fsmpb.StoredUser{}
		for u := range c.users.Sorted(func(u *userRec) uint64 { return u.serial }) {
			r := parseRevocations(c.encoder.blob(u.revocations))
			*m = fsmpb.SnapshotUser{
				User: c.encoder.encodeUser(u, stored), Serial: u.serial, CreatedMs: u.createdMS, PurgeTurn: r.purgeTurn,
				NotBefore: r.sessions.notBefore, Exempt: r.sessions.exempt,
				PermanentNotBefore: r.permanent.notBefore, PermanentExempt: r.permanent.exempt,
			}
			if !yield(m) {
				return
			}
		}
	}}
}

// sessionSection is like userSection.
func (c *snapshotContent) sessionSection() table.Section {
	return table.Section{Kind: block.Sessions, Records: func(yield func(block.Record) bool) {
		m := &fsmpb.SnapshotSession{Session: &fsmpb.StoredSession{}}
		for r := range c.sessions.Sorted(func(r *sessionRec) uint64 { return r.seq }) {
			c.encoder.encodeSession(r, m.Session)
			m.Seq = r.seq
			if !yield(m) {
				return
			}
		}
	}}
}

// ActiveSessions implements Snapshot.
func (s *snapshot) ActiveSessions(after uint32, n int) (found []Event, last uint32, done bool, err error) {
	err = s.read(func(c *snapshotContent) error {
		found, last, done = c.activeSessions(after, n)
		return nil
	})
	return found, last, done, err
}

func (c *snapshotContent) activeSessions(after uint32, n int) (found []Event, last uint32, done bool) {
	slot := sessionSlot(after)
	for ; n > 0 && slot+1 < c.sessions.Len; n-- {
		slot++
		if r := c.sessions.At(slot); r.seq != 0 {
			if e, active := c.sessionEvent(r); active {
				found = append(found, e)
			}
		}
	}
	return found, uint32(slot), slot+1 >= c.sessions.Len
}

// sessionEvent returns the event fields of a session. It returns false for a revoked session, and for an anonymous
// application session, which has no events.
func (c *snapshotContent) sessionEvent(r *sessionRec) (e Event, active bool) {
	u := c.users.At(r.user)
	revocation := parseRevocations(c.encoder.blob(u.revocations)).forSessionList(r.isPermanent())
	if u.isDisabled() || revocation.covers(r.seq) {
		return e, false
	}
	e = Event{
		User: string(c.encoder.blob(u.name)), Session: r.id, Number: r.number, Address: parseAddress(r.address[:]),
		UserAgent: string(c.encoder.blob(r.userAgent)), Permanent: r.isPermanent(), Policy: c.encoder.policies[r.policy],
	}
	if r.belongsToApplication() {
		e.Application = c.encoder.groups.Location(parseOptionalFields(c.encoder.blob(r.optional)).group).Application
	}
	return e, e.Application == "" || e.User != e.Application+username.RealmSeparator
}
