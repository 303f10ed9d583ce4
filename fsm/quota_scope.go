package fsm

import (
	"bytes"

	"github.com/hydrastore/hydrastore/session"
)

// ownerSessions are a user's or an address's sessions under one policy.
type ownerSessions struct {
	s              *state
	kind           int
	user           uint32
	address        [16]byte
	policy         uint8
	countPermanent bool // include permanent sessions
}

func (o ownerSessions) tree(permanent bool) (ownerTree, uint32) {
	if o.kind == ofUser {
		return o.s.sessions.tree(ofUser), *o.s.users.links.At(o.user).root(permanent)
	}
	return o.s.sessions.tree(ofAddress), o.s.addressRoot(o.address)
}

func (o ownerSessions) policyRange(permanent bool) ownerRange {
	tree, root := o.tree(permanent)
	return tree.rangeOf(root, indexKeyOf(o.policy, permanent))
}

func (o ownerSessions) count() int { return int(o.policyRange(false).count) + o.permanentCount() }

func (o ownerSessions) permanentCount() int {
	if !o.countPermanent {
		return 0
	}
	return int(o.policyRange(true).count)
}

func (o ownerSessions) has(r *sessionRec) bool {
	return r.policy == o.policy && (o.countPermanent || !r.permanent()) &&
		(o.kind == ofUser && r.user == o.user || o.kind == ofAddress && sameClient(r.address, o.address))
}

func (o ownerSessions) victim(on session.OnLimit) uint32 {
	if on == session.OnLimitIdle {
		return o.policyRange(false).idle
	}
	return o.policyRange(false).first
}

// dead scans the sessions unless all are known to be active. Permanent sessions never expire.
func (o ownerSessions) dead(session.OnLimit) (slot uint32, known bool) {
	if o.s.quota.backlog || o.kind == ofAddress && o.s.sessions.revoked > 0 {
		if slot, known = o.search(false); slot != 0 || !known {
			return slot, known
		}
	}
	if o.countPermanent && o.kind == ofAddress && o.s.sessions.permanentRevoked > 0 {
		return o.search(true)
	}
	return 0, true
}

func (o ownerSessions) search(permanent bool) (slot uint32, known bool) {
	work := &o.s.quota
	tree, root := o.tree(permanent)
	known = tree.each(root, indexKeyOf(o.policy, permanent), func(at uint32) bool {
		if work.scans--; work.scans < 0 {
			return false
		}
		if !o.s.alive(at) {
			slot = at
		}
		return slot == 0
	})
	return slot, known || slot != 0
}

// policySessions are all sessions under one policy.
type policySessions struct {
	s              *state
	policy         uint8
	countPermanent bool // include permanent sessions
}

func (p policySessions) policies() []*policy { return p.s.policies.byIndex[p.policy : p.policy+1] }

func (p policySessions) has(r *sessionRec) bool {
	return r.policy == p.policy && (p.countPermanent || !r.permanent())
}

func (p policySessions) count() int { return p.s.policies.byIndex[p.policy].live + p.permanentCount() }

func (p policySessions) permanentCount() int {
	if !p.countPermanent {
		return 0
	}
	return p.s.policies.byIndex[p.policy].livePermanent
}

func (p policySessions) victim(o session.OnLimit) uint32 {
	return p.s.evictionCandidate(p.policies(), o)
}

func (p policySessions) dead(o session.OnLimit) (uint32, bool) {
	return p.s.findDead(p.policies(), o), true
}

// allSessions are all non-permanent sessions of the cluster.
type allSessions struct{ s *state }

func (a allSessions) has(r *sessionRec) bool { return !r.permanent() }

func (a allSessions) count() int { return a.s.sessions.live }

func (a allSessions) permanentCount() int { return 0 }

func (a allSessions) victim(o session.OnLimit) uint32 {
	return a.s.evictionCandidate(a.s.policies.all(), o)
}

func (a allSessions) dead(o session.OnLimit) (uint32, bool) {
	return a.s.findDead(a.s.policies.all(), o), true
}

// findDead returns the first expired session of the given policies or, if o evicts, a dead session that is next in
// eviction order.
func (s *state) findDead(some []*policy, o session.OnLimit) uint32 {
	if s.quota.backlog {
		if d, ok := firstOf(some); ok && d.deadline <= s.clock {
			return d.slot
		}
	}
	if s.sessions.revoked > 0 && o.Evicts() {
		if head := s.evictionCandidate(some, o); head != 0 && !s.alive(head) {
			return head
		}
	}
	return 0
}

// evictionCandidate returns the oldest or least recently used session of the given policies, or 0. Ties go to the
// lowest id.
func (s *state) evictionCandidate(some []*policy, o session.OnLimit) (head uint32) {
	var first int64
	consider := func(heap *deadlineHeap) {
		slot, key, ok := heap.min()
		if ok && (head == 0 || key < first || key == first && bytes.Compare(s.idOf(slot), s.idOf(head)) < 0) {
			head, first = slot, key
		}
	}
	for _, p := range some {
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

func (s *state) idOf(slot uint32) []byte { return s.sessions.recs.At(slot).id[:] }

// enforceQuotasFor evicts sessions of an application until one more fits under the limits on session counts. No limit
// rejects the session, because libraries hide that error: if the application has nothing to evict, it exceeds the
// limit. user is 0 for a user without sessions; hasUser is false for an anonymous session.
func (s *state) enforceQuotasFor(app *application, user uint32, policy uint8, hasUser bool) {
	l := login{policy: policy}
	if hasUser {
		l.user = user
	}
	s.pinned = user
	for _, limit := range s.limitsOf(&l) {
		limit.onLimit = session.OnLimitOldest
		s.clearDead(limit) // as far as the entry's budget allows
		if shared, ok := limit.scope.(anonymousFirst); ok {
			limit.scope = applicationVictims{anonymousFirst: shared, app: app, hasUser: hasUser, limit: limit.limit}
		}
		s.evict(limit)
	}
	s.pinned = 0
}

// anonymousFirst is the sessions of a policy or of the cluster. A login evicts the anonymous sessions of applications
// before it is rejected or evicts a user.
type anonymousFirst struct {
	quotaScope
	s *state
}

func (v anonymousFirst) victim(o session.OnLimit) uint32 {
	if _, oldest := v.anonymous(); oldest != 0 || !o.Evicts() {
		return oldest
	}
	return v.quotaScope.victim(o)
}

// anonymous counts the anonymous sessions in the set and returns the oldest.
func (v anonymousFirst) anonymous() (count int, oldest uint32) {
	for _, a := range v.s.users.applications {
		n, first := v.anonymousOf(a)
		count, oldest = count+n, v.s.older(oldest, first)
	}
	return count, oldest
}

func (v anonymousFirst) anonymousOf(a *application) (count int, oldest uint32) {
	owner := v.s.findUser(a.anonymousOwner)
	for index, p := range v.s.policies.all() {
		if p == nil || owner == 0 {
			continue
		}
		found := ownerSessions{s: v.s, kind: ofUser, user: owner, policy: uint8(index)}.policyRange(false)
		if found.first != 0 && v.has(v.s.sessions.recs.At(found.first)) {
			count, oldest = count+int(found.count), v.s.older(oldest, found.first)
		}
	}
	return count, oldest
}

// anonymousCount returns how many sessions a login may evict even if the limit's rule is to reject.
func (l sessionLimit) anonymousCount() (count int) {
	if shared, ok := l.scope.(anonymousFirst); ok {
		count, _ = shared.anonymous()
	}
	return count
}

// applicationVictims restricts eviction to one application. Anonymous sessions, its own or those of others, never cost
// it the session of a user.
type applicationVictims struct {
	anonymousFirst
	app     *application
	hasUser bool // the new session belongs to a user
	limit   int
}

func (v applicationVictims) victim(session.OnLimit) (oldest uint32) {
	if _, oldest = v.anonymousOf(v.app); oldest != 0 || !v.hasUser {
		return oldest
	}
	if others, _ := v.anonymous(); v.count()-others < v.limit {
		return 0
	}
	s := v.s
	for _, i := range v.app.spaces {
		// The bound is for each space, because their order differs between nodes.
		skipped := 0
		s.sessions.spaces[i].sessions.Ascend(func(seq uint64) bool {
			if slot := s.sessions.order.Find(seq); v.has(s.sessions.recs.At(slot)) {
				oldest = s.older(oldest, slot)
				return false
			}
			skipped++
			return skipped < maxSkippedSessions
		})
	}
	return oldest
}

// maxSkippedSessions bounds the search for a victim among sessions that an application created under a previous policy.
const maxSkippedSessions = 1024

// older returns the session that was created first; 0 means none.
func (s *state) older(a, b uint32) uint32 {
	if a == 0 || b != 0 && s.sessions.recs.At(b).seq < s.sessions.recs.At(a).seq {
		return b
	}
	return a
}
