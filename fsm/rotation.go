package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/session"
)

// rotationRequest is a validated RotateSession.
type rotationRequest struct {
	successor     session.KeyHash
	sealed        [keyseal.SuccessorBytes]byte
	device        bool          // requested by the session's device
	externalRoles uint8         // from an external authenticator; 0 = none was used
	methods       uint8         // of the reauthentication; 0 = plain rotation
	secondFactor  bool          // of the reauthentication
	claims        sessionClaims // from an external authenticator
}

func (s *state) rotateSession(c *fsmpb.RotateSession, r *fsmpb.Result) *session.Error {
	var rot rotationRequest
	if err := rot.parse(c); err != nil {
		return err
	}
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	slot := presented.slot
	if err := s.checkRotation(c, &rot, presented); err != nil {
		return err
	}
	if c.Caller == nil {
		s.setSessionActor(slot, c.Address)
	}
	if presented.state == keyCurrent {
		s.rotateKey(slot, &rot)
		s.emitRotationEvent(slot, &rot)
	}
	s.recordTouch(slot, false)
	s.setSessionResult(slot, "", r)
	if presented.state == keyInGrace {
		r.Successors = s.sessions.successorsOfRotatedKey(slot, presented.key)
	}
	return nil
}

// parse performs the validation that does not depend on the state.
func (rot *rotationRequest) parse(c *fsmpb.RotateSession) *session.Error {
	err := cmp.Or(
		check.KeyHash("successor_hash", c.SuccessorHash),
		check.Len("sealed_successor", c.SealedSuccessor, len(rot.sealed)),
	)
	if err != nil {
		return err
	}
	rot.successor = session.KeyHash(c.SuccessorHash)
	copy(rot.sealed[:], c.SealedSuccessor)
	if c.Reauthentication == nil {
		return nil
	}
	return check.Within("reauthentication", rot.parseReauthentication(c.Reauthentication, c.Caller != nil))
}

func (rot *rotationRequest) parseReauthentication(a *fsmpb.Reauthentication, hasCaller bool) *session.Error {
	if !a.External && (a.Roles != nil || a.Claims != nil) {
		return session.Invalid("external", "is required with roles or claims")
	}
	if a.Trusted {
		rot.methods = methodService
		return cmp.Or(
			check.That("trusted", hasCaller, "requires a caller"),
			check.That("trusted", !a.SecondFactor, "excludes second_factor"),
			check.That("trusted", a.UserVersion == 0 && !a.External, "excludes user_version and external"),
		)
	}
	rot.methods, rot.secondFactor = passwordAuthMethod(a.External), a.SecondFactor
	if !a.External {
		return nil
	}
	var rolesErr, claimsErr *session.Error
	rot.externalRoles, rolesErr = parseExternalRoles(a.Roles)
	rot.claims, claimsErr = parseClaims(a.Claims)
	return cmp.Or(rolesErr, claimsErr)
}

// checkRotation performs the remaining checks for rotating an active session.
func (s *state) checkRotation(c *fsmpb.RotateSession, rot *rotationRequest, presented presentedKey) *session.Error {
	if rot.methods == 0 && s.sessions.at(presented.slot).requiresDeviceBinding() {
		return errDeviceProofRequired()
	}
	if presented.state == keyInGrace {
		if rot.methods != 0 {
			// reauthenticating with an old key would lock out the client that holds the current one
			return contract.ErrKeyRotated()
		}
		return nil
	}
	if err := s.checkReauthentication(c.Reauthentication, presented); err != nil {
		return err
	}
	if s.sessions.isKeyTaken(rot.successor) {
		return reject.ConcurrentChange("successor_hash")
	}
	p := s.sessions.keyHistoryOf(presented.slot)
	full := len(p.retired) == contract.MaxRetiredKeys && s.ClockMS < p.retired[0].graceMS
	if full && s.rotationGraceMS(presented.slot, rot) > 0 {
		return contract.ErrRotatedTooOften() // the oldest key would be dropped within its grace period
	}
	rec := s.sessions.at(presented.slot)
	if s.effectiveRoles(rec)&roleAdmin != 0 { // an admin may have to reauthenticate in order to free memory
		return nil
	}
	return s.checkSessionGrowth(rec, retiredKeyBytes) // a full history grows, too, if the dropped key has no successor
}

// checkReauthentication authorizes a reauthentication by the same rules as a login.
func (s *state) checkReauthentication(a *fsmpb.Reauthentication, presented presentedKey) *session.Error {
	if a == nil {
		return nil
	}
	user := s.sessions.at(presented.slot).user
	switch {
	case s.sessions.at(presented.slot).isDelegated():
		return errCannotReauthenticateDelegatedSession()
	case s.sessions.at(presented.slot).isFromProvider():
		return errCannotReauthenticateProviderSession()
	case s.sessions.at(presented.slot).isSiteKey():
		return contract.ErrOutsideAudience()
	case !a.Trusted:
		_, err := s.authorizePasswordLogin(user, a.UserVersion, a.External)
		return err
	case !presented.by.mayActForOthers():
		return errMissingRole()
	case isPrivileged(s.users.at(user).roles | s.effectiveRoles(s.sessions.at(presented.slot))):
		return errTrustedLoginOfPrivilegedUser()
	}
	return s.checkSecondFactorExemption(user, s.sessions.at(presented.slot).policy)
}

// rotationGraceMS returns how many milliseconds the current key stays valid after a rotation. It is 0 if the rotation
// raises the session's privileges, which an earlier thief of the key must not gain.
func (s *state) rotationGraceMS(slot sessionSlot, rot *rotationRequest) int64 {
	rec := s.sessions.at(slot)
	if rot.methods != 0 || s.rotationGainsRights(rec) {
		return 0
	}
	if rot.device { // the browser may miss the new key and keep its cookie
		return max(0, s.sessions.keyExpiry(slot)-s.ClockMS)
	}
	return s.policies.at(rec.policy).RotateGrace.Milliseconds()
}

// rotateKey replaces a session's key. The rotation has been validated.
func (s *state) rotateKey(slot sessionSlot, rot *rotationRequest) {
	grace := s.rotationGraceMS(slot, rot)
	p := s.sessions.keyHistoryOf(slot)
	// an old key can decrypt the key that replaced it, so it must not stay valid longer than that key
	p.capGracePeriods(s.ClockMS+grace, s.ClockMS)
	old := retiredKey{hash: s.sessions.at(slot).key}
	if grace > 0 {
		old.graceMS, old.sealed = s.ClockMS+grace, rot.sealed
	}
	if len(p.retired) == contract.MaxRetiredKeys {
		s.sessions.byRetired.Remove(s.Hasher.HashRandomBytes(p.retired[0].hash[:]), slot)
		p.retired = p.retired[1:]
	}
	p.retired = append(p.retired, old)
	if rot.methods != 0 {
		p.authMS = s.ClockMS
	}
	s.sessions.replaceKey(slot, rot.successor)
	s.sessions.setKeyHistory(slot, &p)
	s.sessions.byRetired.Insert(s.Hasher.HashRandomBytes(old.hash[:]), slot)
	rec := s.sessions.mutable(slot)
	rec.methods |= rot.methods
	if rot.methods != 0 {
		setFlag(&rec.methods, withSecondFactor, rot.secondFactor)
	}
	rec.roles = s.rolesAfterRotation(rec)
	if rot.externalRoles != 0 && !s.users.hasAccount(rec.user) {
		rec.roles = rot.externalRoles
	}
	if rot.methods&(methodPassword|methodDirectory) != 0 {
		s.sessions.setClaims(slot, rot.claims)
	}
	if rot.methods&methodDirectory != 0 {
		s.confirmSiteKeys(s.sessions.at(slot).user, rot.claims)
	}
	s.sessions.renewKeyExpiry(slot)
}

// successorsOfRotatedKey returns the keys that followed a key in its grace period, up to the current one.
func (ss *sessionTable) successorsOfRotatedKey(slot sessionSlot, key session.KeyHash) (out []*fsmpb.Successor) {
	p := ss.keyHistoryOf(slot)
	for i := p.find(key); i < len(p.retired); i++ {
		next := ss.at(slot).key
		if i+1 < len(p.retired) {
			next = p.retired[i+1].hash
		}
		out = append(out, &fsmpb.Successor{Hash: next[:], Sealed: p.retired[i].sealed[:]})
	}
	return out
}

// emitRotationEvent emits the event for a rotation or reauthentication.
func (s *state) emitRotationEvent(slot sessionSlot, rot *rotationRequest) {
	if s.events == nil {
		return
	}
	kind, method := EventKeyRotated, ""
	switch {
	case rot.methods&methodPassword != 0:
		kind, method = EventReauthenticated, "password"
	case rot.methods&methodDirectory != 0:
		kind, method = EventReauthenticated, "directory"
	case rot.methods&methodService != 0:
		kind, method = EventReauthenticated, "trusted"
	}
	s.emitSessionEvent(slot, Event{Kind: kind, Method: method, SecondFactor: rot.secondFactor})
}

// errCannotReauthenticateProviderSession rejects a password for a session from an identity provider.
func errCannotReauthenticateProviderSession() *session.Error {
	return session.Errorf(session.CodeForbidden, "this session comes from an identity provider: log in there again")
}

// errCannotReauthenticateDelegatedSession rejects reauthenticating a delegated session.
func errCannotReauthenticateDelegatedSession() *session.Error {
	return session.Errorf(session.CodeForbidden,
		"a delegated session cannot be reauthenticated; use the user's own session")
}
