package fsm

import (
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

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
			if err := s.checkPolicyChange(now, p); err != nil {
				return err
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
