package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/session"
)

// enforceLimitsForApplication evicts sessions of an application until one more fits under the limits on session counts.
// No limit rejects the session, because libraries hide that error: if the application has nothing to evict, it exceeds
// the limit. user is 0 for a user without sessions; hasUser is false for an anonymous session.
func (s *state) enforceLimitsForApplication(app *appdb.Application, user userSlot, policy uint8, hasUser bool) {
	l := loginRequest{policy: policy}
	if hasUser {
		l.user = user
	}
	s.users.pinned = user
	for _, limit := range s.limitsForLogin(&l) {
		limit.onLimit = session.OnLimitOldest
		s.removeEndedToFit(limit) // as far as the entry's budget allows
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
	limitScope
	s *state
}

func (v evictAnonymousFirstScope) evictionVictim(o session.OnLimit) sessionSlot {
	if _, oldest := v.countAnonymousSessions(); oldest != 0 || !o.Evicts() {
		return oldest
	}
	return v.limitScope.evictionVictim(o)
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
		found := ownerScope{s: v.s, kind: ofUser, user: owner, policy: uint8(index)}.summarizePolicySessions(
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
	return sessions.order.Find(v.app.OldestSession(maxSkippedSessions, isCounted))
}

// maxSkippedSessions bounds the search for a victim among sessions that an application created under a previous policy.
const maxSkippedSessions = 1024
