package fsm

import (
	"encoding/binary"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// What a session's flags say.
const (
	sessionPermanent     = 1 << iota // no timer ends it
	sessionOwnIdle                   // it has an idle timeout of its own: see extras
	sessionTickled                   // its last recorded use was a tickle: see extras
	sessionBound                     // to its address, whatever its policy says
	sessionOwned                     // one node alone serves it: see extras
	sessionOfApplication             // its key is the hash of a name, and opens nothing: see extras
	sessionRelated                   // it has relations: see extras
	sessionOfDevice                  // it is bound to a device, or must be soon: see extras

	flagsWithExtras = sessionOwnIdle | sessionTickled | sessionOwned | sessionOfApplication | sessionRelated |
		sessionOfDevice
)

func (r *sessionRec) permanent() bool { return r.flags&sessionPermanent != 0 }
func (r *sessionRec) ownIdle() bool   { return r.flags&sessionOwnIdle != 0 }
func (r *sessionRec) tickled() bool   { return r.flags&sessionTickled != 0 }

func (r *sessionRec) ofApplication() bool { return r.flags&sessionOfApplication != 0 }

// extras are what few sessions have, kept in the arena.
type extras struct {
	idleMS, windowMS int64   // with sessionOwnIdle; idleMS 0 = no idle timeout
	activityMS       int64   // with sessionTickled: the last recorded use that was no tickle
	node             uint32  // with sessionOwned: the place of its owner among nodes
	related          mem.Ref // with sessionRelated: its relations

	// With sessionOfApplication: what the application keeps in it, and its place among spaces. The value is the session's:
	// it goes with it.
	value mem.Ref
	space uint32

	device deviceExtras // with sessionOfDevice
}

const extrasBytes = 5 * 8 // device extras follow in sessions that have some

func (s *state) extrasOf(r *sessionRec) extras { return parseExtras(s.arena.Get(r.extras)) }

func parseExtras(b []byte) (x extras) {
	if len(b) < extrasBytes {
		return x
	}
	x.idleMS = int64(binary.LittleEndian.Uint64(b))
	x.windowMS = int64(binary.LittleEndian.Uint64(b[8:]))
	x.activityMS = int64(binary.LittleEndian.Uint64(b[16:]))
	x.node, x.related = binary.LittleEndian.Uint32(b[24:]), mem.Ref(binary.LittleEndian.Uint32(b[28:]))
	x.value, x.space = mem.Ref(binary.LittleEndian.Uint32(b[32:])), binary.LittleEndian.Uint32(b[36:])
	if b = b[extrasBytes:]; len(b) > 0 {
		x.device = parseDeviceExtras(b)
	}
	return x
}

// setExtras stores what the record's flags say that it has.
func (s *state) setExtras(r *sessionRec, x extras) {
	s.arena.Drop(r.extras, s.shared)
	r.extras = 0
	if r.flags&flagsWithExtras != 0 {
		var room [extrasBytes + deviceExtrasBytes]byte
		b := appendUints(
			room[:0], uint64(x.idleMS), uint64(x.windowMS), uint64(x.activityMS),
			uint64(x.related)<<32|uint64(x.node), uint64(x.space)<<32|uint64(x.value),
		)
		if r.ofDevice() {
			b = x.device.append(b)
		}
		r.extras = s.arena.Put(b)
	}
}

// ownIdle converts an idle timeout; false when no session can have it.
func ownIdle(ms int64) (time.Duration, bool) {
	if ms < 0 || ms > session.MaxTimeout.Milliseconds() {
		return 0, false
	}
	idle := time.Duration(ms) * time.Millisecond
	return idle, session.ValidateOwnIdleTimeout(idle) == nil
}

// ownEnd is when a session with an idle timeout of its own ends through it. No change of its policy moves it.
func (x extras) ownEnd(lastUse int64) int64 {
	if x.idleMS == 0 {
		return forever
	}
	return lastUse + x.idleMS + x.windowMS
}

// ends are the instants at which a session ends through each of its timers.
type ends struct{ idle, inactive, absolute int64 }

func (e ends) first() int64 { return min(e.idle, e.inactive, e.absolute) }

// cause names the timer that ends the session first.
func (e ends) cause() Cause {
	switch e.first() {
	case e.absolute:
		return CauseAbsolute
	case e.idle:
		return CauseIdle
	}
	return CauseInactive
}

func (s *state) endsOf(r *sessionRec) ends { return s.endsUnder(s.policies.byIndex[r.policy], r) }

// endsUnder is endsOf if the session's policy were p.
func (s *state) endsUnder(p *policy, r *sessionRec) ends {
	if r.flags == 0 {
		return ends{p.uses.end(r.lastUseMS), p.activities.end(r.lastUseMS), p.absoluteEnd(r.createdMS)}
	}
	if r.permanent() {
		return ends{forever, forever, forever}
	}
	x := s.extrasOf(r)
	if r.ofProgram() { // its parent's end is its own
		return ends{x.ownEnd(r.lastUseMS), forever, forever}
	}
	e := ends{p.uses.end(r.lastUseMS), p.activities.end(r.lastActivity(x)), p.absoluteEnd(r.createdMS)}
	if r.ownIdle() {
		e.idle = x.ownEnd(r.lastUseMS)
	}
	return e
}

func (s *state) deadline(r *sessionRec) int64 { return s.endsOf(r).first() }

func (r *sessionRec) lastActivity(x extras) int64 {
	if r.tickled() {
		return x.activityMS
	}
	return r.lastUseMS
}

// idleMS is the idle timeout that the session follows, 0 when there is none.
func (s *state) idleMS(r *sessionRec) int64 {
	switch {
	case r.permanent():
		return 0
	case r.ownIdle():
		return s.extrasOf(r).idleMS
	}
	return s.policies.byIndex[r.policy].IdleTimeout.Milliseconds()
}

func (s *state) inactivityMS(r *sessionRec) int64 {
	if r.permanent() || r.ofProgram() {
		return 0
	}
	return s.policies.byIndex[r.policy].InactivityTimeout.Milliseconds()
}

// windowMS is the session's touch window: within it all its timers cover uses that are not recorded.
func (s *state) windowMS(r *sessionRec) int64 {
	window := s.policies.byIndex[r.policy].windowMS()
	if x := s.extrasOf(r); r.ownIdle() && x.idleMS != 0 {
		window = min(window, x.windowMS)
	}
	return window
}

// arm puts a session into the heaps that its timers need. A permanent one stands in none, and a program's in none that
// limits look into.
func (s *state) arm(slot uint32) {
	r := s.sessions.recs.At(slot)
	p := s.policies.byIndex[r.policy]
	if r.ofProgram() {
		if x := s.extrasOf(r); x.idleMS != 0 {
			p.own.push(slot, x.ownEnd(r.lastUseMS))
		}
		return
	}
	if r.permanent() {
		p.permanent++
		return
	}
	p.absolute.push(slot, r.createdMS)
	x := s.extrasOf(r)
	switch {
	case !r.ownIdle():
		p.idle.push(slot, r.lastUseMS)
	case x.idleMS != 0:
		p.own.push(slot, x.ownEnd(r.lastUseMS))
	}
	if r.ownIdle() || r.tickled() {
		p.inactive.push(slot, r.lastActivity(x))
	}
	if r.ownIdle() {
		p.recent.push(slot, r.lastUseMS)
	}
}

func (s *state) disarm(slot uint32) {
	r := s.sessions.recs.At(slot)
	p := s.policies.byIndex[r.policy]
	if r.ofProgram() {
		if s.extrasOf(r).idleMS != 0 {
			p.own.remove(slot)
		}
		return
	}
	if r.permanent() {
		p.permanent--
		return
	}
	p.absolute.remove(slot)
	switch {
	case !r.ownIdle():
		p.idle.remove(slot)
	case s.extrasOf(r).idleMS != 0:
		p.own.remove(slot)
	}
	if r.ownIdle() || r.tickled() {
		p.inactive.remove(slot)
	}
	if r.ownIdle() {
		p.recent.remove(slot)
	}
}

// use records an activity at the clock, or a tickle. Only a session judged alive may be used: a use revives nothing.
func (s *state) use(slot uint32, tickle bool) { s.useAt(slot, tickle, s.clock) }

// useAt is use for one that was at an instant, which is the clock at the latest. A later use may be recorded already.
//
// Where nothing but use ends sessions a tickle is as good as an activity, and is recorded as one: so all sessions have
// an activity to count from when their policy gets an inactivity timeout.
func (s *state) useAt(slot uint32, tickle bool, at int64) {
	r := s.mutSession(slot)
	p := s.policies.byIndex[r.policy]
	if r.permanent() {
		s.usedAt(slot, max(r.lastUseMS, at))
		return
	}
	if tickle && p.NoTickle {
		return
	}
	if r.ofProgram() {
		s.useProgramAt(slot, max(r.lastUseMS, at))
		return
	}
	if tickle = tickle && p.InactivityTimeout > 0; !tickle {
		s.noteActivity(slot, r, p, at)
	} else if at > r.lastUseMS {
		s.noteTickle(slot, r, p)
	}
	if at <= r.lastUseMS {
		return
	}
	s.usedAt(slot, at)
	if !r.ownIdle() {
		p.idle.later(slot, at)
		return
	}
	p.recent.later(slot, at)
	if x := s.extrasOf(r); x.idleMS != 0 {
		p.own.later(slot, x.ownEnd(at))
	}
}

// useProgramAt is useAt for a program's session, which has one timer at most.
func (s *state) useProgramAt(slot uint32, at int64) {
	s.usedAt(slot, at)
	r := s.sessions.recs.At(slot)
	if x := s.extrasOf(r); x.idleMS != 0 {
		s.policies.byIndex[r.policy].own.later(slot, x.ownEnd(at))
	}
}

// noteActivity makes an instant the session's last activity, unless a later one is recorded. If it is not before the
// last use, use makes it the last use, which then stands for both.
func (s *state) noteActivity(slot uint32, r *sessionRec, p *policy, at int64) {
	x := s.extrasOf(r)
	if at <= r.lastActivity(x) {
		return
	}
	if at < r.lastUseMS { // a tickle came after it
		x.activityMS = at
		s.setExtras(r, x)
		p.inactive.later(slot, at)
		return
	}
	if r.ownIdle() {
		p.inactive.later(slot, at)
	}
	if !r.tickled() {
		return
	}
	if !r.ownIdle() {
		p.inactive.remove(slot)
	}
	x.activityMS = 0
	r.flags &^= sessionTickled
	s.setExtras(r, x)
}

// noteTickle keeps the last activity apart before use moves the last use.
func (s *state) noteTickle(slot uint32, r *sessionRec, p *policy) {
	if r.tickled() {
		return
	}
	if !r.ownIdle() {
		p.inactive.push(slot, r.lastUseMS)
	}
	x := s.extrasOf(r)
	x.activityMS = r.lastUseMS
	r.flags |= sessionTickled
	s.setExtras(r, x)
}

// useSparingly records an activity if half of the touch window has passed since the last recorded one. Until the whole
// of it has, the deadlines cover uses that are not recorded.
func (s *state) useSparingly(slot uint32) {
	r := s.sessions.recs.At(slot)
	if s.clock-r.lastActivity(s.extrasOf(r)) > s.windowMS(r)/2 {
		s.use(slot, false)
	}
}

// binding is what the address of a session's log-in means for it.
func (s *state) binding(r *sessionRec) session.AddressBinding {
	if r.flags&sessionBound != 0 {
		return session.BindStrict
	}
	return s.policies.byIndex[r.policy].BindAddress
}

// bound reports whether a key may be presented at an address: 16 bytes, or none when it is not known. Another address
// of the same client will do.
func (s *state) bound(slot uint32, address []byte) bool {
	r := s.sessions.recs.At(slot)
	return s.binding(r) != session.BindStrict || r.address == ([16]byte{}) ||
		len(address) == len(r.address) && sameClient(r.address, [16]byte(address))
}

// orZero spells "never" as it is spelled outside of this package.
func orZero(instant int64) int64 {
	if instant == forever {
		return 0
	}
	return instant
}

// shownEnds are the ends that a session's user is told: nothing outlives its parent.
func (s *state) shownEnds(r *sessionRec) ends {
	e := s.endsOf(r)
	if r.ofProgram() {
		e.absolute = s.deadline(s.sessions.recs.At(s.parentOf(r)))
	}
	return e
}

// endDue ends the session that ends first, when its time has come.
func (s *state) endDue(ended []Ended) ([]Ended, bool) {
	d, ok := s.policies.first()
	if !ok || d.deadline > s.clock {
		return ended, false
	}
	cause := s.endsOf(s.sessions.recs.At(d.slot)).cause()
	ended = append(ended, s.endedEvent(d.slot, d.deadline, cause))
	s.removeSession(d.slot, cause)
	return ended, true
}

func (s *state) endedEvent(slot uint32, deadline int64, cause Cause) Ended {
	r := s.sessions.recs.At(slot)
	return Ended{ID: r.id, Number: r.number, User: string(s.userName(r.user)), Cause: cause, DeadlineMS: orZero(deadline)}
}

// nextDeadline is the earliest instant at which the state has something to end, the grace of a key and the secret of an
// hour's challenges among it: what their end makes unreadable shall not wait for the next write. While the cluster is
// not open no session ends.
func (s *state) nextDeadline() (at int64, ok bool) {
	if s.open() {
		if s.users.purgeHead != 0 || s.users.orphans.Len() > 0 {
			return s.clock, true
		}
		var d due
		d, ok = s.policies.first()
		at = d.deadline
		if table, some := s.users.expiries.Min(); some && (!ok || table.at < at) {
			at, ok = table.at, true
		}
		if grace, some := s.sessions.graces.Min(); some && (!ok || grace.ms < at) {
			at, ok = grace.ms, true
		}
	}
	if secrets := s.challengeSecrets; len(secrets) > 0 && (!ok || secrets[0].endMS() < at) {
		at, ok = secrets[0].endMS(), true
	}
	return at, ok
}
