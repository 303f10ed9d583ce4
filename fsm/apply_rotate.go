package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// rotation is a RotateSession whose parts have been judged.
type rotation struct {
	successor session.KeyHash
	sealed    [session.SealedKeyBytes]byte
	device    bool  // the session's device asks for it
	outside   uint8 // roles that an authenticator outside gives; 0 = none was asked
	methods   uint8 // by which the user proved anew who it is; 0 = it did not
}

func (s *state) rotateSession(c *fsmpb.RotateSession, r *fsmpb.Result) *session.Error {
	var rot rotation
	if !rot.parse(c) {
		return errMalformed()
	}
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	slot := shown.slot
	if err := s.mayRotate(c, &rot, shown); err != nil {
		return err
	}
	if c.Caller == nil {
		s.actsBySession(slot, c.Address)
	}
	if shown.state == keyCurrent {
		s.rotate(slot, &rot)
		s.reportRotation(slot, &rot)
	}
	s.use(slot, false)
	s.sessionResult(slot, "", r)
	if shown.state == keyInGrace {
		r.Successors = s.successors(slot, shown.key)
	}
	return nil
}

// parse judges what does not depend on the state.
func (rot *rotation) parse(c *fsmpb.RotateSession) bool {
	var ok bool
	rot.successor, ok = keyHash(c.SuccessorHash)
	if !ok || len(c.SealedSuccessor) != copy(rot.sealed[:], c.SealedSuccessor) ||
		len(c.SealedSuccessor) != len(rot.sealed) {
		return false
	}
	switch a := c.Reauthentication; {
	case a == nil:
	case !a.External && a.Roles != nil:
		return false
	case !a.Trusted:
		rot.methods = methodVerified(a.External)
		if a.External {
			rot.outside, ok = outsideRoles(a.Roles)
			return ok
		}
	case c.Caller == nil || a.UserVersion != 0 || a.External:
		return false
	default:
		rot.methods = methodService
	}
	return true
}

// mayRotate judges what else can stand against a rotation of a living session.
func (s *state) mayRotate(c *fsmpb.RotateSession, rot *rotation, shown presentation) *session.Error {
	if rot.methods == 0 && s.sessions.recs.At(shown.slot).ofDevice() {
		return session.ErrDeviceProof()
	}
	if shown.state == keyInGrace {
		if rot.methods != 0 {
			return session.ErrKeyRotated() // it would end whoever holds the successor
		}
		return nil
	}
	if err := s.mayReauthenticate(c.Reauthentication, shown); err != nil {
		return err
	}
	if s.keyTaken(rot.successor) {
		return errChanged("successor_hash")
	}
	p := s.keyHistoryOf(shown.slot)
	full := len(p.retired) == session.MaxRetiredKeys && s.clock < p.retired[0].graceMS
	if full && s.graceAfter(shown.slot, rot) > 0 {
		return session.ErrRotatedTooOften() // the oldest key would be forgotten before its grace is over
	}
	return nil
}

// mayReauthenticate judges who speaks for the user, as a log-in does.
func (s *state) mayReauthenticate(a *fsmpb.Reauthentication, shown presentation) *session.Error {
	if a == nil {
		return nil
	}
	user := s.sessions.recs.At(shown.slot).user
	switch {
	case s.sessions.recs.At(shown.slot).ofProgram():
		return session.ErrProgramProves()
	case !a.Trusted:
		_, err := s.admitVerified(user, a.UserVersion, a.External)
		return err
	case !shown.by.mayActForOthers():
		return errRole()
	case s.users.recs.At(user).roles&(roleService|roleAdmin) != 0:
		return session.ErrVouchForPowerful()
	}
	return nil
}

// graceAfter is how many milliseconds the present key works on after a rotation. None when the session is worth more
// afterwards: whoever got hold of the key before must not share in that.
func (s *state) graceAfter(slot uint32, rot *rotation) int64 {
	rec := s.sessions.recs.At(slot)
	if rot.methods != 0 || s.gains(rec) {
		return 0
	}
	if rot.device { // the browser may not have got the next one, and keeps its cookie
		return max(0, s.keyEnd(slot)-s.clock)
	}
	return s.policies.byIndex[rec.policy].RotateGrace.Milliseconds()
}

// rotate gives a session its next key. Everything has been judged.
func (s *state) rotate(slot uint32, rot *rotation) {
	grace := s.graceAfter(slot, rot)
	p := s.keyHistoryOf(slot)
	p.capGraces(s.clock+grace, s.clock) // a key leads to its successor, so it must not outlast that one
	old := retiredKey{hash: s.sessions.recs.At(slot).key}
	if grace > 0 {
		old.graceMS, old.sealed = s.clock+grace, rot.sealed
	}
	if len(p.retired) == session.MaxRetiredKeys {
		s.sessions.byRetired.Remove(s.hasher.Random(p.retired[0].hash[:]), slot)
		p.retired = p.retired[1:]
	}
	p.retired = append(p.retired, old)
	if rot.methods != 0 {
		p.authMS = s.clock
	}
	s.rekey(slot, rot.successor)
	s.setKeyHistory(slot, &p)
	s.sessions.byRetired.Insert(s.hasher.Random(old.hash[:]), slot)
	rec := s.mutSession(slot)
	rec.methods |= rot.methods
	if rec.roles = s.rolesDue(rec); rot.outside != 0 && !s.hasAccount(rec.user) {
		rec.roles = rot.outside
	}
	s.renewKeyEnd(slot)
}

// successors lists the keys that followed one in its grace, up to the present one.
func (s *state) successors(slot uint32, key session.KeyHash) (out []*fsmpb.Successor) {
	p := s.keyHistoryOf(slot)
	for i := p.find(key); i < len(p.retired); i++ {
		next := s.sessions.recs.At(slot).key
		if i+1 < len(p.retired) {
			next = p.retired[i+1].hash
		}
		out = append(out, &fsmpb.Successor{Hash: next[:], Sealed: p.retired[i].sealed[:]})
	}
	return out
}
