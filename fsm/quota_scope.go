package fsm

import (
	"bytes"
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/session"
)

// userOrAddressQuotaScope is the set of sessions of one user or one address under one policy.
type userOrAddressQuotaScope struct {
	s              *state
	kind           int
	user           userSlot
	address        [16]byte
	policy         uint8
	countPermanent bool // include permanent sessions
}

func (o userOrAddressQuotaScope) tree(permanent bool) (sessionTreap, sessionSlot) {
	if o.kind == ofUser {
		return o.s.sessions.sessionTreapForIndex(ofUser), *o.s.users.links.At(o.user).treeRoot(permanent)
	}
	return o.s.sessions.sessionTreapForIndex(ofAddress), o.s.sessions.addressTreeRoot(o.address)
}

func (o userOrAddressQuotaScope) summarizePolicySessions(permanent bool) sessionRangeSummary {
	tree, root := o.tree(permanent)
	return tree.rangeSummary(root, newPolicyRangeKey(o.policy, permanent))
}

func (o userOrAddressQuotaScope) count() int {
	return int(o.summarizePolicySessions(false).count) + o.permanentCount()
}

func (o userOrAddressQuotaScope) permanentCount() int {
	if !o.countPermanent {
		return 0
	}
	return int(o.summarizePolicySessions(true).count)
}

func (o userOrAddressQuotaScope) has(r *sessionRec) bool {
	if r.policy != o.policy || (r.isPermanent() && !o.countPermanent) {
		return false
	}
	if o.kind == ofUser {
		return r.user == o.user
	}
	return sameClientNetwork(r.address, o.address)
}

func (o userOrAddressQuotaScope) evictionVictim(onLimit session.OnLimit) sessionSlot {
	if onLimit == session.OnLimitIdle {
		return o.summarizePolicySessions(false).idle
	}
	return o.summarizePolicySessions(false).first
}

// findEndedSession scans the sessions unless all are known to be active. Permanent sessions never expire.
func (o userOrAddressQuotaScope) findEndedSession(session.OnLimit) (slot sessionSlot, known bool) {
	mayHaveRevoked := o.kind == ofAddress && o.s.sessions.revoked > 0
	if o.s.quota.backlog || mayHaveRevoked {
		if slot, known = o.scanForEndedSession(false); slot != 0 || !known {
			return slot, known
		}
	}
	if o.countPermanent && o.kind == ofAddress && o.s.sessions.permanentRevoked > 0 {
		return o.scanForEndedSession(true)
	}
	return 0, true
}

func (o userOrAddressQuotaScope) scanForEndedSession(permanent bool) (slot sessionSlot, known bool) {
	work := &o.s.quota
	tree, root := o.tree(permanent)
	known = tree.walkRange(root, newPolicyRangeKey(o.policy, permanent), func(at sessionSlot) bool {
		work.scans--
		if work.scans < 0 {
			return false
		}
		if !o.s.isActive(at) {
			slot = at
		}
		return slot == 0
	})
	return slot, known || slot != 0
}

// policyQuotaScope are all sessions under one policy.
type policyQuotaScope struct {
	s              *state
	policy         uint8
	countPermanent bool // include permanent sessions
}

func (p policyQuotaScope) policies() []*policy { return p.s.policies.byIndex[p.policy : p.policy+1] }

func (p policyQuotaScope) has(r *sessionRec) bool {
	return r.policy == p.policy && (p.countPermanent || !r.isPermanent())
}

func (p policyQuotaScope) count() int {
	return p.s.policies.at(p.policy).live + p.permanentCount()
}

func (p policyQuotaScope) permanentCount() int {
	if !p.countPermanent {
		return 0
	}
	return p.s.policies.at(p.policy).livePermanent
}

func (p policyQuotaScope) evictionVictim(o session.OnLimit) sessionSlot {
	return p.s.sessions.evictionCandidate(p.policies(), o)
}

func (p policyQuotaScope) findEndedSession(o session.OnLimit) (sessionSlot, bool) {
	return p.s.findEndedSession(p.policies(), o), true
}

// clusterQuotaScope are all non-permanent sessions of the cluster.
type clusterQuotaScope struct{ s *state }

func (a clusterQuotaScope) has(r *sessionRec) bool { return !r.isPermanent() }

func (a clusterQuotaScope) count() int { return a.s.sessions.live }

func (a clusterQuotaScope) permanentCount() int { return 0 }

func (a clusterQuotaScope) evictionVictim(o session.OnLimit) sessionSlot {
	return a.s.sessions.evictionCandidate(a.s.policies.all(), o)
}

func (a clusterQuotaScope) findEndedSession(o session.OnLimit) (sessionSlot, bool) {
	return a.s.findEndedSession(a.s.policies.all(), o), true
}

// findEndedSession returns the first expired session of the given policies or, if o evicts, a dead session that is next
// in eviction order.
func (s *state) findEndedSession(candidates []*policy, o session.OnLimit) sessionSlot {
	if s.quota.backlog {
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

// evictionCandidate returns the oldest or least recently used session of the given policies, or 0. Ties go to the
// lowest id.
func (ss *sessionTable) evictionCandidate(candidates []*policy, o session.OnLimit) (head sessionSlot) {
	var first int64
	consider := func(heap *deadlineHeap) {
		slot, key, ok := heap.min()
		if !ok {
			return
		}
		if head == 0 || cmp.Or(cmp.Compare(key, first), bytes.Compare(ss.idAt(slot), ss.idAt(head))) < 0 {
			head, first = slot, key
		}
	}
	for _, p := range candidates {
		switch {
		case p == nil:
		case o == session.OnLimitIdle:
			consider(&p.idle)
			consider(&p.recent)
		default:
			consider(&p.absolute)
		}
	}
	return head
}

func (ss *sessionTable) idAt(slot sessionSlot) []byte { return ss.at(slot).id[:] }

// enforceAppQuotas evicts sessions of an application until one more fits under the limits on session counts. No limit
// rejects the session, because libraries hide that error: if the application has nothing to evict, it exceeds the
// limit. user is 0 for a user without sessions; hasUser is false for an anonymous session.
func (s *state) enforceAppQuotas(app *appdb.Application, user userSlot, policy uint8, hasUser bool) {
	l := loginRequest{policy: policy}
	if hasUser {
		l.user = user
	}
	s.users.pinned = user
	for _, limit := range s.limitsForLogin(&l) {
		limit.onLimit = session.OnLimitOldest
		s.removeEndedSessionsToFitLimit(limit) // as far as the entry's budget allows
		if shared, ok := limit.scope.(evictAnonymousFirstScope); ok {
			limit.scope = appEvictionScope{evictAnonymousFirstScope: shared, app: app, hasUser: hasUser, limit: limit.limit}
		}
		s.evict(limit)
	}
	s.users.pinned = 0
}

// evictAnonymousFirstScope is the set of sessions of a policy or of the cluster. At the limit, a login first evicts
// applications' anonymous sessions; only then is it rejected, or evicts a user's session.
type evictAnonymousFirstScope struct {
	quotaScope
	s *state
}

func (v evictAnonymousFirstScope) evictionVictim(o session.OnLimit) sessionSlot {
	if _, oldest := v.countAnonymousSessions(); oldest != 0 || !o.Evicts() {
		return oldest
	}
	return v.quotaScope.evictionVictim(o)
}

// countAnonymousSessions counts the anonymous sessions in the set and returns the oldest.
func (v evictAnonymousFirstScope) countAnonymousSessions() (count int, oldest sessionSlot) {
	for a := range v.s.applications.All() {
		n, first := v.countAnonymousSessionsOfApp(a)
		count, oldest = count+n, v.s.sessions.older(oldest, first)
	}
	return count, oldest
}

func (v evictAnonymousFirstScope) countAnonymousSessionsOfApp(a *appdb.Application) (count int, oldest sessionSlot) {
	owner := v.s.users.find(a.AnonymousOwner())
	for index, p := range v.s.policies.all() {
		if p == nil || owner == 0 {
			continue
		}
		found := userOrAddressQuotaScope{s: v.s, kind: ofUser, user: owner, policy: uint8(index)}.summarizePolicySessions(
			false)
		if found.first != 0 && v.has(v.s.sessions.at(found.first)) {
			count, oldest = count+int(found.count), v.s.sessions.older(oldest, found.first)
		}
	}
	return count, oldest
}

// anonymousSessionCount returns how many sessions a login may evict even if the limit's rule is to reject.
func (l sessionLimit) anonymousSessionCount() (count int) {
	if shared, ok := l.scope.(evictAnonymousFirstScope); ok {
		count, _ = shared.countAnonymousSessions()
	}
	return count
}

// appEvictionScope restricts eviction to one application's sessions. A session with a user is never evicted because
// anonymous sessions, of this or any other application, fill the limit.
type appEvictionScope struct {
	evictAnonymousFirstScope
	app     *appdb.Application
	hasUser bool // the new session belongs to a user
	limit   int
}

func (v appEvictionScope) evictionVictim(session.OnLimit) (oldest sessionSlot) {
	if _, oldest = v.countAnonymousSessionsOfApp(v.app); oldest != 0 || !v.hasUser {
		return oldest
	}
	if others, _ := v.countAnonymousSessions(); v.count()-others < v.limit {
		return 0
	}
	sessions := &v.s.sessions
	isCounted := func(seq uint64) bool { return v.has(sessions.at(sessions.order.Find(seq))) }
	return sessions.order.Find(v.s.applications.OldestSession(v.app, maxSkippedSessions, isCounted))
}

// maxSkippedSessions bounds the search for a victim among sessions that an application created under a previous policy.
const maxSkippedSessions = 1024

// older returns the session that was created first; 0 means none.
func (ss *sessionTable) older(a, b sessionSlot) sessionSlot {
	if a == 0 || (b != 0 && ss.at(b).seq < ss.at(a).seq) {
		return b
	}
	return a
}
