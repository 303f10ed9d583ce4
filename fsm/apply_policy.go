package fsm

import (
	"errors"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) putPolicy(c *fsmpb.PutPolicy, r *fsmpb.Result) *session.Error {
	if _, err := s.judge(c.Caller, 0); err != nil {
		return err
	}
	_, old := s.policies.find(c.Name)
	// A policy of version 0 is this package's, not yet anybody's.
	exists := old != nil && old.Version != 0
	switch {
	case c.Mode == fsmpb.PutPolicy_MODE_CREATE && exists:
		return errExists("policy")
	case c.Mode == fsmpb.PutPolicy_MODE_MERGE && old == nil:
		return session.ErrNoSuchPolicy()
	case c.ExpectedVersion != nil && (old == nil || *c.ExpectedVersion != old.Version):
		return session.ErrVersion("policy")
	}
	var base session.Policy
	if c.Mode == fsmpb.PutPolicy_MODE_MERGE {
		base = old.Policy
	}
	p, field := parsePolicy(c, base)
	if field != "" {
		return errInvalid(field)
	}
	return s.storePolicy(old, p, r)
}

// storePolicy puts a valid policy in force.
func (s *state) storePolicy(old *policy, p session.Policy, r *fsmpb.Result) *session.Error {
	var before *session.Policy
	switch {
	case old != nil:
		if was := old.Policy; was.Version != 0 {
			before = &was
		}
		p.Version = max(s.index, s.version+1)
		if !old.change(p, s.clock) {
			return errLifetimes()
		}
		s.quota.backlog = true // what the change has made due
		s.nextVersion()
	case s.policies.n == session.MaxPolicies:
		return errLimit("policies")
	default:
		p.Version = s.nextVersion()
		s.policies.add(newPolicy(p, &s.sessions))
	}
	setVersion(r, p.Version)
	s.reportPolicy(before, &p, p.Version)
	return nil
}

// invalidField names the field that a rule of the domain is broken by.
func invalidField(err error) string {
	if err == nil {
		return ""
	}
	var e *session.Error
	if errors.As(err, &e) && e.Field != "" {
		return e.Field
	}
	return "policy"
}

func (s *state) deletePolicy(c *fsmpb.DeletePolicy, r *fsmpb.Result) *session.Error {
	if _, err := s.judge(c.Caller, 0); err != nil {
		return err
	}
	index, p := s.policies.find(c.Name)
	switch {
	case p == nil:
		return session.ErrNoSuchPolicy()
	case c.ExpectedVersion != nil && *c.ExpectedVersion != p.Version:
		return session.ErrVersion("policy")
	case c.Name == session.DefaultPolicyName || p.users > 0 || p.absolute.n > 0 || p.permanent > 0,
		s.namedByApplication(c.Name):
		return errPolicyInUse()
	default:
		s.policies.remove(index)
		version := s.nextVersion()
		setVersion(r, version)
		s.reportPolicy(&p.Policy, nil, version)
	}
	return nil
}
