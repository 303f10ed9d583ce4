package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// A user or a session is privileged if it has any role other than user. Only an admin, or the user, acts on it: other
// roles could otherwise lock out those who supervise them, stop services, or lift an admin's limit on guesses.

// isPrivilegedSession reports whether a session or its user's account is privileged.
func (s *state) isPrivilegedSession(slot sessionSlot) bool {
	r := s.sessions.at(slot)
	return !r.belongsToApplication() && isPrivileged(s.users.at(r.user).roles|s.retainedRoles(r))
}

// isPrivilegedUser reports whether a user's account or any active session is privileged. Users of directories and
// identity providers have roles only in their sessions. user may be 0.
func (s *state) isPrivilegedUser(user userSlot) bool {
	if user == 0 {
		return false
	}
	if isPrivileged(s.users.at(user).roles) {
		return true
	}
	if username.IsAnonymousOwner(string(s.users.name(user))) {
		return false // there can be any number of sessions, and none has a role
	}
	for slot := range s.activeNativeSessionsOf(user) {
		if s.isPrivilegedSession(slot) {
			return true
		}
	}
	return false
}

// checkMayActOnSession rejects a caller that is not entitled to a privileged session.
func (s *state) checkMayActOnSession(by caller, slot sessionSlot) *session.Error {
	if by.isAdmin() || by.user == s.sessions.at(slot).user || !s.isPrivilegedSession(slot) {
		return nil
	}
	return contract.ErrPrivilegedTarget()
}

// HasPrivilegedSession reports whether any of the sessions is privileged, and belongs to another user than except.
func (m *Machine) HasPrivilegedSession(ids []session.ID, except string) bool {
	return withReadLock(m, func(s *state) bool {
		by := caller{user: s.users.find(except)}
		return slices.ContainsFunc(ids, func(id session.ID) bool {
			slot := s.sessions.findByID(id)
			return slot != 0 && s.checkMayActOnSession(by, slot) != nil
		})
	})
}
