package fsm

import (
	"math"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// importedCluster is a BeginImport whose parts have been judged.
type importedCluster struct {
	policies []*policy
	seals    []SealKey // with their ids here
	limits   session.ClusterLimits
}

func (s *state) beginImport(c *fsmpb.BeginImport, r *fsmpb.Result) {
	if c.Origin == "" || len(c.Origin) > MaxOriginBytes {
		refuse(r, errRecord("origin"))
		return
	}
	if err := s.mayBeFilled(c); err != nil {
		refuse(r, err)
		return
	}
	in, err := s.parseImport(c)
	if err != nil {
		refuse(r, err)
		return
	}
	s.startImport(c, in)
	r.Payload = &fsmpb.Result_ImportId{ImportId: s.history}
}

// MayBeFilled returns the error that a filling would be refused with, and changes nothing.
func (m *Machine) MayBeFilled(c *fsmpb.BeginImport) error {
	return reading(m, func(s *state) error {
		err := s.mayBeFilled(c)
		if err == nil {
			_, err = s.parseImport(c)
		}
		if err != nil {
			return err
		}
		return nil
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

// parseImport judges all that a BeginImport brings.
func (s *state) parseImport(c *fsmpb.BeginImport) (in importedCluster, err *session.Error) {
	if c.Version > maxMoved || c.Floor > maxMoved {
		return in, errRecord("version")
	}
	if in.policies, err = s.parseMovedPolicies(c); err != nil {
		return in, err
	}
	if in.seals, err = s.parseMovedSeals(c); err != nil {
		return in, err
	}
	l := c.Limits
	in.limits = session.ClusterLimits{
		MaxSessions: int(l.GetMaxSessions()),
		OnLimit:     session.OnLimitRefuse,
		Version:     l.GetVersion(),
	}
	if on := l.GetOnLimit(); on != fsmpb.OnLimit_ON_LIMIT_UNSPECIFIED {
		in.limits.OnLimit = onLimitFrom(uint64(on) - 1)
	}
	if in.limits.Validate() != nil || in.limits.Version > c.Version {
		return in, errRecord("limits")
	}
	return in, nil
}

func (s *state) parseMovedPolicies(c *fsmpb.BeginImport) (policies []*policy, err *session.Error) {
	if len(c.Policies) > session.MaxPolicies {
		return nil, errLimit("policies")
	}
	for _, m := range c.Policies {
		put := m.GetPolicy()
		if put.GetMode() != fsmpb.PutPolicy_MODE_PUT || put.Caller != nil || put.ExpectedVersion != nil ||
			m.Version > c.Version {
			return nil, errRecord("policies")
		}
		p, field := parsePolicy(put, session.Policy{})
		if field != "" {
			return nil, errRecord(field)
		}
		if p.Version = m.Version; find(policies, p.Name) != nil {
			return nil, errRecord("policies")
		}
		policies = append(policies, newPolicy(p, &s.sessions))
	}
	if find(policies, session.DefaultPolicyName) == nil {
		return nil, errRecord("policies")
	}
	return policies, nil
}

func find(policies []*policy, name string) *policy {
	if i := slices.IndexFunc(policies, func(p *policy) bool { return p.Name == name }); i >= 0 {
		return policies[i]
	}
	return nil
}

// parseMovedSeals gives the seal keys that there will be: the moved ones, and of those that nodes have made as many as
// there is room for.
func (s *state) parseMovedSeals(c *fsmpb.BeginImport) (keys []SealKey, err *session.Error) {
	if len(c.SealKeys) > session.MaxSealKeys || uint64(s.seals.last)+uint64(c.LastSealKey) > math.MaxUint32 {
		return nil, errLimit("seal_keys")
	}
	keys = s.sealsOfNodes()
	keys = keys[max(0, len(keys)+len(c.SealKeys)-session.MaxSealKeys):]
	last := uint32(0)
	for _, m := range c.SealKeys {
		if m.Id <= last || m.Id > c.LastSealKey {
			return nil, errRecord("seal_keys")
		}
		k, ok := movedSealKey(m)
		if !ok {
			return nil, errRecord("seal_keys")
		}
		last, k.ID = m.Id, s.seals.last+m.Id
		keys = append(keys, k)
	}
	return keys, nil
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
func (s *state) startImport(c *fsmpb.BeginImport, in importedCluster) {
	limitsBefore, policiesBefore := s.limits, s.storedPolicies()
	s.history++
	s.moving = moving{
		phase: PhaseFilling, closing: s.moving.closing, origin: c.Origin, atMS: s.clock, sealOffset: s.seals.last,
		sealLast: s.seals.last + c.LastSealKey,
	}
	s.reportMove(EventImportBegun)
	s.empty()
	for _, p := range in.policies {
		s.policies.add(p)
	}
	s.seals.keys, s.seals.last = in.seals, s.moving.sealLast
	s.limits = in.limits
	s.users.floor = max(s.users.floor, c.Floor)
	s.version = max(s.version, c.Version)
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
	last, bans := s.sessions.lastSeq, s.sessions.bans
	s.sessions = newSessions()
	s.sessions.lastSeq, s.sessions.bans = last, bans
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
