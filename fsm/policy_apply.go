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

func (s *state) putLimits(c *fsmpb.PutLimits, r *fsmpb.Result) *session.Error {
	if _, err := s.judge(c.Caller, 0); err != nil {
		return err
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.limits.Version {
		return session.ErrVersion("limits")
	}
	next := s.limits
	mergeCount(&next.MaxSessions, c.MaxSessions)
	onLimits.merge(&next.OnLimit, c.OnLimit) // Validate rejects an unknown one
	if field := invalidField(next.Validate()); field != "" {
		return errInvalid(field)
	}
	next.Version = s.nextVersion()
	if s.events != nil {
		before, after := s.limits, next
		s.events.add(Event{Kind: EventLimitsChanged, Version: next.Version, LimitsBefore: &before, LimitsAfter: &after})
	}
	s.limits = next
	setVersion(r, next.Version)
	return nil
}

// looksPerPreview bounds how many sessions one look of a preview passes, so that applies do not wait for it.
const looksPerPreview = 4096

// PolicyEffect is what other settings of a policy would do to the sessions that live under it.
type PolicyEffect struct {
	Sessions  int // all that live
	EndNow    int // of them, those that would end at once
	EndSooner int // of them, those that would end earlier than they do now, but not at once
}

// PreviewPolicy tells what would happen if the policy of p's name had the settings of p at an instant, or at the
// replicated clock if that is later. It changes nothing. Between its looks entries are applied, so that the figures are
// of no single moment. carryOn is asked before each look; once it says no, the figures are incomplete. The error is the
// one that PutPolicy would be refused with.
func (m *Machine) PreviewPolicy(p session.Policy, nowMS int64, carryOn func() bool) (e PolicyEffect, err error) {
	after, last := uint64(0), m.LastSeq()
	for done := false; !done && carryOn(); {
		refused := reading(m, func(s *state) *session.Error {
			index, now := s.policies.find(p.Name)
			if now == nil {
				return session.ErrNoSuchPolicy()
			}
			next := *now // a change writes nothing that the two share
			if !next.change(p, max(s.clock, nowMS)) {
				return errLifetimes()
			}
			v := policyPreview{s: s, index: index, now: now, next: &next, clock: max(s.clock, nowMS), effect: &e}
			after, done = v.look(after, last)
			return nil
		})
		if refused != nil {
			return PolicyEffect{}, refused
		}
	}
	return e, nil
}

// policyPreview is one look at the sessions of a policy.
type policyPreview struct {
	s         *state
	index     uint8
	now, next *policy
	clock     int64
	effect    *PolicyEffect
}

// look judges the next sessions after a sequence number, up to the last one.
func (v *policyPreview) look(after, last uint64) (next uint64, done bool) {
	order := &v.s.sessions.order
	c := order.Seek(after + 1)
	for range looksPerPreview {
		seq, slot, ok := order.Get(c)
		if !ok || seq > last {
			return after, true
		}
		if v.s.sessions.recs.At(slot).policy == v.index {
			v.judge(slot)
		}
		after, c = seq, order.Next(c)
	}
	return after, false
}

func (v *policyPreview) judge(slot uint32) {
	r := v.s.sessions.recs.At(slot)
	end := v.end(v.now, r)
	if end <= v.clock || !v.s.alive(slot) {
		return
	}
	v.effect.Sessions++
	switch next := v.end(v.next, r); {
	case next <= v.clock:
		v.effect.EndNow++
	case next < end:
		v.effect.EndSooner++
	}
}

// end is when a session ends by time, under settings that its policy has or could have. Nothing outlives its parent,
// whose policy is the same.
func (v *policyPreview) end(p *policy, r *sessionRec) int64 {
	end := v.s.endsUnder(p, r).first()
	if r.ofProgram() {
		end = min(end, v.s.endsUnder(p, v.s.sessions.recs.At(v.s.parentOf(r))).first())
	}
	return end
}
