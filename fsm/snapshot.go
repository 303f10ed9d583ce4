package fsm

import (
	"errors"
	"io"
	"iter"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/username"
)

// Snapshot is the state at one log index. Its write order depends only on the log, so its bytes are the same on every
// node.
type Snapshot struct {
	header   *fsmpb.SnapshotHeader
	chunks   []*fsmpb.StagedChunk
	encoder  *storedRecordEncoder
	users    mem.FrozenArray[userRec]
	sessions mem.FrozenArray[sessionRec]
	tables   []databaseSnapshot

	tombstones, bans                       iter.Seq[*tombstoneEntry]
	idem                                   iter.Seq[*ttlmap.Entry[loginIdempotencyRecord]]
	attempts                               iter.Seq[*ttlmap.Entry[uint64]]
	knownNetworks, usedChallenges, logouts iter.Seq[*ttlmap.Entry[struct{}]]

	accounts, recorded int // users with an account, and sessions

	generation uint64
	tracker    *mem.SnapshotTracker
	released   atomic.Bool
}

// Snapshot freezes the state without blocking later applies. It copies chunk directories, not sessions. The caller must
// Release it.
func (m *Machine) Snapshot() *Snapshot {
	s := m.state
	snap := &Snapshot{
		header: s.encodeHeader(), chunks: s.staging.encode(), encoder: s.newStoredRecordEncoder(),
		users: s.users.recs.Freeze(), sessions: s.sessions.recs.Freeze(), tables: s.snapshotDatabases(),
		tombstones: s.tombstones.Freeze(), bans: s.bans.Freeze(), idem: s.idem.Freeze(), attempts: s.attempts.Freeze(),
		knownNetworks: s.knownNetworks.Freeze(), usedChallenges: s.usedChallenges.Freeze(), logouts: s.logouts.Freeze(),
		accounts: s.users.accounts.Len(), recorded: s.sessions.n,
		tracker: &s.snapshots, generation: s.snapshots.Begin(),
	}
	arena := s.arena.Freeze()
	snap.encoder.blob, snap.encoder.user = arena.Get, snap.users.At
	return snap
}

// encodeHeader builds the snapshot header. The result shares only immutable memory with the state, so later entries
// cannot change it.
func (s *state) encodeHeader() *fsmpb.SnapshotHeader {
	h := &fsmpb.SnapshotHeader{
		Index: s.index, ClockMs: s.clock, FormatLevel: s.level, History: s.history, LastSeq: s.sessions.lastSeq,
		UserSerial: s.users.serial, PurgeTurn: s.users.purgeTurn, AttemptSerial: s.attemptSerial,
		Cluster: s.encodeClusterConfig(), Migration: s.migration.encode(),
		SmallestNode: s.smallest.Node, SmallestNodeBytes: s.smallest.Bytes,
	}
	for _, p := range s.policies.sorted() {
		h.PolicyStates = append(h.PolicyStates, &fsmpb.PolicyState{
			Revisions: p.encodeLifetimeHistory(), Idle: p.uses.encodeExpiredCutoff(),
			Inactivity:       p.activities.encodeExpiredCutoff(),
			LatestCreationMs: p.latestCreationMS,
		})
	}
	for _, holder := range s.seals.holders {
		h.SealHolders = append(h.SealHolders, &fsmpb.HoldSealKeys{Node: holder.Node, Ids: holder.IDs})
	}
	for _, c := range s.challengeSecrets {
		h.ChallengeSecrets = append(h.ChallengeSecrets, &fsmpb.PutChallengeSecret{HourMs: c.hourMS, Secret: c.sealed})
	}
	for _, id := range s.declaredKeyIDs {
		h.DeclaredKeyIds = append(h.DeclaredKeyIds, id[:]...)
	}
	for _, l := range s.leases {
		h.Leases = append(h.Leases, l.encode())
	}
	for _, step := range s.activity.steps {
		h.Activity = append(h.Activity, step.encode())
	}
	return h
}

// Release lets the state reuse the memory that the snapshot pinned. It may be called more than once, on any goroutine,
// but not while WriteTo runs.
func (s *Snapshot) Release() {
	s.released.Store(true)
	s.tracker.End(s.generation)
}

// Index is the log index of the last entry that the snapshot holds.
func (s *Snapshot) Index() uint64 { return s.header.Index }

// ClockMS is the replicated clock at that entry.
func (s *Snapshot) ClockMS() int64 { return s.header.ClockMs }

// AccountCount is how many users with an account the snapshot holds.
func (s *Snapshot) AccountCount() int { return s.accounts }

// SessionCount returns how many sessions the snapshot holds, including expired ones.
func (s *Snapshot) SessionCount() int { return s.recorded }

// WriteTo streams the snapshot. It runs concurrently with Apply and never blocks it. It needs 16 bytes of memory per
// session to sort the sessions.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if s.released.Load() {
		return 0, errors.New("write snapshot: it has been released")
	}
	b := block.NewWriter(w)
	b.Write(block.Header, s.header)
	for _, c := range s.chunks {
		b.Write(block.Chunks, c)
	}
	s.writeUsers(b)
	s.writeSessions(b)
	writeAll(b, block.Keys, s.Keys(), func(k *fsmpb.StoredKey) *fsmpb.StoredKey { return k })
	writeAll(b, block.Tombstones, s.tombstones, encodeTombstone)
	writeAll(b, block.Tombstones, s.bans, encodeTombstone)
	writeAll(b, block.Idempotency, s.idem, func(e *ttlmap.Entry[loginIdempotencyRecord]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS, Number: e.Value.seq, Digest: e.Value.body[:]}
	})
	writeAll(b, block.Attempts, s.attempts, func(e *ttlmap.Entry[uint64]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS, Number: e.Value}
	})
	keyOnly := func(e *ttlmap.Entry[struct{}]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{Key: e.Key[:], ExpiryMs: e.ExpiryMS}
	}
	writeAll(b, block.KnownNetworks, s.knownNetworks, keyOnly)
	writeAll(b, block.UsedChallenges, s.usedChallenges, keyOnly)
	writeAll(b, block.LogoutTokens, s.logouts, keyOnly)
	return b.Close()
}

// writeAll stops at the first error, which the writer keeps.
func writeAll[T any, R block.Record](b *block.Writer, kind block.RecordKind, all iter.Seq[T], encode func(T) R) {
	for v := range all {
		if !b.Write(kind, encode(v)) {
			return
		}
	}
}

func (s *Snapshot) writeUsers(b *block.Writer) {
	m, stored := &fsmpb.SnapshotUser{}, &fsmpb.StoredUser{}
	users := s.users.Sorted(func(u *userRec) uint64 { return u.serial })
	writeAll(b, block.Users, users, func(u *userRec) *fsmpb.SnapshotUser {
		c := parseRevocations(s.encoder.blob(u.revoked))
		*m = fsmpb.SnapshotUser{
			User: s.encoder.encodeUser(u, stored), Serial: u.serial, CreatedMs: u.createdMS, PurgeTurn: c.purgeTurn,
			NotBefore: c.sessions.notBefore, Exempt: c.sessions.exempt,
			PermanentNotBefore: c.permanent.notBefore, PermanentExempt: c.permanent.exempt,
		}
		return m
	})
}

func (s *Snapshot) writeSessions(b *block.Writer) {
	m := &fsmpb.SnapshotSession{Session: &fsmpb.StoredSession{}}
	sessions := s.sessions.Sorted(func(r *sessionRec) uint64 { return r.seq })
	writeAll(b, block.Sessions, sessions, func(r *sessionRec) *fsmpb.SnapshotSession {
		m.Session, m.Seq = s.encoder.encodeSession(r, m.Session), r.seq
		return m
	})
}

// ActiveSessions returns the snapshot's sessions as events without a Kind. It scans the n slots following after, which
// is 0 in the first call, and returns the last slot scanned. done reports the end.
//
// Each listed session gets its EventSessionEnded later in the log. Expired sessions that await removal are included.
func (s *Snapshot) ActiveSessions(after uint32, n int) (found []Event, last uint32, done bool) {
	last = after
	for ; n > 0 && last+1 < s.sessions.Len; n-- {
		last++
		if r := s.sessions.At(last); r.seq != 0 {
			if e, active := s.sessionEvent(r); active {
				found = append(found, e)
			}
		}
	}
	return found, last, last+1 >= s.sessions.Len
}

// sessionEvent returns the event fields of a session. It returns false for a revoked session, and for an anonymous
// application session, which has no events.
func (s *Snapshot) sessionEvent(r *sessionRec) (e Event, active bool) {
	u := s.users.At(r.user)
	if u.isDisabled() ||
		u.revoked != 0 && parseRevocations(s.encoder.blob(u.revoked)).forSessionList(r.isPermanent()).covers(r.seq) {
		return e, false
	}
	e = Event{
		User: string(s.encoder.blob(u.name)), Session: r.id, Number: r.number, Address: parseAddress(r.address[:]),
		UserAgent: string(s.encoder.blob(r.agent)), Permanent: r.isPermanent(), Policy: s.encoder.policies[r.policy],
	}
	if r.belongsToApplication() {
		e.Application = s.encoder.userName(
			s.encoder.spaces[parseOptionalSessionFields(s.encoder.blob(r.extras)).space].app.user)
	}
	return e, e.Application == "" || e.User != e.Application+username.RealmSeparator
}
