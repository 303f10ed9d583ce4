package fsm

import "github.com/hydrastore/hydrastore/session"

// enforceQuotasFor evicts sessions of an application until one more fits under the limits on session counts. No limit
// rejects the session, because libraries hide that error: if the application has nothing to evict, it exceeds the
// limit. user is 0 for a user without sessions; person is false for an anonymous session.
func (s *state) enforceQuotasFor(of *application, user uint32, policy uint8, person bool) {
	l := login{policy: policy}
	if person {
		l.user = user
	}
	s.pinned = user
	for _, limit := range s.limitsOf(&l) {
		limit.onLimit = session.OnLimitOldest
		s.clear(limit) // of what is dead, as much as the entry can spare
		if shared, ok := limit.counts.(anonymousFirst); ok {
			limit.counts = applicationVictims{anonymousFirst: shared, of: of, person: person, limit: limit.most}
		}
		s.evict(limit)
	}
	s.pinned = 0
}

// anonymousFirst is the sessions of a policy or of the cluster. A login evicts the anonymous sessions of applications
// before it is rejected or evicts a user.
type anonymousFirst struct {
	counted
	s *state
}

func (v anonymousFirst) victim(o session.OnLimit) uint32 {
	if _, oldest := v.anonymous(); oldest != 0 || !o.Evicts() {
		return oldest
	}
	return v.counted.victim(o)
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
	owner := v.s.findUser(a.visitors)
	for index, p := range v.s.policies.all() {
		if p == nil || owner == 0 {
			continue
		}
		found := ownerSessions{s: v.s, kind: ofUser, user: owner, policy: uint8(index)}.under(false)
		if found.first != 0 && v.has(v.s.sessions.recs.At(found.first)) {
			count, oldest = count+int(found.count), v.s.older(oldest, found.first)
		}
	}
	return count, oldest
}

// anonymousCount returns how many sessions a login may evict even if the limit's rule is to reject.
func (l sessionLimit) anonymousCount() (count int) {
	if shared, ok := l.counts.(anonymousFirst); ok {
		count, _ = shared.anonymous()
	}
	return count
}

// applicationVictims restricts eviction to one application. Anonymous sessions, its own or those of others, never cost
// it the session of a user.
type applicationVictims struct {
	anonymousFirst
	of     *application
	person bool // the new session belongs to a user
	limit  int
}

func (v applicationVictims) victim(session.OnLimit) (oldest uint32) {
	if _, oldest = v.anonymousOf(v.of); oldest != 0 || !v.person {
		return oldest
	}
	if others, _ := v.anonymous(); v.count()-others < v.limit {
		return 0
	}
	s := v.s
	for _, i := range v.of.spaces {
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

// older returns the session that was created first; 0 stands for none.
func (s *state) older(a, b uint32) uint32 {
	if a == 0 || b != 0 && s.sessions.recs.At(b).seq < s.sessions.recs.At(a).seq {
		return b
	}
	return a
}
