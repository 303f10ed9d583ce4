package fsm

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
)

// The Export methods return the records that the import commands take. The caller owns them. They read without the
// lock, so no Apply or Restore may run until the iteration ends.

// ExportClusterConfig returns the policies, seal keys, limits and counters as a BeginImport command. The caller must
// set its Origin and History fields.
func (m *Machine) ExportClusterConfig() *fsmpb.BeginImport { return m.state.encodeClusterConfig() }

// ExportPolicyRevisions returns the earlier absolute lifetimes of the policies that have any, in the order of their
// names.
func (m *Machine) ExportPolicyRevisions() (all []*fsmpb.StoredRevisions) {
	for _, p := range m.state.policies.sorted() {
		if len(p.steps) > 0 {
			all = append(all, p.encodeLifetimeHistory())
		}
	}
	return all
}

// ExportUsers iterates over all users, with or without an account, in an unspecified order.
func (m *Machine) ExportUsers() iter.Seq[*fsmpb.StoredUser] {
	return func(yield func(*fsmpb.StoredUser) bool) {
		e, scratch := m.state.newStoredRecordEncoder(), &fsmpb.StoredUser{}
		for slot := uint32(1); slot < m.state.users.recs.Len; slot++ {
			if u := e.user(slot); u.serial != 0 && !yield(proto.CloneOf(e.encodeUser(u, scratch))) {
				return
			}
		}
	}
}

// ExportedSession is a stored session with the deadlines that its policy gives it.
type ExportedSession struct {
	*fsmpb.StoredSession
	DeadlineMS    int64 // without further use; 0 = never
	AbsoluteEndMS int64 // 0 = never
}

// ExportSessions iterates over the active sessions in creation order. A cluster that has stopped serving for a
// migration exports those that were active at that moment. A cluster that is importing exports all sessions.
func (m *Machine) ExportSessions() iter.Seq[ExportedSession] {
	return func(yield func(ExportedSession) bool) {
		s, e, scratch := m.state, m.state.newStoredRecordEncoder(), &fsmpb.StoredSession{}
		for slot, r := range s.sessionsInOrder() {
			if !s.isExportable(slot) {
				continue
			}
			ends := s.clientVisibleExpiries(r)
			if !yield(ExportedSession{
				proto.CloneOf(e.encodeSession(r, scratch)), zeroIfNeverExpires(ends.earliest()), zeroIfNeverExpires(ends.absolute),
			}) {
				return
			}
		}
	}
}

// isExportable reports whether ExportSessions includes a session.
func (s *state) isExportable(slot uint32) bool {
	at := s.clock
	switch s.migration.phase {
	case PhaseRestoring:
		return true
	case PhaseClosed, PhaseMigrated:
		at = s.migration.atMS
	}
	r := s.sessions.recs.At(slot)
	u := s.users.recs.At(r.user)
	return !u.isDisabled() && !s.isBulkRevoked(u, r) && at < s.sessionDeadlineMS(r) &&
		(!r.isDelegated() || s.isExportable(s.parentOf(r)))
}

// ExportTombstones returns the tombstones and bans, including the bans of revoked sessions that await removal.
func (m *Machine) ExportTombstones() (all []*fsmpb.Tombstone) {
	for _, table := range []*ttlmap.Map[tombstone]{m.state.tombstones, m.state.bans} {
		for t := range table.Freeze() {
			all = append(all, encodeTombstone(t))
		}
	}
	for _, ban := range m.state.pendingRevocationMarkers() {
		all = append(all, encodeTombstone(&ban))
	}
	return all
}
