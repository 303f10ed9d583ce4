package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// replayLogin answers a repeated request with the session that the first one created, under the new key, and sets
// r.Repeated. It does nothing if the request is new or its session has ended.
func (s *state) replayLogin(c *fsmpb.CreateSession, l *loginRequest, r *fsmpb.Result) *session.Error {
	first, found := s.idempotency.Get(l.idempotency)
	if !found {
		return nil
	}
	slot := s.sessions.order.Find(first.Seq)
	isOfOtherUser := slot != 0 && s.sessions.at(slot).user != l.user
	if first.Body != l.idempotency.Body || isOfOtherUser {
		return contract.ErrIdempotencyKeyReused()
	}
	if slot == 0 || !s.isActive(slot) {
		return nil
	}
	if l.method&methodService != 0 && s.sessions.at(slot).methods&(methodPassword|methodDirectory) != 0 {
		return contract.ErrIdempotencyKeyReused() // the service must not gain the user's later reauthentication
	}
	if s.sessions.at(slot).hasSecondFactor() && !c.SecondFactor {
		return contract.ErrIdempotencyKeyReused() // the password alone must not gain a session that has a second factor
	}
	if !s.allowsAddress(slot, c.Address) {
		// Otherwise the new key would be invalid at the caller's address, the first key would be lost, and the session would
		// record a use from a wrong address.
		return errLoginRetryFromOtherAddress()
	}
	s.sessions.replaceKey(slot, l.key)
	s.sessions.setOwnerNode(slot, l.flags&sessionNodeLocal) // the new key must be valid at the node that issues it
	// rotated keys in their grace period would resolve to the key that was just replaced
	s.sessions.dropKeysInGracePeriod(slot)
	s.sessions.renewKeyExpiry(slot)
	if l.method == methodDirectory && !s.users.hasAccount(l.user) {
		s.sessions.mutable(slot).roles = l.roles // the user's groups may have changed
	}
	s.sessions.setClaims(slot, l.relations.claims)
	s.recordTouch(slot, false)
	s.setSessionResult(slot, "", r)
	r.Repeated = true
	return nil
}

// errLoginRetryFromOtherAddress rejects a retried login whose session is bound to another address.
func errLoginRetryFromOtherAddress() *session.Error {
	return &session.Error{
		Code:    session.CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "the session created with this Idempotency-Key is bound to another address; log in with a new one",
	}
}
