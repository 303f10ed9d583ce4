package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// delegateSession makes a session for a program.
func (s *state) delegateSession(c *fsmpb.DelegateSession, r *fsmpb.Result) *session.Error {
	key, isKey := keyHash(c.NewKeyHash)
	id, isID := sessionID(c.Id)
	if !isKey || !isID {
		return errMalformed()
	}
	if c.Label == "" || session.ValidateLabel(c.Label) != nil {
		return errInvalid("label")
	}
	if len(c.UserAgent) > session.MaxUserAgentBytes {
		return errLimit("user_agent")
	}
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.mayDelegate(c, shown.slot), s.checkGrowth(sessionRecordBytes+len(c.UserAgent))); err != nil {
		return err
	}
	if s.keyTaken(key) || s.findID(id) != 0 {
		return errChanged("key_hash")
	}
	if c.Caller == nil {
		s.actsBySession(shown.slot, c.Address)
	}
	slot := s.beginProgram(c, shown.slot, key, id)
	s.use(shown.slot, false)
	s.sessionResult(slot, "", r)
	return nil
}

// mayDelegate judges whether a session may have one more program.
func (s *state) mayDelegate(c *fsmpb.DelegateSession, parent uint32) *session.Error {
	rec := s.sessions.recs.At(parent)
	switch {
	case rec.ofProgram():
		return session.ErrProgramDelegates()
	case s.users.applications[rec.user] != nil:
		return errRole() // its key opens its space, and nothing else
	case rec.ofDevice():
		return session.ErrDeviceProof() // a stolen cookie would lead to a key that no device proves
	case len(s.sessions.programs[parent]) >= session.MaxPrograms:
		return session.ErrTooManyPrograms()
	case s.sessions.n >= maxSessions:
		return errLimit("sessions")
	case c.IdleMs == nil:
		return nil
	case rec.permanent():
		return errPermanentIdle()
	}
	if _, possible := ownIdle(*c.IdleMs); !possible {
		return errInvalid("idle_timeout_s")
	}
	return nil
}

// beginProgram records a program's session. Everything has been judged.
func (s *state) beginProgram(c *fsmpb.DelegateSession, parent uint32, key session.KeyHash, id session.ID) uint32 {
	of := *s.sessions.recs.At(parent)
	rec := s.newSession(of.user, of.policy)
	rec.key, rec.id, rec.agent = key, id, s.arena.Put([]byte(c.UserAgent))
	rec.roles, rec.methods = s.rolesOf(&of), methodDelegation
	rec.flags = sessionRelated | of.flags&(sessionPermanent|sessionBound|sessionOwned)
	copy(rec.address[:], c.Address)
	x := extras{node: s.extrasOf(&of).node}
	if !of.permanent() {
		rec.flags |= sessionOwnIdle // 0 = none
		if own, _ := ownIdle(c.GetIdleMs()); own != 0 {
			x.idleMS, x.windowMS = own.Milliseconds(), s.policies.byIndex[of.policy].ownWindowMS(c.GetIdleMs())
		}
	}
	related := relations{parent: of.id, label: c.Label}
	x.related = s.arena.Put(related.encode())
	s.setExtras(&rec, x)
	slot := s.placeSession(rec)
	s.activity.now().logins++
	if s.events != nil {
		s.reportSession(EventLogin, slot, func(e *Event) { e.Method, e.UserAgent = "delegation", c.UserAgent })
	}
	return slot
}
