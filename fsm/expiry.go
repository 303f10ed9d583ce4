package fsm

import (
	"bytes"
	"cmp"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// checkIdleOverride validates a per-session idle timeout; 0 = none.
func checkIdleOverride(field string, ms int64) *session.Error {
	if err := check.Range(field, ms, 0, contract.MaxTimeout.Milliseconds()); err != nil {
		return err
	}
	return invalidValue(field, contract.ValidateSessionIdleTimeout(time.Duration(ms)*time.Millisecond))
}

// idleExpiry returns when a per-session idle timeout expires. Policy changes do not affect it.
func (x optionalFields) idleExpiry(lastUse int64) int64 {
	if x.idleMS == 0 {
		return forever
	}
	return lastUse + x.idleMS + x.windowMS
}

// sessionTimers computes the deadlines of sessions from their records and policies, and keeps the sessions in their
// policies' heaps.
type sessionTimers struct {
	env      *table.Env
	sessions *sessionTable
	policies *policyTable
}

// sessionExpiries are the times at which each of a session's timers expires.
type sessionExpiries struct {
	idle, inactive, absolute int64
	byClaims                 bool // absolute is the expiry of the session's claims
	// unconfirmed is the expiry of claims that rechecks renew, so it is not shown to clients; 0 = there are none.
	unconfirmed int64
}

func (e sessionExpiries) earliest() int64 {
	return min(e.idle, e.inactive, e.absolute, cmp.Or(e.unconfirmed, forever))
}

// cause returns the cause for the timer that expires first.
func (e sessionExpiries) cause() SessionEndCause {
	switch e.earliest() {
	case e.absolute:
		if e.byClaims {
			return CauseUnconfirmed
		}
		return CauseAbsolute
	case e.idle:
		return CauseIdle
	case e.inactive:
		return CauseInactive
	}
	return CauseUnconfirmed
}

func (t *sessionTimers) expiriesOf(r *sessionRec) sessionExpiries {
	return t.expiriesUnderPolicy(t.policies.at(r.policy), r)
}

// expiries returns the expiries that the policy's own timeouts give a session.
func (p *policy) expiries(r *sessionRec, lastActivityMS int64) sessionExpiries {
	return sessionExpiries{
		idle:     p.idleTimeout.expiry(r.lastUseMS),
		inactive: p.inactivityTimeout.expiry(lastActivityMS),
		absolute: p.absoluteExpiry(r.createdMS),
	}
}

// expiriesUnderPolicy is expiriesOf as if the session's policy were p.
func (t *sessionTimers) expiriesUnderPolicy(p *policy, r *sessionRec) sessionExpiries {
	if r.flags == 0 {
		return p.expiries(r, r.lastUseMS)
	}
	x, claims := t.sessions.optionalFieldsOf(r), claimTimes{}
	if r.methods&(methodOIDC|methodDirectory) != 0 {
		claims = storedClaimTimes(t.sessions.arena.Get(x.relations))
	}
	return p.sessionExpiries(r, x, claims)
}

// sessionExpiries returns the expiries of a session of this policy, which need not be stored.
func (p *policy) sessionExpiries(r *sessionRec, x optionalFields, claims claimTimes) sessionExpiries {
	e := p.timeoutExpiries(r, x)
	switch {
	case claims.expiryMS == 0 || r.isSiteKey():
	case claims.dueMS != 0 && !r.isFromProvider():
		e.unconfirmed = claims.expiryMS
	case claims.expiryMS < e.absolute:
		e.absolute, e.byClaims = claims.expiryMS, true
	}
	return e
}

// timeoutExpiries is sessionExpiries without the claims.
func (p *policy) timeoutExpiries(r *sessionRec, x optionalFields) sessionExpiries {
	if r.isPermanent() {
		return sessionExpiries{idle: forever, inactive: forever, absolute: forever}
	}
	if r.isDelegated() { // it otherwise ends with its parent
		return sessionExpiries{idle: x.idleExpiry(r.lastUseMS), inactive: forever, absolute: forever}
	}
	e := p.expiries(r, r.lastActivity(x))
	if r.hasIdleOverride() {
		e.idle = x.idleExpiry(r.lastUseMS)
	}
	return e
}

func (t *sessionTimers) deadlineMS(r *sessionRec) int64 { return t.expiriesOf(r).earliest() }

func (r *sessionRec) lastActivity(x optionalFields) int64 {
	if r.isTickled() {
		return x.activityMS
	}
	return r.lastUseMS
}

// idleTimeoutMS returns the session's effective idle timeout, or 0 for none.
func (t *sessionTimers) idleTimeoutMS(r *sessionRec) int64 {
	switch {
	case r.isPermanent():
		return 0
	case r.hasIdleOverride():
		return t.sessions.optionalFieldsOf(r).idleMS
	}
	return t.policies.at(r.policy).IdleTimeout.Milliseconds()
}

func (t *sessionTimers) inactivityTimeoutMS(r *sessionRec) int64 {
	if r.isPermanent() || r.isDelegated() {
		return 0
	}
	return t.policies.at(r.policy).InactivityTimeout.Milliseconds()
}

// touchWindowMS returns the session's touch window: the period after a recorded use in which further uses need not be
// recorded. All of the session's timers allow for it.
func (t *sessionTimers) touchWindowMS(r *sessionRec) int64 {
	window := t.policies.at(r.policy).touchWindowMS()
	if x := t.sessions.optionalFieldsOf(r); r.hasIdleOverride() && x.idleMS != 0 {
		window = min(window, x.windowMS)
	}
	return window
}

// schedule adds a session to the heaps for its timers. Permanent sessions are in no heap. Delegated sessions are not in
// the heaps used for eviction.
func (t *sessionTimers) schedule(slot sessionSlot) {
	r := t.sessions.at(slot)
	p := t.policies.at(r.policy)
	if r.isDelegated() {
		if x := t.sessions.optionalFieldsOf(r); x.idleMS != 0 {
			p.overridden.push(slot, x.idleExpiry(r.lastUseMS))
		}
		return
	}
	if r.isPermanent() {
		p.permanent++
		return
	}
	p.absolute.push(slot, r.createdMS)
	x := t.sessions.optionalFieldsOf(r)
	switch {
	case !r.hasIdleOverride():
		p.idle.push(slot, r.lastUseMS)
	case x.idleMS != 0:
		p.overridden.push(slot, x.idleExpiry(r.lastUseMS))
	}
	if r.isTickled() {
		p.inactive.push(slot, r.lastActivity(x))
	}
	if r.hasIdleOverride() {
		p.recent.push(slot, r.lastUseMS)
	}
}

func (t *sessionTimers) unschedule(slot sessionSlot) {
	r := t.sessions.at(slot)
	p := t.policies.at(r.policy)
	if r.isDelegated() {
		if t.sessions.optionalFieldsOf(r).idleMS != 0 {
			p.overridden.remove(slot)
		}
		return
	}
	if r.isPermanent() {
		p.permanent--
		return
	}
	p.absolute.remove(slot)
	switch {
	case !r.hasIdleOverride():
		p.idle.remove(slot)
	case t.sessions.optionalFieldsOf(r).idleMS != 0:
		p.overridden.remove(slot)
	}
	if r.isTickled() {
		p.inactive.remove(slot)
	}
	if r.hasIdleOverride() {
		p.recent.remove(slot)
	}
}

// zeroIfNeverExpires converts forever to 0, which means "never" outside this package.
func zeroIfNeverExpires(timestamp int64) int64 {
	if timestamp == forever {
		return 0
	}
	return timestamp
}

// clientVisibleExpiries returns the expiries reported to clients. Those of a delegated session are capped by its
// parent't.
func (t *sessionTimers) clientVisibleExpiries(r *sessionRec) sessionExpiries {
	e := t.expiriesOf(r)
	if r.isDelegated() {
		e.absolute = t.deadlineMS(t.sessions.at(t.sessions.parentOf(r)))
	}
	return e
}

// setIdleTimeout sets a per-session idle timeout. The session was just used, so this cannot make it expire.
func (t *sessionTimers) setIdleTimeout(slot sessionSlot, idle time.Duration) {
	t.unschedule(slot)
	rec := t.sessions.mutable(slot)
	x := t.sessions.optionalFieldsOf(rec)
	x.idleMS, x.windowMS = idle.Milliseconds(), t.policies.at(rec.policy).SessionTouchWindow(idle).Milliseconds()
	t.sessions.setFlagsAndOptionalFields(rec, rec.flags|sessionIdleOverride, x)
	t.schedule(slot)
}

// endCauseOf returns why a stored session is no longer active.
func (t *sessionTimers) endCauseOf(r *sessionRec) SessionEndCause {
	if ends := t.expiriesOf(r); ends.earliest() <= t.env.ClockMS {
		return ends.cause()
	}
	return CauseUser
}

// sessionDeadline is a session and its deadline.
type sessionDeadline struct {
	slot     sessionSlot
	deadline int64
}

// nextToExpire returns the session that expires first, in the total order (deadline, session id) over all policies.
//
// The order is exact. The deadline of a session s is the minimum of its idle expiry I(s), inactivity expiry J(s) and
// absolute expiry A(s). In each heap, a finite expiry is a strictly increasing function of the key:
// slidingTimeout.expiry adds one constant above lapsed and a smaller one below it, the past lifetimes ascend, and in
// overridden the key is the expiry. So a heap's order (key, id) equals the order (expiry, id), and its head is its
// minimum pair. If the last use was an activity, the heap idle or recent yields J. Otherwise it yields a time later
// than J(s), which is harmless, because the heap inactive yields J(s) itself. The minimum over the heads is therefore
// the minimum of all pairs (I, id), (J, id) and (A, id), which is the minimum (deadline, id). The result does not
// depend on the order in which the heaps were built.
func (ps *policyTable) nextToExpire() (d sessionDeadline, ok bool) { return earliestDeadline(ps.all()) }

// earliestDeadline returns the session that expires first among the given policies, with its deadline.
func earliestDeadline(candidates []*policy) (d sessionDeadline, ok bool) {
	d.deadline = forever
	var id []byte
	consider := func(p *policy, slot sessionSlot, deadline int64) {
		if deadline == forever || deadline > d.deadline {
			return
		}
		candidateID := p.absolute.sessions.at(slot).id[:]
		if !ok || deadline < d.deadline || bytes.Compare(candidateID, id) < 0 {
			d, id = sessionDeadline{slot, deadline}, candidateID
			ok = true
		}
	}
	for _, p := range candidates {
		if p == nil {
			continue
		}
		if slot, end, found := p.overridden.min(); found {
			consider(p, slot, end)
		}
		if slot, created, found := p.absolute.min(); found {
			consider(p, slot, p.absoluteExpiry(created))
		}
		if slot, use, found := p.idle.min(); found {
			consider(p, slot, min(p.idleTimeout.expiry(use), p.inactivityTimeout.expiry(use)))
		}
		if slot, use, found := p.recent.min(); found {
			consider(p, slot, p.inactivityTimeout.expiry(use))
		}
		if slot, activity, found := p.inactive.min(); found {
			consider(p, slot, p.inactivityTimeout.expiry(activity))
		}
	}
	return d, ok
}

const (
	// forever is the deadline of a timer that never expires.
	forever = int64(1<<63 - 1)
	// maxPastLifetimes bounds how many earlier absolute lifetimes of one policy are in force at once.
	maxPastLifetimes = 64
)
