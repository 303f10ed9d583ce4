package fsm

import (
	"iter"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/session"
)

// sessionKeys gives package appdb access to the sessions of applications. It implements appdb.Sessions.
type sessionKeys struct{ s *state }

// describe returns the session key in slot.
func (k sessionKeys) describe(slot sessionSlot) appdb.Session {
	s := k.s
	r := s.sessions.at(slot)
	fields := s.arena.Get(r.optional)
	x := parseOptionalFields(fields)
	return appdb.Session{
		Ref: appdb.SessionRef(slot), Group: x.group, Seq: r.seq, Key: r.key, Name: x.name, User: s.users.name(r.user),
		Value: s.arena.Get(x.value), CreatedMS: r.createdMS, AccessMS: x.accessMS, FieldsLength: len(fields),
		Timer: appdb.Timer{UsedMS: r.lastUseMS, TTLMS: x.idleMS, WindowMS: x.windowMS},
	}
}

// end describes the end of a session key for a cause.
func (k sessionKeys) end(r *sessionRec, cause SessionEndCause) (end appdb.End) {
	switch cause {
	case CauseLogout:
		end.Reason = appdb.EndDeleted
	case CauseReplaced:
		end.Reason = appdb.EndReplaced
	case CauseIdle, CauseInactive:
		end.Reason = appdb.EndIdle
	case CauseAbsolute:
		end.Reason = appdb.EndAbsolute
	case CauseEvicted:
		end.Reason = appdb.EndEvicted
	case CauseUser, CauseRevoked, CauseProvider:
		end.Revoked = true
	}
	if end.Revoked || k.s.users.isBulkRevoked(k.s.users.at(r.user), r) {
		end.Revoked = true
		if deadlineMS := k.s.timers.deadlineMS(r); deadlineMS != forever {
			end.TimeoutMS = deadlineMS - r.lastUseMS
		}
	}
	return end
}

// stored indexes a new session if it is a session key.
func (k sessionKeys) stored(slot sessionSlot) {
	if k.s.sessions.at(slot).belongsToApplication() {
		k.s.applications.IndexSession(k.describe(slot))
	}
}

// used reports a use that is about to be recorded, if the session is a session key.
func (k sessionKeys) used(slot sessionSlot, atMS int64) {
	if k.s.sessions.at(slot).belongsToApplication() {
		k.s.applications.SessionUsed(k.describe(slot), atMS)
	}
}

// ended reports and unindexes a session that is about to be removed, if it is a session key.
func (k sessionKeys) ended(slot sessionSlot, cause SessionEndCause) {
	if r := k.s.sessions.at(slot); r.belongsToApplication() {
		described := k.describe(slot)
		k.s.applications.SessionEnded(described, k.end(r, cause))
		k.s.applications.UnindexSession(described)
	}
}

func (k sessionKeys) ByKey(hash session.KeyHash) (found appdb.Session, taken bool) {
	slot := k.s.sessions.findByKeyHash(hash)
	switch {
	case slot == 0:
		return found, k.s.sessions.findByRetiredKey(hash) != 0
	case !k.s.sessions.at(slot).belongsToApplication():
		return found, true
	}
	return k.describe(slot), false
}

func (k sessionKeys) BySeq(seq uint64) appdb.Session { return k.describe(k.s.sessions.order.Find(seq)) }

func (k sessionKeys) IsActive(ref appdb.SessionRef) bool { return k.s.isActive(sessionSlot(ref)) }

func (k sessionKeys) EndOf(ref appdb.SessionRef) appdb.End {
	r := k.s.sessions.at(sessionSlot(ref))
	return k.end(r, k.s.timers.endCauseOf(r))
}

func (k sessionKeys) Revoked() iter.Seq[appdb.Session] {
	s := k.s
	return func(yield func(appdb.Session) bool) {
		if s.sessions.revoked == 0 {
			return
		}
		for slot, r := range s.sessions.all() {
			if r.belongsToApplication() && s.users.isBulkRevoked(s.users.at(r.user), r) && !yield(k.describe(slot)) {
				return
			}
		}
	}
}

func (k sessionKeys) Timers(ref appdb.SessionRef) appdb.Timers {
	s := k.s
	r := s.sessions.at(sessionSlot(ref))
	return appdb.Timers{
		ID:           r.id,
		IdleMS:       s.timers.idleTimeoutMS(r),
		InactivityMS: s.timers.inactivityTimeoutMS(r),
		WindowMS:     s.timers.touchWindowMS(r),
	}
}

func (k sessionKeys) PolicyTimeouts(ref appdb.SessionRef) appdb.PolicyTimeouts {
	r := k.s.sessions.at(sessionSlot(ref))
	return k.s.policies.at(r.policy).sessionKeyTimeouts(r.createdMS)
}

func (k sessionKeys) NewSessionTimeouts(app *appdb.Application, nowMS int64) appdb.PolicyTimeouts {
	_, p := k.s.policies.find(app.Settings().Policy)
	return p.sessionKeyTimeouts(nowMS)
}

func (p *policy) sessionKeyTimeouts(createdMS int64) appdb.PolicyTimeouts {
	return appdb.PolicyTimeouts{
		IdleMS: p.IdleTimeout.Milliseconds(), InactivityMS: p.InactivityTimeout.Milliseconds(),
		AbsoluteExpiryMS: zeroIfNeverExpires(p.absoluteExpiry(createdMS)),
	}
}

func (k sessionKeys) HasRoomFor(n int) bool {
	return k.s.sessions.n+n <= maxSessions && k.s.users.hasRoomFor(n)
}

func (k sessionKeys) IsUserDisabled(name string) bool {
	slot := k.s.users.find(name)
	return slot != 0 && k.s.users.at(slot).isDisabled()
}

func (k sessionKeys) MemoryBytes() int64 { return k.s.sessionAndUserBytes() }

func (k sessionKeys) NextVersion() uint64 { return k.s.nextVersion() }

func (k sessionKeys) Create(
	app *appdb.Application, owner string, c appdb.Content, random interface{ Uint64() uint64 },
) appdb.SessionRef {
	s := k.s
	hasUser := owner != app.AnonymousOwner()
	policyIndex, _ := s.policies.find(app.Settings().Policy)
	user := s.users.find(owner)
	s.enforceLimitsForApplication(app, user, policyIndex, hasUser)
	if user == 0 {
		user = s.users.add(owner)
	}
	r := s.newSession(user, policyIndex)
	r.key = c.Key
	r.lastUseMS = c.Timer.UsedMS
	r.attributesVersion = 0
	r.roles, r.methods = roleUser, methodService
	r.flags = sessionInApplication
	for r.id.IsZero() || s.sessions.findByID(r.id) != 0 {
		copy(r.id[:], appendUint64s(nil, random.Uint64(), random.Uint64()))
	}
	k.setContent(&r, c)
	slot := s.storeSession(r)
	if hasUser {
		s.activity.CountLogin()
		s.emitSessionEvent(slot, Event{Kind: EventLogin, Method: "application"})
	}
	return appdb.SessionRef(slot)
}

func (k sessionKeys) Update(ref appdb.SessionRef, c appdb.Content) {
	s, slot := k.s, sessionSlot(ref)
	s.recordTouchAt(slot, false, c.Timer.UsedMS)
	isRenamed := s.sessions.at(slot).key != c.Key
	if isRenamed && !s.isAnonymous(s.sessions.at(slot)) { // with the old key, which this event ends
		s.emitSessionEvent(slot, Event{Kind: EventKeyRotated})
	}
	if isRenamed {
		s.sessions.replaceKey(slot, c.Key)
	}
	if k.keepsTTL(s.sessions.at(slot), c) {
		k.Rewrite(ref, c)
		return
	}
	s.timers.unschedule(slot)
	k.Rewrite(ref, c)
	s.timers.schedule(slot)
}

// keepsTTL reports whether new content leaves a session's place in the heaps as it is.
func (k sessionKeys) keepsTTL(r *sessionRec, c appdb.Content) bool {
	x := k.s.sessions.optionalFieldsOf(r)
	return x.idleMS == c.Timer.TTLMS && x.windowMS == k.touchWindowMS(r, c)
}

// touchWindowMS returns the touch window that a session has with new content.
func (k sessionKeys) touchWindowMS(r *sessionRec, c appdb.Content) int64 {
	if c.HasNewTTL {
		return k.s.policies.at(r.policy).sessionTouchWindowMS(c.Timer.TTLMS)
	}
	return c.Timer.WindowMS
}

func (k sessionKeys) Rewrite(ref appdb.SessionRef, c appdb.Content) {
	slot := sessionSlot(ref)
	k.s.applications.UnindexSession(k.describe(slot))
	k.setContent(k.s.sessions.mutable(slot), c)
	k.s.applications.IndexSession(k.describe(slot))
}

// setContent stores the name, the value, the location and the TTL in a record that is not indexed.
func (k sessionKeys) setContent(r *sessionRec, c appdb.Content) {
	s := k.s
	accessMS := s.sessions.optionalFieldsOf(r).accessMS
	s.sessions.freeValue(r)
	setFlag(&r.flags, sessionIdleOverride, c.Timer.TTLMS != 0)
	s.sessions.setOptionalFields(r, optionalFields{
		value: s.arena.Put(c.Value), group: s.applications.EnsureGroup(c.Location),
		name: []byte(c.Name), idleMS: c.Timer.TTLMS, windowMS: k.touchWindowMS(r, c), accessMS: accessMS,
	})
}

func (k sessionKeys) Touch(ref appdb.SessionRef) { k.s.recordTouch(sessionSlot(ref), false) }

func (k sessionKeys) RecordAccess(ref appdb.SessionRef, atMS int64) {
	s, slot := k.s, sessionSlot(ref)
	s.applications.UnindexSession(k.describe(slot))
	r := s.sessions.mutable(slot)
	x := s.sessions.optionalFieldsOf(r)
	x.accessMS = max(x.accessMS, atMS)
	s.sessions.setOptionalFields(r, x)
	s.applications.IndexSession(k.describe(slot))
}

func (k sessionKeys) Remove(ref appdb.SessionRef, reason appdb.EndReason) {
	slot := sessionSlot(ref)
	switch reason {
	case appdb.EndReplaced:
		k.s.removeAndReport(slot, CauseReplaced)
	case appdb.EndEvicted:
		k.s.removeAndReport(slot, CauseEvicted)
	default:
		k.s.removeSession(slot, CauseLogout)
	}
}

func (k sessionKeys) RemoveEnded(ref appdb.SessionRef) { k.s.removeEndedSession(sessionSlot(ref)) }

func (k sessionKeys) ReportLoginAfterRevoke(ref appdb.SessionRef) {
	k.s.emitSessionEvent(sessionSlot(ref), Event{Kind: EventLoginAfterRevoke})
}

func (k sessionKeys) ReportSuppressedWrite(r appdb.Report) {
	reason := SuppressedAfterLogout
	if r.Banned {
		reason = SuppressedAfterRevocation
	}
	k.s.events.add(Event{
		Kind: EventWriteSuppressed, User: r.User, Application: r.Application, KeyFingerprint: r.KeyFingerprint,
		Reason: reason, Count: r.Omitted,
	})
}

func (k sessionKeys) ReportEviction(ref appdb.SessionRef, r appdb.Report) {
	k.s.emitSessionEvent(sessionSlot(ref), Event{Kind: EventAnonymousEvicted, Count: r.Omitted})
}

// freeValue frees the value of a session, if it has one.
func (ss *sessionTable) freeValue(r *sessionRec) { ss.arena.Free(ss.optionalFieldsOf(r).value) }
