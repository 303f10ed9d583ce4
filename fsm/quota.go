package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// spareRemovalFactor times the entry's removal budget is how many removals its logins share, beyond the first for each
	// limit. They are needed when a limit was lowered below the current session count.
	spareRemovalFactor = 4
	// deadScanLimit bounds how many sessions the logins of one entry examine to find dead ones: a few milliseconds of
	// work. It suffices for the largest owner that is within its limit.
	deadScanLimit = 4 * session.MaxSessionsPerOwner
)

// evictionBudget is the current entry's remaining budget for enforcing session limits.
type evictionBudget struct {
	backlog bool // expired sessions may await removal
	spare   int  // removals
	scans   int
}

func newEvictionBudget(backlog bool, endsPerEntry int) evictionBudget {
	return evictionBudget{backlog: backlog, spare: spareRemovalFactor * endsPerEntry, scans: deadScanLimit}
}

// allowRemoval allows the first removal for a limit, and further ones while the entry has spare budget.
func (w *evictionBudget) allowRemoval(done int) bool {
	if done == 0 {
		return true
	}
	if w.spare == 0 {
		return false
	}
	w.spare--
	return true
}

// sessionLimit is one limit that applies to a login.
type sessionLimit struct {
	field            string
	limit            int
	onLimit          session.OnLimit
	cause            EndCause // of evicted sessions
	scope            quotaScope
	removed          int // sessions in scope that the login removes anyway: see login.removes
	removedPermanent int // the permanent ones among those
}

// excess returns how many more sessions must be removed for the new one to fit; it fits if the result is not positive.
func (l sessionLimit) excess() int { return l.scope.count() - l.removed - l.limit + 1 }

// isFullOfPermanent reports whether permanent sessions, which are never evicted, fill the limit by themselves.
func (l sessionLimit) isFullOfPermanent() bool {
	return l.scope.permanentCount()-l.removedPermanent >= l.limit
}

// rejectsWhenFull reports whether a login fails when the limit is reached.
func (l sessionLimit) rejectsWhenFull() bool { return !l.onLimit.Evicts() || l.isFullOfPermanent() }

// quotaScope is the set of sessions that a limit counts: an owner's under one policy, or all of some policies.
type quotaScope interface {
	has(r *sessionRec) bool
	count() int          // stored and not revoked; for an address, revoked ones too
	permanentCount() int // the permanent ones among them
	// findDead returns a dead session that awaits removal, or 0. known is false if the search would take too long. If o
	// does not evict, only sessions that count need to be found.
	findDead(o session.OnLimit) (slot uint32, known bool)
	evictionVictim(o session.OnLimit) uint32 // the next to evict; 0 = none, all are permanent
}

// enforceQuotas frees capacity for l under all its limits. It removes dead sessions first, then the session that l
// replaces, the one its user chose to revoke, and those that limits evict. If a limit rejects the login, only dead
// sessions have been removed. DESIGN.md has the rules and proofs.
func (s *state) enforceQuotas(c *fsmpb.CreateSession, l *loginRequest) *session.Error {
	limits := s.limitsForLogin(l)
	if l.isByAdmin() {
		limits = slices.DeleteFunc(limits, sessionLimit.rejectsWhenFull)
	}
	if len(limits) == 0 && l.old == 0 && l.revokes == 0 {
		return nil
	}
	s.pinned = l.user // keep the user's numbering even if its last session is removed here
	err := s.checkLimits(limits, l)
	if err == nil {
		s.setLoginActor(c, l.id)
		if l.old != 0 {
			s.removeAndReport(l.old, CauseReplaced)
		}
		if l.revokes != 0 {
			s.removeAndReport(l.revokes, CauseReplaced)
		}
		for _, limit := range limits {
			s.evict(limit)
		}
	}
	s.pinned = 0
	if err != nil && l.user != 0 {
		s.dropUserIfUnused(l.user)
	}
	return err
}

// limitsForLogin returns the limits that apply to a login, from the narrowest scope to the widest.
func (s *state) limitsForLogin(l *loginRequest) (limits []sessionLimit) {
	p := s.policies.byIndex[l.policy]
	permanent := l.flags&sessionPermanent != 0
	if permanent && !p.PermanentCounted {
		return nil
	}
	add := func(field string, limit int, o session.OnLimit, c EndCause, scope quotaScope) {
		if limit > 0 {
			leaving, freed := s.countRemovedByLogin(l, scope)
			limits = append(limits, sessionLimit{field, limit, o, c, scope, leaving, freed})
		}
	}
	user := ownerQuotaScope{s: s, kind: ofUser, user: l.user, policy: l.policy}
	single := l.user != 0 && p.SingleSession && !permanent
	if single { // never applies to permanent sessions, even if they are counted
		add("single_session", 1, session.OnLimitOldest, CauseReplaced, user)
	}
	if user.countPermanent = p.PermanentCounted; l.user != 0 && (!single || user.countPermanent) {
		add("max_sessions_per_user", p.MaxSessionsPerUser, p.OnLimit, CauseEvicted, user)
	}
	if l.address != ([16]byte{}) {
		address := ownerQuotaScope{s: s, kind: ofAddress, address: l.address, policy: l.policy}
		address.countPermanent = p.PermanentCounted
		add("max_sessions_per_address", p.MaxSessionsPerAddress, p.OnLimit, CauseEvicted, address)
	}
	all := policyQuotaScope{s: s, policy: l.policy, countPermanent: p.PermanentCounted}
	add("max_sessions", p.MaxSessions, p.OnLimit, CauseEvicted, anonymousFirstScope{all, s})
	if !permanent {
		add("cluster", s.limits.MaxSessions, s.limits.OnLimit, CauseEvicted, anonymousFirstScope{clusterQuotaScope{s: s}, s})
	}
	return limits
}

// countRemovedByLogin returns how many sessions in scope the login removes regardless of limits, and how many of those
// are permanent.
func (s *state) countRemovedByLogin(l *loginRequest, scope quotaScope) (leaving, permanent int) {
	for _, slot := range [...]uint32{l.old, l.revokes} {
		if slot == 0 || s.sessions.recs.At(slot).isDelegated() || !scope.has(s.sessions.recs.At(slot)) {
			continue // limits do not count delegated sessions, so removing one frees nothing
		}
		leaving++
		permanent += sessionListIndex(s.sessions.recs.At(slot).isPermanent())
	}
	return leaving, permanent
}

// checkLimits removes dead sessions where a limit is reached, and returns an error unless all limits admit the login.
func (s *state) checkLimits(limits []sessionLimit, l *loginRequest) *session.Error {
	for _, limit := range limits {
		if !s.removeDeadForLimit(limit) {
			return errRemovalPending(limit.field)
		}
	}
	freed := 0 // certain evictions that also count for the following limits
	freedAnonymous := 0
	for _, limit := range limits {
		over := limit.excess() - freed
		if o, ok := limit.scope.(ownerQuotaScope); ok && o.kind == ofAddress {
			over = limit.excess() - s.countEvictedAtAddress(limits[0], freed, l)
		}
		if over <= 0 {
			continue
		}
		if limit.rejectsWhenFull() && over > limit.anonymousCount()-freedAnonymous {
			return session.ErrSessionLimit(limit.field)
		}
		freed = max(freed, min(over, 1+s.quota.spare))
		freedAnonymous = min(over, limit.anonymousCount())
	}
	return nil
}

// countEvictedAtAddress returns how many sessions that the user's limit evicts are from the login's address. This
// matters only if the address limit rejects while the user's evicts, which means single_session. Then all the user's
// sessions are evicted, unless they exceed the entry's budget.
func (s *state) countEvictedAtAddress(limit sessionLimit, freed int, l *loginRequest) (n int) {
	user, ok := limit.scope.(ownerQuotaScope)
	if !ok || freed == 0 || freed != user.count()-limit.removed {
		return 0
	}
	tree, root := user.tree(false)
	tree.walkRange(root, newTreeRangeKey(user.policy, false), func(slot uint32) bool {
		if !l.removesSession(slot) && sameClientNetwork(s.sessions.recs.At(slot).address, l.address) {
			n++
		}
		return true
	})
	return n
}

// removeDeadForLimit removes dead sessions until the limit has capacity or none are left. It returns false if the
// entry's budget runs out.
func (s *state) removeDeadForLimit(limit sessionLimit) bool {
	for n := 0; limit.excess() > 0; n++ {
		slot, known := limit.scope.findDead(limit.onLimit)
		if slot == 0 || !known {
			return known
		}
		if !s.quota.allowRemoval(n) {
			return false
		}
		s.removeDead(slot)
	}
	return true
}

// evict removes active sessions until one more fits. After a limit was lowered this may take several logins, none of
// which increases the excess.
func (s *state) evict(limit sessionLimit) {
	for n := 0; limit.scope.count() >= limit.limit && s.quota.allowRemoval(n); n++ {
		slot := limit.scope.evictionVictim(limit.onLimit)
		if slot == 0 {
			return
		}
		if !s.isActive(slot) {
			s.removeDead(slot)
			continue
		}
		s.removeAndReport(slot, limit.cause)
	}
}

// removeDead removes an expired or revoked session ahead of the background removal.
func (s *state) removeDead(slot uint32) {
	s.withoutActor(func() { s.removeAndReport(slot, s.endCauseOf(s.sessions.recs.At(slot))) })
}

// endCauseOf returns why a stored session is no longer active.
func (s *state) endCauseOf(r *sessionRec) EndCause {
	if ends := s.expiriesOf(r); ends.earliest() <= s.clock {
		return ends.cause()
	}
	return CauseUser
}
