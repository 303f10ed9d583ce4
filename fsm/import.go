package fsm

import (
	"reflect"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) beginImport(c *fsmpb.BeginImport, r *fsmpb.Result) *session.Error {
	if err := check.LenRange("origin", c.Origin, 1, MaxOriginBytes); err != nil {
		return err
	}
	if err := s.checkImportAllowed(c); err != nil {
		return err
	}
	in, err := s.decodeClusterConfig(c, s.importBounds())
	if err != nil {
		return err
	}
	s.startImport(c, in)
	r.Payload = &fsmpb.Result_ImportId{ImportId: s.history}
	return nil
}

// CheckImport returns the error with which a BeginImport would be rejected. It changes nothing.
func (m *Machine) CheckImport(c *fsmpb.BeginImport) error {
	return withReadLock(m, func(s *state) error {
		err := s.checkImportAllowed(c)
		if err == nil {
			_, err = s.decodeClusterConfig(c, s.importBounds())
		}
		if err != nil {
			return err
		}
		return nil // not a typed nil
	})
}

// checkImportAllowed checks whether an import may begin. A repeated import discards the data of an earlier one from the
// same backup or source cluster. With Restart it discards any data, unless the cluster has stopped serving for an
// outgoing migration.
func (s *state) checkImportAllowed(c *fsmpb.BeginImport) *session.Error {
	switch {
	case s.migration.phase == PhaseClosed: // this cluster may be the source itself
		return errWrongMigrationPhase(PhaseClosed)
	case c.History != s.history: // a stale command: another import has begun or completed since it was prepared
		return errMigrationSuperseded()
	case s.migration.phase != PhaseRestoring && s.migration.origin == c.Origin:
		// This source was already imported and the cluster has served clients since. A repeat would discard their writes.
		return errAlreadyRestored()
	case c.Restart:
	case s.migration.phase == PhaseRestoring && s.migration.origin != c.Origin:
		return errOtherImportInProgress()
	case s.migration.phase == PhaseRestoring:
	case s.migration.phase == PhaseMigrated:
		return errWrongMigrationPhase(PhaseMigrated)
	case s.users.accounts.Len() > 0:
		return errImportTargetNotEmpty("users")
	case s.sessions.n > 0:
		return errImportTargetNotEmpty("sessions")
	case s.users.withoutAccount > 0: // users without accounts await removal, and their session numbers must not be reused
		return errImportTargetNotEmpty("users")
	}
	return nil
}

// startImport clears the state and installs the validated configuration.
func (s *state) startImport(c *fsmpb.BeginImport, in decodedClusterConfig) {
	limitsBefore, policiesBefore := s.limits, s.policies.stored()
	s.history++
	s.migration = migrationState{
		phase: PhaseRestoring, closeID: s.migration.closeID, origin: c.Origin, atMS: s.ClockMS,
		sealOffset: s.seals.LastID(),
		sealLast:   s.seals.LastID() + c.LastSealKey,
	}
	s.emitMigrationEvent(EventImportBegun)
	s.discardContent(s.clearForImport)
	s.installClusterConfig(c, in)
	s.emitImportEvents(policiesBefore, limitsBefore)
}

// clearForImport discards all users, sessions and policies at once. Counters continue, so no sequence number or version
// is reused. Short-lived records, such as idempotency records and throttle counters, expire normally. Running snapshots
// keep their frozen data.
func (s *state) clearForImport() {
	s.effects.emptied = true
	s.registry.Clear() // first, because tables may read the sessions
	s.sessions.clear()
	s.users.clear()
	s.policies = policyTable{}
	s.arena = mem.Arena{}
}

// emitImportEvents emits events for the policies and limits that an import changed.
func (s *state) emitImportEvents(policies []session.Policy, limits session.ClusterLimits) {
	if s.events == nil {
		return
	}
	now := s.policies.stored()
	for _, before := range policies {
		if findPolicyByName(now, before.Name) == nil {
			s.events.addPolicyEvent(&before, nil, 0)
		}
	}
	for _, after := range now {
		if before := findPolicyByName(policies, after.Name); before == nil || *before != after {
			s.events.addPolicyEvent(before, &after, after.Version)
		}
	}
	if before, after := limits, s.limits; before != after {
		s.events.add(Event{Kind: EventLimitsChanged, Version: after.Version, LimitsBefore: &before, LimitsAfter: &after})
	}
}

func findPolicyByName(policies []session.Policy, name string) *session.Policy {
	if i := slices.IndexFunc(policies, func(p session.Policy) bool { return p.Name == name }); i >= 0 {
		return &policies[i]
	}
	return nil
}

// MaxImport bounds the users or sessions of one command. It is large because each entry costs a disk write on every
// server, and latency does not matter while the cluster is not serving.
const MaxImport = 4096

func (s *state) importRevisions(c *fsmpb.ImportRevisions, r *fsmpb.Result) *session.Error {
	if err := s.checkBelongsToRunningImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	histories := make(map[*policy][]pastLifetime, len(c.Policies))
	fresh := make([]*policy, 0, len(c.Policies)) // a map has no order
	for _, m := range c.Policies {
		p, lifetimes, err := s.policies.decodeRevisions(m, s.importBounds())
		if _, twice := histories[p]; err == nil && twice {
			err = session.Invalid("revisions", "names the policy %q twice", p.Name)
		}
		if err != nil {
			return err
		}
		histories[p] = lifetimes
		switch {
		case slices.Equal(p.pastLifetimes, lifetimes):
		case len(p.pastLifetimes) > 0:
			return errImportedRecordConflict("revisions")
		default:
			fresh = append(fresh, p)
		}
	}
	if len(fresh) > 0 && s.sessions.n > 0 {
		return errImportTargetNotEmpty("sessions")
	}
	for _, p := range fresh {
		p.pastLifetimes = histories[p]
	}
	table.SetCount(r, uint64(len(fresh)))
	return nil
}

// importUsers validates all users before it inserts any. It skips those that a retried command has already inserted.
func (s *state) importUsers(c *fsmpb.ImportUsers, r *fsmpb.Result) *session.Error {
	if err := s.checkBelongsToRunningImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	users, err := s.decodeNewUsers(c.Users)
	if err != nil {
		return inImportedRecord("user", err)
	}
	s.events.setSystemActor()
	for i := range users {
		s.users.serial++
		slot := s.insertUser(&users[i], s.users.serial)
		if !s.users.at(slot).outlivesSessions() {
			s.users.addOrphan(slot)
		} else if u := s.copyAccountForEvent(slot); u != nil {
			s.events.add(Event{
				Kind: EventUserImported, User: u.Name, UserAfter: &u.User, Version: u.Version, PasswordChanged: u.HasPassword,
			})
		}
	}
	table.SetCount(r, uint64(len(users)))
	return nil
}

// decodeNewUsers validates the records of a command and returns those that the state does not have.
func (s *state) decodeNewUsers(records []*fsmpb.StoredUser) (users []decodedUser, err *session.Error) {
	if len(records) > MaxImport {
		return nil, reject.ClusterLimit("users")
	}
	e := s.newStoredRecordEncoder()
	names := map[string]bool{}
	for _, m := range records {
		u, err := s.decodeUser(m, s.importBounds())
		if err != nil {
			return nil, err
		}
		if names[u.name] {
			return nil, session.Invalid("user", "occurs twice")
		}
		names[u.name] = true
		if slot := s.users.find(u.name); slot != 0 {
			stored, _ := s.decodeUser(e.encodeUser(e.user(slot), &fsmpb.StoredUser{}), snapshotBounds)
			if !reflect.DeepEqual(stored, u) {
				return nil, contract.ErrUserChanged()
			}
			continue
		}
		users = append(users, u)
	}
	return users, s.checkUserCapacity(users...)
}

// importSessions is like importUsers. The sessions get new sequence numbers.
func (s *state) importSessions(c *fsmpb.ImportSessions, r *fsmpb.Result) *session.Error {
	if err := s.checkBelongsToRunningImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	sessions, err := s.decodeNewSessions(c.Sessions)
	if err != nil {
		return inImportedRecord("session", err)
	}
	s.events.setSystemActor()
	for _, n := range sessions {
		slot := s.insertSession(n, s.sessions.lastSeq+1)
		if !s.isAnonymous(s.sessions.at(slot)) {
			s.emitSessionEvent(slot, Event{Kind: EventSessionImported, UserAgent: n.userAgent})
		}
	}
	table.SetCount(r, uint64(len(sessions)))
	return nil
}

// decodeNewSessions validates the records of a command and returns those that the state does not have.
func (s *state) decodeNewSessions(records []*fsmpb.StoredSession) ([]*decodedSession, *session.Error) {
	if len(records) > MaxImport {
		return nil, reject.ClusterLimit("sessions")
	}
	e, batch := s.newStoredRecordEncoder(), newSessionImportBatch()
	for _, m := range records {
		n, err := s.decodeSession(m, s.importBounds())
		if n.rec.user != 0 && e.user(n.rec.user).isDisabled() { // only snapshots hold revoked sessions
			err = session.Invalid("user", "is disabled")
		}
		if err != nil {
			return nil, err
		}
		if slot := s.sessions.findByID(n.rec.id); slot != 0 {
			stored, _ := s.decodeSession(e.encodeSession(s.sessions.at(slot), &fsmpb.StoredSession{}), snapshotBounds)
			if !reflect.DeepEqual(stored, n) {
				return nil, errImportedRecordConflict("id")
			}
			continue
		}
		if err := batch.check(s, &n); err != nil {
			return nil, err
		}
		batch.add(&n)
	}
	return batch.sessions, nil
}

func (s *state) importKeys(c *fsmpb.ImportKeys) *session.Error {
	if err := s.checkBelongsToRunningImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	return s.applications.ImportKeys(c)
}

// removeRestoredRevokedSessions ends the session keys that a restore has brought back although this cluster had revoked
// them.
func (s *state) removeRestoredRevokedSessions() {
	if !s.applications.HasBans() {
		return
	}
	keys := sessionKeys{s}
	for slot, r := range s.sessions.all() {
		if r.belongsToApplication() && s.applications.IsBanned(keys.describe(slot)) {
			s.removeAndReport(slot, CauseRevoked)
		}
	}
}

// inImportedRecord adds the kind of an invalid record to the reason.
func inImportedRecord(kind string, err *session.Error) *session.Error {
	if err.Code == session.CodeInvalid {
		err.Message = "in an imported " + kind + ": " + err.Message
	}
	return err
}

func errImportTargetNotEmpty(what string) *session.Error {
	return errMigration(what, "the cluster holds other "+what+" than it should. A migration needs an empty cluster, "+
		"or --drop-target, which deletes what it holds")
}

// errImportedRecordConflict rejects an imported record that already exists with different content.
func errImportedRecordConflict(field string) *session.Error {
	return errMigration(
		field,
		"the cluster already has a different version of a record: the source changed while it was read",
	)
}
