package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) touchSession(c *fsmpb.TouchSession, r *fsmpb.Result) *session.Error {
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	at := s.ClockMS
	if c.UsedMs > 0 {
		at = min(at, c.UsedMs)
	}
	s.recordTouchAt(presented.slot, c.Tickle, at)
	s.setResultFromPresentedKey(presented, r)
	return nil
}

func (s *state) touchBatch(c *fsmpb.TouchBatch, r *fsmpb.Result) *session.Error {
	if err := check.Count("touches", len(c.Touches), MaxBatchTouches); err != nil {
		return err
	}
	for _, t := range c.Touches {
		if err := checkTouch(t); err != nil {
			return check.Within("touches", err)
		}
	}
	applied, work := s.applyPendingTouches(c)
	s.effects.work += work
	if applied < len(c.Touches) {
		table.SetCount(r, uint64(applied))
		r.More = true
	}
	return nil
}

// applyPendingTouches applies as many touches of a valid batch as its MaxWork allows.
func (s *state) applyPendingTouches(c *fsmpb.TouchBatch) (applied int, work keyspace.Work) {
	limited := c.MaxWork != 0
	for i, t := range c.Touches {
		if limited && uint64(work) > c.MaxWork {
			return i, work
		}
		own, done := s.applyPendingTouch(t, limited)
		work += own
		if !done {
			return i, work
		}
	}
	return len(c.Touches), work
}

// applyPendingTouch applies a valid touch. limited and the results are those of appdb.Table.UpdateTimestamps.
func (s *state) applyPendingTouch(t *fsmpb.Touch, limited bool) (_ keyspace.Work, done bool) {
	slot := s.findTouched(t)
	if slot == 0 {
		return 0, true
	}
	switch r := s.sessions.at(slot); {
	case !r.belongsToApplication():
		s.advanceTimers(slot, t.Tickle, min(t.UsedMs, s.ClockMS)) // the node has checked NoTickle
		return 0, true
	case t.Access:
		sessionKeys{s}.RecordAccess(appdb.SessionRef(slot), min(t.UsedMs, s.ClockMS))
	case s.sessions.optionalFieldsOf(r).idleMS == t.TtlMs:
		s.advanceTimers(slot, false, min(t.UsedMs, s.ClockMS)) // session keys store no separate activity
	}
	if t.Timestamps == nil {
		return 0, true
	}
	return s.applications.UpdateTimestamps(sessionKeys{s}.describe(slot), t.Timestamps, limited)
}

func checkTouch(t *fsmpb.Touch) *session.Error {
	return cmp.Or(
		check.SessionID("id", t.Id),
		check.That("used_ms", t.UsedMs > 0, "is not positive"),
		check.OptionalLen("key_hash", t.KeyHash, len(session.KeyHash{})),
		check.Within("timestamps", appdb.CheckTimestampUpdate(t.Timestamps)),
	)
}

// findTouched returns the active session that a touch names or that has inherited its timer, or 0.
func (s *state) findTouched(t *fsmpb.Touch) sessionSlot {
	slot := s.sessions.findByID(session.ID(t.Id))
	if slot == 0 && len(t.KeyHash) > 0 {
		slot = s.sessions.findByKeyHash(session.KeyHash(t.KeyHash))
		if slot != 0 && !s.sessions.at(slot).inheritedTimer() {
			return 0
		}
	}
	if slot == 0 || !s.isActive(slot) {
		return 0
	}
	return slot
}

// inheritedTimer reports whether a session key still runs on the TTL of the session that it replaced.
func (r *sessionRec) inheritedTimer() bool {
	return r.belongsToApplication() && r.lastUseMS < r.createdMS
}

// touchCaller records a successful command as a use of the caller's session, if that is still active.
func (s *state) touchCaller() {
	if s.callerSession.seq != 0 && s.sessions.at(s.callerSession.slot).seq == s.callerSession.seq &&
		s.isActive(s.callerSession.slot) {
		s.touchIfStale(s.callerSession.slot)
	}
}

// touchIfStale records an activity if more than half the touch window has passed since the last one. Deadlines allow
// for unrecorded uses within the whole window.
func (s *state) touchIfStale(slot sessionSlot) {
	r := s.sessions.at(slot)
	if s.ClockMS-r.lastActivity(s.sessions.optionalFieldsOf(r)) > s.timers.touchWindowMS(r)/2 {
		s.recordTouch(slot, false)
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
	if !r.isTickled() {
		return
	}
	p.inactive.remove(slot)
	x.activityMS = 0
	t.sessions.setFlagsAndOptionalFields(r, r.flags&^sessionTickled, x)
}

// saveLastActivity saves the last activity separately before a tickle advances the last use.
func (t *sessionTimers) saveLastActivity(slot sessionSlot, r *sessionRec, p *policy) {
	if r.isTickled() {
		return
	}
	p.inactive.push(slot, r.lastUseMS)
	x := t.sessions.optionalFieldsOf(r)
	x.activityMS = r.lastUseMS
	t.sessions.setFlagsAndOptionalFields(r, r.flags|sessionTickled, x)
}

// setLastUse sets the last use of an active session and repositions it in the treaps of its user and its client
// network.
func (s *state) setLastUse(slot sessionSlot, timestamp int64) {
	rec := s.sessions.mutable(slot)
	users, addresses := s.sessions.treap(ofUser), s.sessions.treap(ofAddress)
	userRoot, root := s.users.links.At(rec.user).treapRoot(rec.isPermanent()), sessionSlot(0)
	if rec.address != ([16]byte{}) {
		root = s.sessions.addressTreapRoot(rec.address)
	}
	// Most users and addresses have only one session, whose treap needs no reordering.
	shared, rest := addresses.size(root) > 1, root
	userHasOthers := users.size(*userRoot) > 1
	if userHasOthers {
		*userRoot = users.remove(*userRoot, slot)
	}
	if shared {
		rest = addresses.remove(root, slot)
	}
	sessionKeys{s}.used(slot, timestamp)
	rec.lastUseMS = timestamp
	if userHasOthers {
		*userRoot = users.insert(*userRoot, slot)
	}
	if shared {
		s.sessions.setAddressTreapRoot(rec.address, root, addresses.insert(rest, slot))
	}
}
