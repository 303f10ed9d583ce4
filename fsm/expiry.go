package fsm

import (
	"encoding/binary"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The bits of sessionRec.flags.
const (
	sessionPermanent    = 1 << iota // never expires
	sessionIdleOverride             // has a per-session idle timeout: see extras
	// its last recorded use was a keep-alive, not user activity; see optionalSessionFields
	sessionTickled
	sessionAddressBound // bound to its address, regardless of its policy
	sessionNodeLocal    // served by one node only: see extras
	// an application's session: its key hash is that of a Redis key name and cannot authenticate; see
	// optionalSessionFields
	sessionInApplication
	sessionRelated     // it has relations: see extras
	sessionNeedsDevice // it is bound to a device, or must soon be bound; see optionalSessionFields

	flagsWithExtras = sessionIdleOverride | sessionTickled | sessionNodeLocal | sessionInApplication | sessionRelated |
		sessionNeedsDevice
)

func (r *sessionRec) isPermanent() bool         { return r.flags&sessionPermanent != 0 }
func (r *sessionRec) hasIdleOverride() bool     { return r.flags&sessionIdleOverride != 0 }
func (r *sessionRec) lastUseWasKeepAlive() bool { return r.flags&sessionTickled != 0 }

func (r *sessionRec) belongsToApplication() bool { return r.flags&sessionInApplication != 0 }

// optionalSessionFields are rarely used session fields, stored in the arena.
type optionalSessionFields struct {
	idleMS, windowMS int64   // set if the flag sessionIdleOverride is; idleMS 0 = no idle timeout
	activityMS       int64   // set if the flag sessionTickled is: the time of the last user activity
	node             uint32  // with sessionNodeLocal: the owner's index in nodes
	related          mem.Ref // with sessionRelated: its relations

	// If the flag sessionInApplication is set: the value of the Redis key, which is freed with the session, and the group
	// that has its application, database and prefix.
	value mem.Ref
	group appdb.GroupID

	device deviceBindingFields // with sessionNeedsDevice
}

func (ss *sessionTable) optionalFieldsOf(r *sessionRec) optionalSessionFields {
	return parseOptionalSessionFields(ss.arena.Get(r.extras))
}

// appendTo encodes the fields that a session with these flags needs. An application's session fits a blob of 24 bytes.
// References have a fixed size, because they differ between nodes and the accounted bytes must not.
func (x optionalSessionFields) appendTo(b []byte, flags uint8) []byte {
	b = appendUint64s(b, uint64(x.group)<<32|uint64(x.value))
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(x.idleMS)), uint64(x.windowMS))
	if flags&flagsWithExtras&^(sessionInApplication|sessionIdleOverride) != 0 {
		b = appendUint64s(b, uint64(x.activityMS), uint64(x.related)<<32|uint64(x.node))
	}
	if flags&sessionNeedsDevice != 0 {
		b = x.device.appendTo(b)
	}
	return b
}

func parseOptionalSessionFields(b []byte) (x optionalSessionFields) {
	if len(b) == 0 {
		return x
	}
	x.value, x.group = mem.Ref(binary.LittleEndian.Uint32(b)), appdb.GroupID(binary.LittleEndian.Uint32(b[4:]))
	idle, idleBytes := binary.Uvarint(b[8:])
	window, windowBytes := binary.Uvarint(b[8+idleBytes:])
	x.idleMS, x.windowMS = int64(idle), int64(window)
	b = b[8+idleBytes+windowBytes:]
	if len(b) > 0 {
		x.activityMS = int64(binary.LittleEndian.Uint64(b))
		x.node, x.related = binary.LittleEndian.Uint32(b[8:]), mem.Ref(binary.LittleEndian.Uint32(b[12:]))
		x.device = parseDeviceBindingFields(b[16:])
	}
	return x
}

// setOptionalFields stores x in the record if the record's flags require optional fields.
func (ss *sessionTable) setOptionalFields(r *sessionRec, x optionalSessionFields) {
	ss.arena.Free(r.extras)
	r.extras = 0
	if r.flags&flagsWithExtras != 0 {
		r.extras = ss.arena.Put(x.appendTo(make([]byte, 0, 64), r.flags))
	}
}

// checkIdleOverride validates a per-session idle timeout; 0 = none.
func checkIdleOverride(field string, ms int64) *session.Error {
	if err := check.Range(field, ms, 0, contract.MaxTimeout.Milliseconds()); err != nil {
		return err
	}
	return invalidValue(field, contract.ValidateSessionIdleTimeout(time.Duration(ms)*time.Millisecond))
}

// idleExpiry returns when a per-session idle timeout expires. Policy changes do not affect it.
func (x optionalSessionFields) idleExpiry(lastUse int64) int64 {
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
type sessionExpiries struct{ idle, inactive, absolute int64 }

func (e sessionExpiries) earliest() int64 { return min(e.idle, e.inactive, e.absolute) }

// cause returns the cause for the timer that expires first.
func (e sessionExpiries) cause() SessionEndCause {
	switch e.earliest() {
	case e.absolute:
		return CauseAbsolute
	case e.idle:
		return CauseIdle
	}
	return CauseInactive
}

func (t *sessionTimers) expiriesOf(r *sessionRec) sessionExpiries {
	return t.expiriesUnderPolicy(t.policies.at(r.policy), r)
}

// expiriesUnderPolicy is expiriesOf as if the session's policy were p.
func (t *sessionTimers) expiriesUnderPolicy(p *policy, r *sessionRec) sessionExpiries {
	if r.flags == 0 {
		return sessionExpiries{p.uses.expiry(r.lastUseMS), p.activities.expiry(r.lastUseMS), p.absoluteExpiry(r.createdMS)}
	}
	if r.isPermanent() {
		return sessionExpiries{forever, forever, forever}
	}
	x := t.sessions.optionalFieldsOf(r)
	if r.isDelegated() { // it otherwise ends with its parent
		return sessionExpiries{x.idleExpiry(r.lastUseMS), forever, forever}
	}
	e := sessionExpiries{p.uses.expiry(r.lastUseMS), p.activities.expiry(r.lastActivity(x)), p.absoluteExpiry(r.createdMS)}
	if r.hasIdleOverride() {
		e.idle = x.idleExpiry(r.lastUseMS)
	}
	if r.isFromProvider() {
		e.absolute = min(e.absolute, t.sessions.claimsExpiryMS(x))
	}
	return e
}

func (t *sessionTimers) deadlineMS(r *sessionRec) int64 { return t.expiriesOf(r).earliest() }

func (r *sessionRec) lastActivity(x optionalSessionFields) int64 {
	if r.lastUseWasKeepAlive() {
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

// schedule adds a session to the heaps for its timers. Permanent sessions are in no heap. Delegated sessions are
// not in the heaps used for eviction.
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
	if r.hasIdleOverride() || r.lastUseWasKeepAlive() {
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
	if r.hasIdleOverride() || r.lastUseWasKeepAlive() {
		p.inactive.remove(slot)
	}
	if r.hasIdleOverride() {
		p.recent.remove(slot)
	}
}

// recordTouch records an activity or a tickle at the current clock. The session must be active: a use never revives
// one.
func (s *state) recordTouch(slot sessionSlot, isTickle bool) {
	s.recordTouchAt(slot, isTickle, s.ClockMS)
}

// recordTouchAt is recordTouch at a given time, no later than the clock. A later use may already be recorded.
func (s *state) recordTouchAt(slot sessionSlot, isTickle bool, at int64) {
	if r := s.sessions.at(slot); !isTickle || r.isPermanent() || !s.policies.at(r.policy).NoTickle {
		s.advanceTimers(slot, isTickle, at)
	}
}

// advanceTimers is recordTouchAt regardless of the policy's NoTickle.
//
// Under a policy without an inactivity timeout, a tickle is recorded as an activity. Every session thus has a last
// activity if the policy gains such a timeout.
func (s *state) advanceTimers(slot sessionSlot, isTickle bool, at int64) {
	r := s.sessions.mutable(slot)
	p := s.policies.at(r.policy)
	if r.isPermanent() {
		s.setLastUse(slot, max(r.lastUseMS, at))
		return
	}
	if r.isDelegated() {
		s.touchDelegatedSession(slot, max(r.lastUseMS, at))
		if parent := s.sessions.browserSessionOf(slot); parent != slot {
			s.advanceTimers(parent, isTickle, at)
		}
		return
	}
	if !isTickle || p.InactivityTimeout == 0 {
		s.timers.recordActivity(slot, r, p, at)
	} else if at > r.lastUseMS {
		s.timers.saveLastActivity(slot, r, p)
	}
	if at <= r.lastUseMS {
		return
	}
	s.setLastUse(slot, at)
	if !r.hasIdleOverride() {
		p.idle.increaseKey(slot, at)
		return
	}
	p.recent.increaseKey(slot, at)
	if x := s.sessions.optionalFieldsOf(r); x.idleMS != 0 {
		p.overridden.increaseKey(slot, x.idleExpiry(at))
	}
}

// touchDelegatedSession is recordTouchAt for a delegated session, which has at most one timer.
func (s *state) touchDelegatedSession(slot sessionSlot, at int64) {
	s.setLastUse(slot, at)
	r := s.sessions.at(slot)
	if x := s.sessions.optionalFieldsOf(r); x.idleMS != 0 {
		s.policies.at(r.policy).overridden.increaseKey(slot, x.idleExpiry(at))
	}
}

// recordActivity updates the time of the session's last user activity to at, unless a later activity is recorded. The
// time is stored separately only if it precedes the last use; otherwise recordTouchAt stores it as the last use, which
// then represents both.
func (t *sessionTimers) recordActivity(slot sessionSlot, r *sessionRec, p *policy, at int64) {
	x := t.sessions.optionalFieldsOf(r)
	if at <= r.lastActivity(x) {
		return
	}
	if at < r.lastUseMS { // a tickle came after it
		x.activityMS = at
		t.sessions.setOptionalFields(r, x)
		p.inactive.increaseKey(slot, at)
		return
	}
	if r.hasIdleOverride() {
		p.inactive.increaseKey(slot, at)
	}
	if !r.lastUseWasKeepAlive() {
		return
	}
	if !r.hasIdleOverride() {
		p.inactive.remove(slot)
	}
	x.activityMS = 0
	r.flags &^= sessionTickled
	t.sessions.setOptionalFields(r, x)
}

// saveLastActivity saves the last activity separately before a tickle advances the last use.
func (t *sessionTimers) saveLastActivity(slot sessionSlot, r *sessionRec, p *policy) {
	if r.lastUseWasKeepAlive() {
		return
	}
	if !r.hasIdleOverride() {
		p.inactive.push(slot, r.lastUseMS)
	}
	x := t.sessions.optionalFieldsOf(r)
	x.activityMS = r.lastUseMS
	r.flags |= sessionTickled
	t.sessions.setOptionalFields(r, x)
}

// touchIfStale records an activity if more than half the touch window has passed since the last one. Deadlines allow
// for unrecorded uses within the whole window.
func (s *state) touchIfStale(slot sessionSlot) {
	r := s.sessions.at(slot)
	if s.ClockMS-r.lastActivity(s.sessions.optionalFieldsOf(r)) > s.timers.touchWindowMS(r)/2 {
		s.recordTouch(slot, false)
	}
}

// addressBinding returns the effective address binding of a session.
func (ps *policyTable) addressBinding(r *sessionRec) session.AddressBinding {
	if r.flags&sessionAddressBound != 0 {
		return session.BindStrict
	}
	return ps.byIndex[r.policy].BindAddress
}

// allowsAddress reports whether the session's key may be presented from an address (16 bytes, or empty if unknown). Any
// address of the same client network is accepted.
func (s *state) allowsAddress(slot sessionSlot, address []byte) bool {
	r := s.sessions.at(slot)
	if s.policies.addressBinding(r) != session.BindStrict || r.address == ([16]byte{}) {
		return true
	}
	return len(address) == len(r.address) && sameClientNetwork(r.address, [16]byte(address))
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

// removeNextExpiredSession removes the session with the earliest deadline, or returns false if that has not passed.
func (s *state) removeNextExpiredSession(run *removalRun) bool {
	d, ok := s.policies.nextToExpire()
	if !ok || d.deadline > s.ClockMS {
		return false
	}
	cause := s.timers.expiriesOf(s.sessions.at(d.slot)).cause()
	run.ended = append(run.ended, s.newEndedSession(d.slot, d.deadline, cause))
	s.removeSession(d.slot, cause)
	return true
}

func (s *state) newEndedSession(slot sessionSlot, deadline int64, cause SessionEndCause) EndedSession {
	r := s.sessions.at(slot)
	return EndedSession{
		ID: r.id, Number: r.number, User: string(s.users.name(r.user)), Cause: cause, DeadlineMS: zeroIfNeverExpires(deadline),
	}
}

// nextDeadline returns the earliest time at which something expires. This includes grace periods and challenge secrets,
// so that their secrets are erased without waiting for the next write. Sessions do not expire while a migration or
// restore keeps the cluster from serving.
func (s *state) nextDeadline() (int64, bool) {
	next := forever
	if at, ok := s.challenges.NextExpiryMS(); ok {
		next = at
	}
	if !s.migration.isServing() {
		return zeroIfNeverExpires(next), next != forever
	}
	if s.users.purgeHead != 0 || s.users.orphans.Len() > 0 {
		return s.ClockMS, true
	}
	if d, ok := s.policies.nextToExpire(); ok {
		next = min(next, d.deadline)
	}
	if at, ok := s.applications.NextExpiryMS(); ok {
		next = min(next, at)
	}
	if grace, ok := s.sessions.graces.Min(); ok {
		next = min(next, grace.ms)
	}
	if claims, ok := s.sessions.unconfirmed.Min(); ok {
		next = min(next, claims.ms)
	}
	return zeroIfNeverExpires(next), next != forever
}
