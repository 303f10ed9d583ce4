package fsm

import (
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
	return s.storePolicy(old, p, r)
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
		s.quota.backlog = true // the change may have expired sessions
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

func (s *state) putLimits(c *fsmpb.PutLimits, r *fsmpb.Result) *session.Error {
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.limits.Version {
		return contract.ErrVersionMismatch("limits")
	}
	next := s.limits
	setIntIfPresent(&next.MaxSessions, c.MaxSessions)
	onLimits.decodeInto(&next.OnLimit, c.OnLimit) // Validate rejects an unknown one
	if err := contract.ValidateClusterLimits(next); err != nil {
		return invalidField("policy", err)
	}
	next.Version = s.nextVersion()
	if s.events != nil {
		before, after := s.limits, next
		s.events.add(Event{Kind: EventLimitsChanged, Version: next.Version, LimitsBefore: &before, LimitsAfter: &after})
	}
	s.limits = next
	table.SetVersion(r, next.Version)
	return nil
}

// previewScanLimit bounds how many sessions a preview examines per lock, so that it does not stall Apply.
const previewScanLimit = 4096

// PolicyEffect is the effect that new policy settings would have on the policy's active sessions.
type PolicyEffect struct {
	Sessions  int // all active sessions
	EndNow    int // those that would expire immediately
	EndSooner int // number of sessions that would expire earlier, but not immediately
}

// PreviewPolicy predicts the effect of updating the policy named p.Name to p at nowMS, or at the replicated clock if
// that is later. It changes nothing. It scans in batches between which entries are applied, so the counts are not a
// consistent snapshot. It calls proceed before each batch and returns partial counts if that is false. It returns the
// error with which PutPolicy would be rejected.
func (m *Machine) PreviewPolicy(p session.Policy, nowMS int64, proceed func() bool) (e PolicyEffect, err error) {
	after, last := uint64(0), m.LastSessionSeq()
	for done := false; !done && proceed(); {
		rejected := withReadLock(m, func(s *state) *session.Error {
			index, now := s.policies.find(p.Name)
			if now == nil {
				return contract.ErrNoSuchPolicy()
			}
			next := *now // change does not write to shared memory
			if !next.updateTimeouts(p, max(s.ClockMS, nowMS)) {
				return errTooManyLifetimeChanges()
			}
			v := policyPreview{s: s, index: index, current: now, next: &next, clock: max(s.ClockMS, nowMS), effect: &e}
			after, done = v.scan(after, last)
			return nil
		})
		if rejected != nil {
			return PolicyEffect{}, rejected
		}
	}
	return e, nil
}

// policyPreview scans one batch of a policy's sessions.
type policyPreview struct {
	s             *state
	index         uint8
	current, next *policy
	clock         int64
	effect        *PolicyEffect
}

// scan examines the next batch of sessions with after < seq ≤ last.
func (v *policyPreview) scan(after, last uint64) (next uint64, done bool) {
	order := &v.s.sessions.order
	c := order.Seek(after + 1)
	for range previewScanLimit {
		seq, slot, ok := order.Get(c)
		if !ok || seq > last {
			return after, true
		}
		if v.s.sessions.at(slot).policy == v.index {
			v.countSession(slot)
		}
		after, c = seq, order.Next(c)
	}
	return after, false
}

func (v *policyPreview) countSession(slot sessionSlot) {
	r := v.s.sessions.at(slot)
	end := v.expiry(v.current, r)
	if end <= v.clock || !v.s.isActive(slot) {
		return
	}
	v.effect.Sessions++
	switch next := v.expiry(v.next, r); {
	case next <= v.clock:
		v.effect.EndNow++
	case next < end:
		v.effect.EndSooner++
	}
}

// expiry returns when a session would expire under p. A delegated session never outlives its parent, which has the same
// policy.
func (v *policyPreview) expiry(p *policy, r *sessionRec) int64 {
	end := v.s.timers.expiriesUnderPolicy(p, r).earliest()
	if r.isDelegated() {
		end = min(end, v.s.timers.expiriesUnderPolicy(p, v.s.sessions.at(v.s.sessions.parentOf(r))).earliest())
	}
	return end
}
