package fsm

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"slices"
	"sync/atomic"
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
	// Release lets the state reuse the memory that the snapshot pinned. It may be called more than once, on any goroutine,
	// but not while WriteTo runs.
	Release()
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
	// Keys iterates over the plain keys of all applications, in the records that ImportKeys takes. The caller owns them.
	Keys() iter.Seq[*fsmpb.StoredKey]
	// WriteTo streams the snapshot. It runs concurrently with Apply and never blocks it. It needs 16 bytes of memory per
	// session to sort the sessions.
	WriteTo(w io.Writer) (int64, error)
	// ActiveSessions returns the snapshot's sessions as events without a Kind. It scans the n slots following after, which
	// is 0 in the first call, and returns the last slot scanned. done reports the end.
	//
	// Each listed session gets its EventSessionEnded later in the log. Expired sessions that await removal are included.
	ActiveSessions(after uint32, n int) (found []Event, last uint32, done bool)
}

// snapshot implements Snapshot, which is an interface for the reason that stateOf gives.
type snapshot struct {
	header   *fsmpb.SnapshotHeader
	sections []table.Section // in the order of their kinds
	encoder  *storedRecordEncoder
	users    mem.FrozenArray[userSlot, userRec]
	sessions mem.FrozenArray[sessionSlot, sessionRec]

	accountCount, sessionCount int

	generation uint64
	tracker    *mem.SnapshotTracker
	released   atomic.Bool
}

// Snapshot freezes the state without blocking later applies. It copies chunk directories, not sessions. The caller must
// Release it.
func (m *Machine) Snapshot() Snapshot {
	s := stateOf(m)
	snap := &snapshot{
		header:       s.encodeHeader(),
		encoder:      s.newStoredRecordEncoder(),
		users:        s.users.recs.Freeze(),
		sessions:     s.sessions.recs.Freeze(),
		accountCount: s.users.accounts.Len(),
		sessionCount: s.sessions.n,
		tracker:      &s.snapshots,
		generation:   s.snapshots.Begin(),
	}
	arena := s.arena.Freeze()
	snap.encoder.blob = arena.Get
	snap.encoder.user = snap.users.At
	snap.sections = append(s.registry.Freeze(snap.header), snap.userSection(), snap.sessionSection())
	slices.SortStableFunc(snap.sections, func(a, b table.Section) int { return cmp.Compare(a.Kind, b.Kind) })
	return snap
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
		h.PolicyStates = append(h.PolicyStates, &fsmpb.PolicyState{
			Revisions:        p.encodeRevisions(),
			Idle:             p.idleTimeout.encodeLapse(),
			Inactivity:       p.inactivityTimeout.encodeLapse(),
			LatestCreationMs: p.latestCreationMS,
		})
	}
	return h
}

// Release implements Snapshot.
func (s *snapshot) Release() {
	s.released.Store(true)
	s.tracker.End(s.generation)
}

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

// Keys implements Snapshot.
func (s *snapshot) Keys() iter.Seq[*fsmpb.StoredKey] {
	hasKeys := func(section table.Section) bool { return section.Kind == block.Keys }
	keys := s.sections[slices.IndexFunc(s.sections, hasKeys)]
	return func(yield func(*fsmpb.StoredKey) bool) {
		for record := range keys.Records {
			if !yield(record.(*fsmpb.StoredKey)) {
				return
			}
		}
	}
}

// WriteTo implements Snapshot.
func (s *snapshot) WriteTo(w io.Writer) (int64, error) {
	if s.released.Load() {
		return 0, errors.New("write snapshot: it has been released")
	}
	b := block.NewWriter(w)
	b.Write(block.Header, s.header)
	for _, section := range s.sections {
		for record := range section.Records {
			if !b.Write(section.Kind, record) {
				return b.Close()
			}
		}
	}
	return b.Close()
}

// userSection returns the users in the order of their creation. One iteration uses one message for all of them.
func (s *snapshot) userSection() table.Section {
	return table.Section{Kind: block.Users, Records: func(yield func(block.Record) bool) {
		m, stored := &fsmpb.SnapshotUser{}, &fsmpb.StoredUser{}
		for u := range s.users.Sorted(func(u *userRec) uint64 { return u.serial }) {
			c := parseRevocations(s.encoder.blob(u.revocations))
			*m = fsmpb.SnapshotUser{
				User: s.encoder.encodeUser(u, stored), Serial: u.serial, CreatedMs: u.createdMS, PurgeTurn: c.purgeTurn,
				NotBefore: c.sessions.notBefore, Exempt: c.sessions.exempt,
				PermanentNotBefore: c.permanent.notBefore, PermanentExempt: c.permanent.exempt,
			}
			if !yield(m) {
				return
			}
		}
	}}
}

// sessionSection is like userSection.
func (s *snapshot) sessionSection() table.Section {
	return table.Section{Kind: block.Sessions, Records: func(yield func(block.Record) bool) {
		m := &fsmpb.SnapshotSession{Session: &fsmpb.StoredSession{}}
		for r := range s.sessions.Sorted(func(r *sessionRec) uint64 { return r.seq }) {
			s.encoder.encodeSession(r, m.Session)
			m.Seq = r.seq
			if !yield(m) {
				return
			}
		}
	}}
}

// ActiveSessions implements Snapshot.
func (s *snapshot) ActiveSessions(after uint32, n int) (found []Event, last uint32, done bool) {
	slot := sessionSlot(after)
	for ; n > 0 && slot+1 < s.sessions.Len; n-- {
		slot++
		if r := s.sessions.At(slot); r.seq != 0 {
			if e, active := s.sessionEvent(r); active {
				found = append(found, e)
			}
		}
	}
	return found, uint32(slot), slot+1 >= s.sessions.Len
}

// sessionEvent returns the event fields of a session. It returns false for a revoked session, and for an anonymous
// application session, which has no events.
func (s *snapshot) sessionEvent(r *sessionRec) (e Event, active bool) {
	u := s.users.At(r.user)
	revocation := parseRevocations(s.encoder.blob(u.revocations)).forSessionList(r.isPermanent())
	if u.isDisabled() || revocation.covers(r.seq) {
		return e, false
	}
	e = Event{
		User: string(s.encoder.blob(u.name)), Session: r.id, Number: r.number, Address: parseAddress(r.address[:]),
		UserAgent: string(s.encoder.blob(r.userAgent)), Permanent: r.isPermanent(), Policy: s.encoder.policies[r.policy],
	}
	if r.belongsToApplication() {
		e.Application = s.encoder.groups.Location(parseOptionalFields(s.encoder.blob(r.optional)).group).Application
	}
	return e, e.Application == "" || e.User != e.Application+username.RealmSeparator
}
