package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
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

// touchCaller records a successful command as a use of the caller's session, if that is still active.
func (s *state) touchCaller() {
	if s.callerSession.seq != 0 && s.sessions.at(s.callerSession.slot).seq == s.callerSession.seq &&
		s.isActive(s.callerSession.slot) {
		s.touchIfStale(s.callerSession.slot)
	}
}

// sessionAsCaller returns the caller that presents a session's key. The roles of a site's session only inform the site.
func (s *state) sessionAsCaller(r *sessionRec) caller {
	if _, isSite := s.sessions.relationsOf(r).audience.Site(); isSite {
		return caller{user: r.user, roles: roleUser}
	}
	return caller{user: r.user, roles: s.effectiveRoles(r)}
}

// policiesOf returns the indexes of the policies that a user's account lists. user may be 0.
func (us *userTable) policiesOf(user userSlot) []byte {
	if user == 0 {
		return nil
	}
	return us.arena.Get(us.at(user).policies)
}

// listAllows reports whether an account with this list of policies may use a policy: one of the list or, if that
// is empty, one that is open to all.
func (ps *policyTable) listAllows(list []byte, policy uint8) bool {
	if len(list) == 0 {
		return contract.IsPolicyOpenToAll(ps.byIndex[policy].Name)
	}
	return slices.Contains(list, policy)
}

// MayUsePolicy reports whether a user's account allows a policy, or, without an account, whether it is open to all.
func (m *Machine) MayUsePolicy(user, policy string) bool {
	return withReadLock(m, func(s *state) bool {
		index, p := s.policies.find(policy)
		return p != nil && s.policies.listAllows(s.users.policiesOf(s.users.find(user)), index)
	})
}

// mayActUnderPolicy reports whether a caller that acts for users may do so under a policy.
func (s *state) mayActUnderPolicy(by caller, policy uint8) bool {
	if by.isAdmin() {
		return true
	}
	list := s.users.policiesOf(by.user)
	if len(list) == 0 {
		return s.policies.at(policy).Name == session.DefaultPolicyName
	}
	return slices.Contains(list, policy)
}

// MayActUnderPolicy reports whether the service or admin with this key may act for the sessions of a policy: an admin
// under all, a service under those that its account lists, or under the default policy if it lists none.
func (m *Machine) MayActUnderPolicy(key session.KeyHash, policy string) bool {
	return withReadLock(m, func(s *state) bool {
		slot, _ := s.findValidKey(key, m.self())
		index, p := s.policies.find(policy)
		return slot != 0 && p != nil && s.mayActUnderPolicy(s.sessionAsCaller(s.sessions.at(slot)), index)
	})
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

// parseRoles converts roles to a bitmask.
func parseRoles(field string, roles []fsmpb.Role) (uint8, *session.Error) {
	bits, known := roleSets.toBitmask(roles)
	return bits, check.That(field, known, "has an unknown role")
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

// The authentication methods of a session, as bits.
const (
	methodPassword = 1 << iota
	methodService
	methodDirectory
	methodDelegation // a delegated session; excludes all other methods
	methodOIDC       // a login through an identity provider; excludes all other methods

	// confinedToPolicy is no method, but is stored with them: see SessionRecord.Confined.
	confinedToPolicy = 1 << 7
)

// authMethods returns the session's methods without confinedToPolicy.
func (r *sessionRec) authMethods() uint8 { return r.methods &^ confinedToPolicy }

// impliedRoles returns the roles whose rights are included in roles, as contract.ScopesOfRoles defines them.
func impliedRoles(roles uint8) uint8 {
	switch {
	case roles&roleAdmin != 0:
		return roleUser | roleService | roleAdmin | roleReadOnly | roleHelpDesk | roleBackup
	case roles&roleHelpDesk != 0:
		return roles | roleUser | roleReadOnly
	}
	return roles | roleUser
}

// isPrivileged reports whether roles allow more than role user does.
func isPrivileged(roles uint8) bool { return roles&^roleUser != 0 }

// effectiveRoles returns a session's effective roles: those it was given that its user still has. A lost role takes
// effect immediately, a gained one at the next rotation. Users without an account have only the session's roles.
//
// An application key grants keyspace access and no other privilege: it is stored in web server configurations and must
// not be able to log users in.
func (s *state) effectiveRoles(r *sessionRec) uint8 {
	if s.users.applications[r.user] != nil {
		return roleUser
	}
	return s.sessionRolesStillHeldByUser(r)
}

// sessionRolesStillHeldByUser returns the roles that a session was given and its user still has.
func (s *state) sessionRolesStillHeldByUser(r *sessionRec) uint8 {
	if r.isDelegated() {
		return commonRoles(r.roles, s.sessionRolesStillHeldByUser(s.sessions.at(s.sessions.parentOf(r))))
	}
	u := s.users.at(r.user)
	if !u.hasAccount() || r.isFromProvider() {
		return r.roles
	}
	return commonRoles(r.roles, u.roles)
}

// commonRoles returns the roles that both sets allow.
func commonRoles(a, b uint8) uint8 { return cmp.Or(impliedRoles(a)&impliedRoles(b)&(a|b), roleUser) }

// applicationOfKey returns the application whose keyspace the session's key may access, or nil.
func (s *state) applicationOfKey(r *sessionRec) *appdb.Application {
	if app := s.users.applications[r.user]; app != nil && s.sessionRolesStillHeldByUser(r)&roleService != 0 {
		return app
	}
	return nil
}

// rolesAfterRotation returns the roles that a rotation would give the session. A session authenticated only by trusted
// logins gains none, so a service cannot obtain an admin session by logging a user in before a promotion.
func (us *userTable) rolesAfterRotation(r *sessionRec) uint8 {
	u := us.at(r.user)
	if !u.hasAccount() || r.authMethods() == methodService || r.isDelegated() || r.isFromProvider() {
		return r.roles
	}
	return u.roles
}

// rotationGainsRights reports whether a rotation would give the session additional rights.
func (us *userTable) rotationGainsRights(r *sessionRec) bool {
	return impliedRoles(us.rolesAfterRotation(r))&^impliedRoles(r.roles) != 0
}

// parseExternalRoles converts the roles from an external authenticator. Without any, the user has role user.
func parseExternalRoles(l *fsmpb.RoleList) (uint8, *session.Error) {
	roles, err := parseRoles("roles", l.GetRoles())
	return cmp.Or(roles, roleUser), err
}

func passwordAuthMethod(external bool) uint8 {
	if external {
		return methodDirectory
	}
	return methodPassword
}
