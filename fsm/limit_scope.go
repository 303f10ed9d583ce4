package fsm

import "github.com/hydrastore/hydrastore/session"

// ownerScope is the set of sessions of one user or one address under one policy.
type ownerScope struct {
	s              *state
	kind           ownerKind
	user           userSlot
	address        [16]byte
	policy         uint8
	countPermanent bool // include permanent sessions
}

func (o ownerScope) treap(permanent bool) (sessionTreap, sessionSlot) {
	if o.kind == ofUser {
		return o.s.sessions.treap(ofUser), *o.s.users.links.At(o.user).treapRoot(permanent)
	}
	return o.s.sessions.treap(ofAddress), o.s.sessions.addressTreapRoot(o.address)
}

func (o ownerScope) summarizePolicySessions(permanent bool) sessionRangeSummary {
	treap, root := o.treap(permanent)
	return treap.rangeSummary(root, newPolicyRangeKey(o.policy, permanent))
}

func (o ownerScope) count() int {
	return int(o.summarizePolicySessions(false).count) + o.permanentCount()
}

func (o ownerScope) permanentCount() int {
	if !o.countPermanent {
		return 0
	}
	return int(o.summarizePolicySessions(true).count)
}

func (o ownerScope) has(r *sessionRec) bool {
	if r.policy != o.policy || (r.isPermanent() && !o.countPermanent) {
		return false
	}
	if o.kind == ofUser {
		return r.user == o.user
	}
	return sameClientNetwork(r.address, o.address)
}

func (o ownerScope) evictionVictim(onLimit session.OnLimit) sessionSlot {
	if onLimit == session.OnLimitIdle {
		return o.summarizePolicySessions(false).idle
	}
	return o.summarizePolicySessions(false).first
}

// findEndedSession scans the sessions unless all are known to be active. Permanent sessions never expire.
func (o ownerScope) findEndedSession(session.OnLimit) (slot sessionSlot, known bool) {
	mayHaveRevoked := o.kind == ofAddress && o.s.sessions.revoked > 0
	if o.s.evictionBudget.backlog || mayHaveRevoked {
		if slot, known = o.scanForEndedSession(false); slot != 0 || !known {
			return slot, known
		}
	}
	if o.countPermanent && o.kind == ofAddress && o.s.sessions.permanentRevoked > 0 {
		return o.scanForEndedSession(true)
	}
	return 0, true
}

func (o ownerScope) scanForEndedSession(permanent bool) (slot sessionSlot, known bool) {
	examined := 0
	treap, root := o.treap(permanent)
	known = treap.walkRange(root, newPolicyRangeKey(o.policy, permanent), func(at sessionSlot) bool {
		if !o.s.evictionBudget.allowScan(examined) {
			return false
		}
		examined++
		if !o.s.isActive(at) {
			slot = at
		}
		return slot == 0
	})
	return slot, known || slot != 0
}

// policyScope are all sessions under one policy.
type policyScope struct {
	s              *state
	policy         uint8
	countPermanent bool // include permanent sessions
}

// policies avoids p.policy+1, which overflows for the last index.
func (p policyScope) policies() []*policy { return p.s.policies.byIndex[p.policy:][:1] }

func (p policyScope) has(r *sessionRec) bool {
	return r.policy == p.policy && (p.countPermanent || !r.isPermanent())
}

func (p policyScope) count() int {
	return p.s.policies.at(p.policy).live + p.permanentCount()
}

func (p policyScope) permanentCount() int {
	if !p.countPermanent {
		return 0
	}
	return p.s.policies.at(p.policy).livePermanent
}

func (p policyScope) evictionVictim(o session.OnLimit) sessionSlot {
	return p.s.sessions.evictionCandidate(p.policies(), o)
}

func (p policyScope) findEndedSession(o session.OnLimit) (sessionSlot, bool) {
	return p.s.findEndedSession(p.policies(), o), true
}

// clusterScope are all non-permanent sessions of the cluster.
type clusterScope struct{ s *state }

func (a clusterScope) has(r *sessionRec) bool { return !r.isPermanent() }

func (a clusterScope) count() int { return a.s.sessions.live }

func (a clusterScope) permanentCount() int { return 0 }

func (a clusterScope) evictionVictim(o session.OnLimit) sessionSlot {
	return a.s.sessions.evictionCandidate(a.s.policies.all(), o)
}

func (a clusterScope) findEndedSession(o session.OnLimit) (sessionSlot, bool) {
	return a.s.findEndedSession(a.s.policies.all(), o), true
}

// findEndedSession returns the first expired session of the given policies or, if o evicts, an ended session that is
// next in eviction order.
func (s *state) findEndedSession(candidates []*policy, o session.OnLimit) sessionSlot {
	if s.evictionBudget.backlog {
		if d, ok := earliestDeadline(candidates); ok && d.deadline <= s.ClockMS {
			return d.slot
		}
	}
	if s.sessions.revoked > 0 && o.Evicts() {
		if head := s.sessions.evictionCandidate(candidates, o); head != 0 && !s.isActive(head) {
			return head
		}
	}
	return 0
}
