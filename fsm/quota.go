package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// spareRemovalFactor limits the extra evictions in one log entry. A login may always remove one session per limit;
	// beyond that, the entry's logins share this factor times the entry's removal budget. Extra evictions are needed after
	// a limit was lowered below the current session count.
	spareRemovalFactor = 4
	// deadScanLimit bounds how many sessions the logins of one log entry examine to find expired or revoked ones: a few
	// milliseconds of work. It is enough for any user or address that is within its session limit.
	deadScanLimit = 4 * contract.MaxSessionsPerOwner
)

// perEntryEvictionBudget is the current entry's remaining budget for enforcing session limits.
type perEntryEvictionBudget struct {
	backlog bool // expired sessions may await removal
	spare   int  // removals
	scans   int
}

func newEvictionBudget(backlog bool, removalsPerEntry int) perEntryEvictionBudget {
	return perEntryEvictionBudget{backlog: backlog, spare: spareRemovalFactor * removalsPerEntry, scans: deadScanLimit}
}

// allowRemoval reports whether a login that has removed done sessions for a limit may remove another. The first is
// always allowed; further ones use the log entry's shared budget.
func (w *perEntryEvictionBudget) allowRemoval(done int) bool {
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
	cause            SessionEndCause // of evicted sessions
	scope            quotaScope
	removed          int // sessions counted by this limit that the login removes anyway: see loginRequest.removesSession
	removedPermanent int // the permanent ones among those
}

// excess returns how many more sessions must be removed for the new one to fit; it fits if the result is not positive.
func (l sessionLimit) excess() int { return l.scope.count() - l.removed - l.limit + 1 }

// isFilledByPermanentSessions reports whether permanent sessions, which are never evicted, fill the limit by
// themselves.
func (l sessionLimit) isFilledByPermanentSessions() bool {
	return l.scope.permanentCount()-l.removedPermanent >= l.limit
}

// rejectsWhenFull reports whether a login fails when the limit is reached.
func (l sessionLimit) rejectsWhenFull() bool {
	return !l.onLimit.Evicts() || l.isFilledByPermanentSessions()
}

// quotaScope is the set of sessions that a limit counts: those of one user or address under one policy, or all sessions
// of certain policies.
type quotaScope interface {
	has(r *sessionRec) bool
	count() int          // number of stored, unrevoked sessions; an address's count includes revoked ones
	permanentCount() int // the permanent ones among them
	// findEndedSession returns an expired or revoked session that has not been removed yet, or 0. known is false if the
	// search would take too long. If o does not evict, only sessions included in count need to be found.
	findEndedSession(o session.OnLimit) (slot sessionSlot, known bool)
	evictionVictim(o session.OnLimit) sessionSlot // the next to evict; 0 = none, all are permanent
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
	s.users.pinned = l.user // keep the user's record, and so its session counter, even if its last session is removed here
	err := s.checkLimits(limits, l)
	if err == nil {
		s.events.setLoginActor(c, l.id)
		if l.old != 0 {
			s.removeSessionAndReportEnded(l.old, CauseReplaced)
		}
		if l.revokes != 0 {
			s.removeSessionAndReportEnded(l.revokes, CauseReplaced)
		}
		for _, limit := range limits {
			s.evict(limit)
		}
	}
	s.users.pinned = 0
	if err != nil && l.user != 0 {
		s.users.dropIfUnused(l.user)
	}
	return err
}

// limitsForLogin returns the limits that apply to a login, from the narrowest scope to the widest.
func (s *state) limitsForLogin(l *loginRequest) (limits []sessionLimit) {
	p := s.policies.at(l.policy)
	permanent := l.flags&sessionPermanent != 0
	if permanent && !p.PermanentCounted {
		return nil
	}
	add := func(field string, limit int, o session.OnLimit, c SessionEndCause, scope quotaScope) {
		if limit > 0 {
			leaving, freed := s.countSessionsRemovedByLogin(l, scope)
			limits = append(limits, sessionLimit{field, limit, o, c, scope, leaving, freed})
		}
	}
	user := userOrAddressQuotaScope{s: s, kind: ofUser, user: l.user, policy: l.policy}
	single := l.user != 0 && p.SingleSession && !permanent
	if single { // single_session never applies to permanent sessions, even if other limits count them
		add("single_session", 1, session.OnLimitOldest, CauseReplaced, user)
	}
	user.countPermanent = p.PermanentCounted
	if l.user != 0 && (!single || user.countPermanent) {
		add("max_sessions_per_user", p.MaxSessionsPerUser, p.OnLimit, CauseEvicted, user)
	}
	if l.address != ([16]byte{}) {
		address := userOrAddressQuotaScope{s: s, kind: ofAddress, address: l.address, policy: l.policy}
		address.countPermanent = p.PermanentCounted
		add("max_sessions_per_address", p.MaxSessionsPerAddress, p.OnLimit, CauseEvicted, address)
	}
	all := policyQuotaScope{s: s, policy: l.policy, countPermanent: p.PermanentCounted}
	add("max_sessions", p.MaxSessions, p.OnLimit, CauseEvicted, evictAnonymousFirstScope{all, s})
	if !permanent {
		add("cluster", s.limits.MaxSessions, s.limits.OnLimit, CauseEvicted,
			evictAnonymousFirstScope{clusterQuotaScope{s: s}, s})
	}
	return limits
}

// countSessionsRemovedByLogin returns how many sessions in scope the login removes regardless of limits, and how many
// of those are permanent.
func (s *state) countSessionsRemovedByLogin(l *loginRequest, scope quotaScope) (leaving, permanent int) {
	for _, slot := range [...]sessionSlot{l.old, l.revokes} {
		if slot == 0 || s.sessions.at(slot).isDelegated() || !scope.has(s.sessions.at(slot)) {
			continue // limits do not count delegated sessions, so removing one frees nothing
		}
		leaving++
		if s.sessions.at(slot).isPermanent() {
			permanent++
		}
	}
	return leaving, permanent
}

// checkLimits removes dead sessions where a limit is reached, and returns an error unless all limits admit the login.
func (s *state) checkLimits(limits []sessionLimit, l *loginRequest) *session.Error {
	for _, limit := range limits {
		if !s.removeEndedSessionsToFitLimit(limit) {
			return errLimitFilledByEndedSessions(limit.field)
		}
	}
	freed := 0 // evictions that earlier limits will make, which also free capacity under later limits
	freedAnonymous := 0
	for _, limit := range limits {
		over := limit.excess() - freed
		if o, ok := limit.scope.(userOrAddressQuotaScope); ok && o.kind == ofAddress {
			over = limit.excess() - s.countUserEvictionsAtLoginAddress(limits[0], freed, l)
		}
		if over <= 0 {
			continue
		}
		if limit.rejectsWhenFull() && over > limit.anonymousSessionCount()-freedAnonymous {
			return errSessionLimit(limit.field)
		}
		freed = max(freed, min(over, 1+s.quota.spare))
		freedAnonymous = min(over, limit.anonymousSessionCount())
	}
	return nil
}

// countUserEvictionsAtLoginAddress returns how many of the sessions that the per-user limit will evict came from the
// login's address. This matters only if the per-address limit rejects logins while the per-user limit evicts, which
// happens only with single_session. In that case all of the user's sessions are evicted, as far as the log entry's
// removal budget allows.
func (s *state) countUserEvictionsAtLoginAddress(limit sessionLimit, freed int, l *loginRequest) (n int) {
	user, ok := limit.scope.(userOrAddressQuotaScope)
	if !ok || freed == 0 || freed != user.count()-limit.removed {
		return 0
	}
	tree, root := user.tree(false)
	tree.walkRange(root, newPolicyRangeKey(user.policy, false), func(slot sessionSlot) bool {
		if !l.removesSession(slot) && sameClientNetwork(s.sessions.at(slot).address, l.address) {
			n++
		}
		return true
	})
	return n
}

// removeEndedSessionsToFitLimit removes dead sessions until the limit has capacity or none are left. It returns false
// if the entry's budget runs out.
func (s *state) removeEndedSessionsToFitLimit(limit sessionLimit) bool {
	for n := 0; limit.excess() > 0; n++ {
		slot, known := limit.scope.findEndedSession(limit.onLimit)
		if slot == 0 || !known {
			return known
		}
		if !s.quota.allowRemoval(n) {
			return false
		}
		s.removeEndedSession(slot)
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
			s.removeEndedSession(slot)
			continue
		}
		s.removeSessionAndReportEnded(slot, limit.cause)
	}
}

// removeEndedSession removes an expired or revoked session ahead of the background removal.
func (s *state) removeEndedSession(slot sessionSlot) {
	s.events.withoutActor(func() { s.removeSessionAndReportEnded(slot, s.timers.endCauseOf(s.sessions.at(slot))) })
}

// endCauseOf returns why a stored session is no longer active.
func (t *sessionTimers) endCauseOf(r *sessionRec) SessionEndCause {
	if ends := t.expiriesOf(r); ends.earliest() <= t.env.ClockMS {
		return ends.cause()
	}
	return CauseUser
}
