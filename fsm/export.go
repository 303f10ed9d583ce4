package fsm

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) reportBackup(c *fsmpb.ReportBackup) *session.Error {
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return err
	}
	if !by.isAdmin() && by.roles&roleBackup == 0 {
		return errMissingRole()
	}
	s.events.add(Event{Kind: EventBackupStarted})
	return nil
}

// The Export methods return the records that the import commands take. The caller owns them. They read without the
// lock, so no Apply or Restore may run until the iteration ends.

// ExportClusterConfig returns the policies, seal keys, limits and counters as a BeginImport command. The caller must
// set its Origin and History fields.
func (m *Machine) ExportClusterConfig() *fsmpb.BeginImport { return stateOf(m).encodeClusterConfig() }

// ExportPolicyRevisions returns the earlier absolute lifetimes of the policies that have any, in the order of their
// names.
func (m *Machine) ExportPolicyRevisions() (all []*fsmpb.StoredRevisions) {
	for _, p := range stateOf(m).policies.sorted() {
		if len(p.pastLifetimes) > 0 {
			all = append(all, p.encodeRevisions())
		}
	}
	return all
}

// ExportUsers iterates over all users, with or without an account, in an unspecified order.
func (m *Machine) ExportUsers() iter.Seq[*fsmpb.StoredUser] {
	return func(yield func(*fsmpb.StoredUser) bool) {
		e, scratch := stateOf(m).newStoredRecordEncoder(), &fsmpb.StoredUser{}
		for slot := userSlot(1); slot < stateOf(m).users.recs.Len; slot++ {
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
		s := stateOf(m)
		e, scratch := s.newStoredRecordEncoder(), &fsmpb.StoredSession{}
		for slot, r := range s.sessions.all() {
			if !s.isExportable(slot) {
				continue
			}
			ends := s.timers.clientVisibleExpiries(r)
			if !yield(ExportedSession{
				proto.CloneOf(e.encodeSession(r, scratch)), zeroIfNeverExpires(ends.earliest()), zeroIfNeverExpires(ends.absolute),
			}) {
				return
			}
		}
	}
}

// isExportable reports whether ExportSessions includes a session.
func (s *state) isExportable(slot sessionSlot) bool {
	at := s.ClockMS
	switch s.migration.phase {
	case PhaseRestoring:
		return true
	case PhaseClosed, PhaseMigrated:
		at = s.migration.atMS
	}
	r := s.sessions.at(slot)
	u := s.users.at(r.user)
	if u.isDisabled() || s.users.isBulkRevoked(u, r) || at >= s.timers.deadlineMS(r) {
		return false
	}
	return !r.isDelegated() || s.isExportable(s.sessions.parentOf(r))
}

// ExportTombstones returns the tombstones and bans, including the bans of revoked sessions that await removal.
func (m *Machine) ExportTombstones() []*fsmpb.Tombstone {
	return stateOf(m).applications.ExportTombstones()
}
