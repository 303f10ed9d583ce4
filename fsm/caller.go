package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/session"
)

// caller is the authenticated issuer of a command.
type caller struct {
	system bool
	user   userSlot // slot; 0 with system
	roles  uint8
}

// callerSessionRef is the caller's session in the current command; seq 0 = none.
type callerSessionRef struct {
	slot sessionSlot
	seq  uint64
}

// sessionAsCaller returns the caller that presents a session's key. The roles of a site's session only inform the site.
func (s *state) sessionAsCaller(r *sessionRec) caller {
	if _, isSite := s.sessions.relationsOf(r).audience.Site(); isSite {
		return caller{user: r.user, roles: roleUser}
	}
	return caller{user: r.user, roles: s.effectiveRoles(r)}
}

// mayActForOthers reports whether the caller may perform trusted logins and write service-only attributes.
func (c caller) mayActForOthers() bool { return c.system || c.roles&(roleService|roleAdmin) != 0 }

// authorize authenticates and authorizes a command's caller at the log entry's time. owner is the slot of the user that
// the command acts on, or 0. If the caller is that user and a.OrOwner is set, no role is required.
func (s *state) authorize(a *fsmpb.Caller, ownerSlot userSlot) (caller, *session.Error) {
	if a == nil {
		return caller{}, session.ErrUnauthenticated()
	}
	anyOf, err := parseCaller(a)
	if err != nil {
		return caller{}, check.Within("caller", err)
	}
	if a.System {
		s.events.setSystemActor()
		return caller{system: true}, nil
	}
	if a.Verified != nil {
		return s.authorizePasswordCaller(a, anyOf, ownerSlot)
	}
	slot, _ := s.resolveSessionKey(session.KeyHash(a.KeyHash), a.Address, a.Validated)
	if slot == 0 {
		return caller{}, session.ErrUnauthenticated()
	}
	rec := s.sessions.at(slot)
	c := s.sessionAsCaller(rec)
	if !c.isAuthorized(a, anyOf, ownerSlot) {
		return caller{}, errMissingRole()
	}
	s.callerSession = callerSessionRef{slot: slot, seq: rec.seq}
	s.setSessionActor(slot, a.Address)
	return c, nil
}

// parseCaller checks that a has exactly one kind of credentials. It returns the roles of which the caller needs one.
func parseCaller(a *fsmpb.Caller) (anyOf uint8, err *session.Error) {
	anyOf, err = parseRoles("any_of", a.AnyOf)
	if err = cmp.Or(err, check.Address("address", a.Address)); err != nil {
		return 0, err
	}
	switch {
	case a.System:
		return anyOf, check.That("system", len(a.KeyHash) == 0 && a.Verified == nil, "excludes key_hash and verified")
	case a.Verified != nil:
		return anyOf, cmp.Or(
			check.That("verified", len(a.KeyHash) == 0, "excludes key_hash"),
			check.UserName("verified.user", a.Verified.User),
		)
	}
	return anyOf, check.KeyHash("key_hash", a.KeyHash)
}

// isAuthorized reports whether the caller has one of the required roles, or needs none.
func (c caller) isAuthorized(a *fsmpb.Caller, anyOfRoles uint8, owner userSlot) bool {
	if c.roles&anyOfRoles != 0 {
		return true
	}
	if a.OrOwner {
		return owner != 0 && owner == c.user
	}
	return anyOfRoles == 0
}

// authorizePasswordCaller authorizes a caller whose password was verified. A user without a record has no sessions to
// act on, and is rejected.
func (s *state) authorizePasswordCaller(a *fsmpb.Caller, anyOfRoles uint8, owner userSlot) (caller, *session.Error) {
	v := a.Verified
	slot := s.users.find(v.User)
	c, err := s.authorizePasswordLogin(slot, v.UserVersion, v.External)
	switch {
	case err != nil || slot == 0:
		return caller{}, session.ErrUnauthenticated()
	case !c.isAuthorized(a, anyOfRoles, owner):
		return caller{}, errMissingRole()
	}
	s.events.setUserActor(v.User, a.Address)
	return c, nil
}

func (s *state) requireAdmin(a *fsmpb.Caller) *session.Error {
	by, err := s.authorize(a, 0)
	if err == nil && !by.isAdmin() {
		return errMissingRole()
	}
	return err
}

func (c caller) isAdmin() bool { return c.system || c.roles&roleAdmin != 0 }

func errMissingRole() *session.Error {
	return session.Errorf(session.CodeForbidden, "permission denied: the caller's session lacks the required role")
}

func isForbidden(e *session.Error) bool { return e != nil && e.Code == session.CodeForbidden }
