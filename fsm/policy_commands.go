package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) putPolicy(c *fsmpb.PutPolicy, r *fsmpb.Result) *session.Error {
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	_, old := s.policies.find(c.Name)
	// Version 0 is the built-in default policy, which has not been stored yet.
	exists := old != nil && old.Version != 0
	switch {
	case c.Mode == fsmpb.PutPolicy_MODE_CREATE && exists:
		return errExists("policy")
	case c.Mode == fsmpb.PutPolicy_MODE_MERGE && old == nil:
		return contract.ErrNoSuchPolicy()
	case c.ExpectedVersion != nil && (old == nil || *c.ExpectedVersion != old.Version):
		return contract.ErrVersionMismatch("policy")
	}
	var base session.Policy
	if c.Mode == fsmpb.PutPolicy_MODE_MERGE {
		base = old.Policy
	}
	p, err := parsePolicy(c, base)
	if err != nil {
		return err
	}
	if err := s.checkPolicyChange(old, p); err != nil {
		return err
	}
	return s.storePolicy(old, p, r)
}

// checkPolicyChange checks the new settings of a policy against the state. old is nil for a new policy.
func (s *state) checkPolicyChange(old *policy, p session.Policy) *session.Error {
	return cmp.Or(s.checkKeepsTimeout(old, p), s.checkTickleReserveFits(p))
}

// checkKeepsTimeout rejects the removal of a policy's last timeout, unless the policy is for applications. old is nil
// for a new policy.
func (s *state) checkKeepsTimeout(old *policy, p session.Policy) *session.Error {
	isForApplications := p.Name == contract.PresetApplication || s.applications.UsesPolicy(p.Name)
	if old != nil && old.HasTimeout() && !p.HasTimeout() && !isForApplications {
		return contract.ErrPolicyNeedsTimeout()
	}
	return nil
}

// storePolicy creates or updates a policy that has been validated.
func (s *state) storePolicy(old *policy, p session.Policy, r *fsmpb.Result) *session.Error {
	var before *session.Policy
	switch {
	case old != nil:
		if was := old.Policy; was.Version != 0 {
			before = &was
		}
		p.Version = max(s.index, s.version+1)
		if !old.updateTimeouts(p, s.ClockMS) {
			return errTooManyLifetimeChanges()
		}
		s.evictionBudget.backlog = true // the change may have expired sessions
		s.nextVersion()
	case s.policies.n == contract.MaxPolicies:
		return reject.ClusterLimit("policies")
	default:
		p.Version = s.nextVersion()
		s.policies.add(newPolicy(p, &s.sessions))
	}
	table.SetVersion(r, p.Version)
	s.events.addPolicyEvent(before, &p, p.Version)
	return nil
}

func (s *state) deletePolicy(c *fsmpb.DeletePolicy, r *fsmpb.Result) *session.Error {
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	index, p := s.policies.find(c.Name)
	switch {
	case p == nil:
		return contract.ErrNoSuchPolicy()
	case c.ExpectedVersion != nil && *c.ExpectedVersion != p.Version:
		return contract.ErrVersionMismatch("policy")
	case c.Name == session.DefaultPolicyName || p.hasUsersOrSessions() || s.applications.UsesPolicy(c.Name):
		return errPolicyInUse()
	default:
		s.policies.remove(index)
		version := s.nextVersion()
		table.SetVersion(r, version)
		s.events.addPolicyEvent(&p.Policy, nil, version)
	}
	return nil
}

func errPolicyInUse() *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: "policy",
		Message: "the policy is in use: it has sessions, is assigned to users, or is the default one",
	}
}
