package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// MaxRevokeIDs bounds the ids of one RevokeSessions.
const MaxRevokeIDs = 512

func setCount(r *fsmpb.Result, n uint64) { r.Payload = &fsmpb.Result_Count{Count: n} }

func (s *state) revokeSession(c *fsmpb.RevokeSession, r *fsmpb.Result) *session.Error {
	if len(c.Id) == 0 {
		return s.revokeByKey(c, r)
	}
	id, ok := sessionID(c.Id)
	if !ok || len(c.KeyHash) != 0 {
		return errMalformed()
	}
	slot, owner := s.serves(s.origin, id), uint32(0)
	if slot != 0 {
		owner = s.sessions.recs.At(slot).user
	}
	_, err := s.judge(c.Caller, owner)
	switch {
	case isForbidden(err) && c.Caller.OrOwner, err == nil && owner == 0:
		// For others than its user the session does not exist.
		return session.ErrNoSuchSession()
	case err != nil:
		return err
	default:
		s.removeSession(slot, CauseRevoked)
		setCount(r, 1)
	}
	return nil
}

// revokeByKey never tells whether the key was good: what was asked for is true either way.
func (s *state) revokeByKey(c *fsmpb.RevokeSession, r *fsmpb.Result) *session.Error {
	key, ok := keyHash(c.KeyHash)
	if !ok || !validAddress(c.Address) {
		return errMalformed()
	}
	if c.Caller != nil {
		if _, err := s.judge(c.Caller, 0); err != nil {
			return err
		}
	}
	slot, _ := s.presentAnywhere(key, c.Address, false) // it was to end in any case
	if slot == 0 {
		setCount(r, 0)
		return nil
	}
	if c.Caller == nil {
		s.actsBySession(slot, c.Address)
	}
	s.removeSession(slot, CauseLogout)
	setCount(r, 1)
	return nil
}

func (s *state) revokeSessions(c *fsmpb.RevokeSessions, r *fsmpb.Result) *session.Error {
	if len(c.Ids) > MaxRevokeIDs {
		return errLimit("ids")
	}
	for _, b := range c.Ids {
		if _, ok := sessionID(b); !ok {
			return errInvalid("ids")
		}
	}
	by, err := s.judge(c.Caller, 0)
	ownOnly := isForbidden(err) && c.Caller.OrOwner
	if ownOnly {
		by, err = s.judgeOwner(c.Caller)
	}
	if err != nil {
		return err
	}
	count := uint64(0)
	for _, b := range c.Ids {
		id, _ := sessionID(b)
		slot := s.serves(s.origin, id)
		if slot == 0 || ownOnly && s.sessions.recs.At(slot).user != by.user {
			continue
		}
		before := s.sessions.n
		s.removeSession(slot, CauseRevoked)
		count += uint64(before - s.sessions.n) // its programs' sessions among them
	}
	setCount(r, count)
	return nil
}

// judgeOwner judges an authority that acts on what belongs to its own user only.
func (s *state) judgeOwner(a *fsmpb.Caller) (caller, *session.Error) {
	return s.judge(&fsmpb.Caller{KeyHash: a.KeyHash, Verified: a.Verified, Address: a.Address}, 0)
}

func (s *state) revokeUserSessions(c *fsmpb.RevokeUserSessions, r *fsmpb.Result) *session.Error {
	if !validUserName(c.User) || !validExcept(c.ExceptId) {
		return errMalformed()
	}
	user := s.findUser(c.User)
	if _, err := s.judge(c.Caller, user); err != nil {
		return err
	}
	if user == 0 {
		setCount(r, 0)
		return nil
	}
	exempt := s.exempt(user, c.ExceptId)
	killed := s.markRevoked(user, c.Permanent, exempt)
	setCount(r, killed)
	if s.events != nil {
		e := Event{Kind: EventUserSessionsRevoked, User: c.User, Count: killed, Permanent: c.Permanent}
		if exempt != 0 {
			e.Session, _ = sessionID(c.ExceptId)
		}
		s.events.add(e)
	}
	return nil
}

func validExcept(b []byte) bool {
	_, ok := sessionID(b)
	return ok || len(b) == 0
}

// exempt returns the sequence number of a living session of the user, 0 when there is no such one.
func (s *state) exempt(user uint32, b []byte) uint64 {
	id, ok := sessionID(b)
	if !ok {
		return 0
	}
	slot := s.serves(s.origin, id)
	if slot == 0 || s.sessions.recs.At(slot).user != user {
		return 0
	}
	return s.sessions.recs.At(slot).seq
}
