package fsm

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// sessionLimit is one limit that applies to a login.
type sessionLimit struct {
	field            string
	limit            int
	onLimit          session.OnLimit
	cause            SessionEndCause // of evicted sessions
	scope            limitScope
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

// limitScope is the set of sessions that a limit counts: those of one user or address under one policy, or all sessions
// of certain policies.
type limitScope interface {
	has(r *sessionRec) bool
	count() int          // number of stored, unrevoked sessions; an address's count includes revoked ones
	permanentCount() int // the permanent ones among them
	// findEndedSession returns an expired or revoked session that has not been removed yet, or 0. known is false if the
	// search would take too long. If o does not evict, only sessions included in count need to be found.
	findEndedSession(o session.OnLimit) (slot sessionSlot, known bool)
	evictionVictim(o session.OnLimit) sessionSlot // the next to evict; 0 = none, all are permanent
}

// enforceLimits frees capacity for l under all its limits. It removes ended sessions first, then the session that l
// replaces, the one its user chose to revoke, and those that limits evict. If a limit rejects the login, only ended
// sessions have been removed. DESIGN.md has the rules and proofs.
func (s *state) enforceLimits(c *fsmpb.CreateSession, l *loginRequest) *session.Error {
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
			s.removeAndReport(l.old, CauseReplaced)
		}
		if l.revokes != 0 {
			s.removeAndReport(l.revokes, CauseReplaced)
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
	add := func(field string, limit int, o session.OnLimit, c SessionEndCause, scope limitScope) {
		if limit > 0 {
			leaving, freed := s.countSessionsRemovedByLogin(l, scope)
			limits = append(limits, sessionLimit{field, limit, o, c, scope, leaving, freed})
		}
	}
	user := ownerScope{s: s, kind: ofUser, user: l.user, policy: l.policy}
	single := l.user != 0 && p.SingleSession && !permanent
	if single { // single_session never applies to permanent sessions, even if other limits count them
		add("single_session", 1, session.OnLimitOldest, CauseReplaced, user)
	}
	user.countPermanent = p.PermanentCounted
	if l.user != 0 && (!single || user.countPermanent) {
		add("max_sessions_per_user", p.MaxSessionsPerUser, p.OnLimit, CauseEvicted, user)
	}
	if l.address != ([16]byte{}) {
		address := ownerScope{s: s, kind: ofAddress, address: l.address, policy: l.policy}
		address.countPermanent = p.PermanentCounted
		add("max_sessions_per_address", p.MaxSessionsPerAddress, p.OnLimit, CauseEvicted, address)
	}
	all := policyScope{s: s, policy: l.policy, countPermanent: p.PermanentCounted}
	add("max_sessions", p.MaxSessions, p.OnLimit, CauseEvicted, evictAnonymousFirstScope{all, s})
	if !permanent {
		add("cluster", s.limits.MaxSessions, s.limits.OnLimit, CauseEvicted,
			evictAnonymousFirstScope{clusterScope{s: s}, s})
	}
	return limits
}

// countSessionsRemovedByLogin returns how many sessions in scope the login removes regardless of limits, and how many
// of those are permanent.
func (s *state) countSessionsRemovedByLogin(l *loginRequest, scope limitScope) (leaving, permanent int) {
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

// checkLimits removes ended sessions where a limit is reached, and returns an error unless all limits admit the login.
func (s *state) checkLimits(limits []sessionLimit, l *loginRequest) *session.Error {
	for _, limit := range limits {
		if !s.removeEndedToFit(limit) {
			return errRemovalPending(limit.field)
		}
	}
	freed := 0 // evictions that earlier limits will make, which also free capacity under later limits
	freedAnonymous := 0
	for _, limit := range limits {
		over := limit.excess() - freed
		if o, ok := limit.scope.(ownerScope); ok && o.kind == ofAddress {
			over = limit.excess() - s.countUserEvictionsAtLoginAddress(limits[0], freed, l)
		}
		if over <= 0 {
			continue
		}
		if limit.rejectsWhenFull() && over > limit.anonymousSessionCount()-freedAnonymous {
			return errSessionLimit(limit.field)
		}
		freed = max(freed, min(over, 1+s.evictionBudget.spare))
		freedAnonymous = min(over, limit.anonymousSessionCount())
	}
	return nil
}

// countUserEvictionsAtLoginAddress returns how many of the sessions that the per-user limit will evict came from the
// login's address. This matters only if the per-address limit rejects logins while the per-user limit evicts, which
// happens only with single_session. In that case all of the user's sessions are evicted, as far as the log entry's
// removal budget allows.
func (s *state) countUserEvictionsAtLoginAddress(limit sessionLimit, freed int, l *loginRequest) (n int) {
	user, ok := limit.scope.(ownerScope)
	if !ok || freed == 0 || freed != user.count()-limit.removed {
		return 0
	}
	treap, root := user.treap(false)
	treap.walkRange(root, newPolicyRangeKey(user.policy, false), func(slot sessionSlot) bool {
		if !l.removesSession(slot) && sameClientNetwork(s.sessions.at(slot).address, l.address) {
			n++
		}
		return true
	})
	return n
}

// errRemovalPending rejects a login because a session limit is filled by expired or revoked sessions that have not been
// removed yet.
func errRemovalPending(limit string) *session.Error {
	return &session.Error{
		Code: session.CodeOverloaded, Field: limit, RetryAfter: removalRetryAfter,
		Message: "ended sessions count towards this limit until their removal completes; nothing was done",
	}
}

// A rejected command's result carries the error for its caller. The log and snapshots contain no rejections, so the
// messages may change between releases.

// removalRetryAfter is how long a client should wait before retrying a login, while expired or revoked sessions are
// being removed.
const removalRetryAfter = time.Second

// errSessionLimit rejects a login that exceeds the limit named by field, and suggests a remedy.
func errSessionLimit(field string) *session.Error {
	const again = "; revoke one of them, or wait until one expires"
	text := "the cluster has as many sessions as it allows; an admin can raise the limit with hydrastore limits set"
	switch field {
	case "max_sessions_per_user":
		text = "the user has as many sessions as its policy allows" + again
	case "max_sessions_per_address":
		text = "this address has as many sessions as the policy allows" + again
	case "max_sessions":
		text = "this policy has as many sessions as it allows" + again
	}
	return &session.Error{Code: session.CodeSessionLimit, Field: field, Message: text}
}

// SessionLimitUsage returns the used fraction of each max_sessions limit that rejects logins when it is full, by the
// name of its policy. The name "" stands for the cluster's limit, whose usage is 0 if there is no such limit.
func (m *Machine) SessionLimitUsage() map[string]float64 {
	return withReadLock(m, (*state).sessionLimitUsage)
}

func (s *state) sessionLimitUsage() map[string]float64 {
	usage := map[string]float64{"": 0}
	add := func(policy string, limit int, o session.OnLimit, scope limitScope) {
		if limit > 0 && !o.Evicts() {
			usage[policy] = float64(scope.count()) / float64(limit)
		}
	}
	for i, p := range s.policies.all() {
		if p != nil {
			add(p.Name, p.MaxSessions, p.OnLimit, policyScope{s: s, policy: uint8(i), countPermanent: p.PermanentCounted})
		}
	}
	add("", s.limits.MaxSessions, s.limits.OnLimit, clusterScope{s: s})
	return usage
}
