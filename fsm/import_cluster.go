package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) beginImport(c *fsmpb.BeginImport, r *fsmpb.Result) *session.Error {
	if c.Origin == "" || len(c.Origin) > MaxOriginBytes {
		return errRecord("origin")
	}
	if err := s.mayBeFilled(c); err != nil {
		return err
	}
	in, err := s.decodeCluster(c, s.importBounds())
	if err != nil {
		return err
	}
	s.startImport(c, in)
	r.Payload = &fsmpb.Result_ImportId{ImportId: s.history}
	return nil
}

// MayBeFilled returns the error that a filling would be refused with, and changes nothing.
func (m *Machine) MayBeFilled(c *fsmpb.BeginImport) error {
	return reading(m, func(s *state) error {
		err := s.mayBeFilled(c)
		if err == nil {
			_, err = s.decodeCluster(c, s.importBounds())
		}
		if err != nil {
			return err
		}
		return nil // not a typed nil
	})
}

// mayBeFilled judges whether a filling may begin. One that begins anew forgets what an earlier one of its origin has
// brought, or with restart whatever is there, unless that is closed.
func (s *state) mayBeFilled(c *fsmpb.BeginImport) *session.Error {
	switch {
	case s.moving.phase == PhaseClosed: // it may be the very home that all comes from
		return errPhase(PhaseClosed)
	case c.History != s.history: // it comes late: a filling has begun since, or has ended and is in use
		return errOverlap()
	case s.moving.phase != PhaseFilling && s.moving.origin == c.Origin: // it was in use since: nothing may undo that
		return errFilled()
	case c.Restart:
	case s.moving.phase == PhaseFilling && s.moving.origin != c.Origin:
		return errOrigin()
	case s.moving.phase == PhaseFilling:
	case s.moving.phase == PhaseMoved:
		return errPhase(PhaseMoved)
	case s.users.accounts.Len() > 0:
		return errNotEmpty("users")
	case s.sessions.n > 0:
		return errNotEmpty("sessions")
	case s.users.shells > 0: // they are about to go, and their numbers must not be given out again
		return errNotEmpty("users")
	}
	return nil
}

// sealsOfNodes are the seal keys without those that a filling, which begins anew now, has brought. Nothing is sealed
// with any of them.
func (s *state) sealsOfNodes() (keys []SealKey) {
	for _, k := range s.seals.keys {
		if !s.maySealMore(k) {
			k.Uses = 0
			keys = append(keys, k)
		}
	}
	return keys
}

// startImport empties the state, at once, whatever it holds, and puts what was judged into it.
func (s *state) startImport(c *fsmpb.BeginImport, in decodedCluster) {
	limitsBefore, policiesBefore := s.limits, s.storedPolicies()
	s.history++
	s.moving = moving{
		phase: PhaseFilling, closing: s.moving.closing, origin: c.Origin, atMS: s.clock, sealOffset: s.seals.last,
		sealLast: s.seals.last + c.LastSealKey,
	}
	s.reportMove(EventImportBegun)
	s.empty()
	s.insertCluster(c, in)
	s.reportImported(policiesBefore, limitsBefore)
}

// empty forgets all users, sessions and policies, in as little time as there are many. What counts up for all goes on,
// so that no sequence number or version is given out twice; what lasts minutes, such as Idempotency-Keys and counters
// of attempts, goes in its time. Running snapshots keep what they have frozen.
func (s *state) empty() {
	s.emptied = true
	s.listeners.reportGap()
	for _, ban := range s.pendingBans() {
		s.putTombstone(ban)
	}
	s.initSessions()
	s.users = users{serial: s.users.serial, floor: s.users.floor, purgeTurn: s.users.purgeTurn}
	s.initUsers()
	s.policies = policies{}
	s.arena = mem.Arena{}
	s.activity.forget()
}

// reportImported tells which policies and limits are others than before an import.
func (s *state) reportImported(policies []session.Policy, limits session.ClusterLimits) {
	if s.events == nil {
		return
	}
	now := s.storedPolicies()
	for _, before := range policies {
		if named(now, before.Name) == nil {
			s.reportPolicy(&before, nil, 0)
		}
	}
	for _, after := range now {
		if before := named(policies, after.Name); before == nil || *before != after {
			s.reportPolicy(before, &after, after.Version)
		}
	}
	if before, after := limits, s.limits; before != after {
		s.events.add(Event{Kind: EventLimitsChanged, Version: after.Version, LimitsBefore: &before, LimitsAfter: &after})
	}
}

func named(policies []session.Policy, name string) *session.Policy {
	if i := slices.IndexFunc(policies, func(p session.Policy) bool { return p.Name == name }); i >= 0 {
		return &policies[i]
	}
	return nil
}
