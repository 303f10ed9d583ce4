package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	roleUser = 1 << iota
	roleService
	roleAdmin
	roleReadOnly
	roleHelpDesk
	roleBackup
)

var (
	roleSets = newBitmaskCodec([]enumBitMapping[session.Role, fsmpb.Role]{
		{roleAdmin, session.RoleAdmin, fsmpb.Role_ROLE_ADMIN},
		{roleBackup, session.RoleBackup, fsmpb.Role_ROLE_BACKUP},
		{roleHelpDesk, session.RoleHelpDesk, fsmpb.Role_ROLE_HELPDESK},
		{roleReadOnly, session.RoleReadOnly, fsmpb.Role_ROLE_READONLY},
		{roleService, session.RoleService, fsmpb.Role_ROLE_SERVICE},
		{roleUser, session.RoleUser, fsmpb.Role_ROLE_USER},
	})
	methodSets = newBitmaskCodec([]enumBitMapping[session.Method, fsmpb.Method]{
		{methodDelegation, session.MethodDelegation, fsmpb.Method_METHOD_DELEGATION},
		{methodDirectory, session.MethodDirectory, fsmpb.Method_METHOD_DIRECTORY},
		{methodOIDC, session.MethodOIDC, fsmpb.Method_METHOD_OIDC},
		{methodPassword, session.MethodPassword, fsmpb.Method_METHOD_PASSWORD},
		{methodService, session.MethodService, fsmpb.Method_METHOD_SERVICE},
		{methodSiteKey, session.MethodSiteKey, fsmpb.Method_METHOD_SITE_KEY},
	})
)

// parseRoles converts roles to a bitmask.
func parseRoles(field string, roles []fsmpb.Role) (uint8, *session.Error) {
	bits, known := roleSets.toBitmask(roles)
	return bits, check.That(field, known, "has an unknown role")
}

// parseExternalRoles converts the roles from an external authenticator. Without any, the user has role user.
func parseExternalRoles(l *fsmpb.RoleList) (uint8, *session.Error) {
	roles, err := parseRoles("roles", l.GetRoles())
	return cmp.Or(roles, roleUser), err
}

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

// commonRoles returns the roles that both sets allow.
func commonRoles(a, b uint8) uint8 { return cmp.Or(impliedRoles(a)&impliedRoles(b)&(a|b), roleUser) }

// effectiveRoles returns a session's effective roles: those it was given that its user still has. A lost role takes
// effect immediately, a gained one at the next rotation. Users without an account have only the session's roles.
//
// An application key grants keyspace access and no other privilege: it is stored in web server configurations and must
// not be able to log users in.
func (s *state) effectiveRoles(r *sessionRec) uint8 {
	if s.users.applications[r.user] != nil {
		return roleUser
	}
	return s.retainedRoles(r)
}

// retainedRoles returns the roles that a session was given and its user still has.
func (s *state) retainedRoles(r *sessionRec) uint8 {
	if r.isDelegated() {
		return commonRoles(r.roles, s.retainedRoles(s.sessions.at(s.sessions.parentOf(r))))
	}
	u := s.users.at(r.user)
	if !u.hasAccount() || r.isFromProvider() {
		return r.roles
	}
	return commonRoles(r.roles, u.roles)
}

// rolesAfterRotation returns the roles that a rotation would give the session. A session authenticated only by trusted
// logins gains none, so a service cannot obtain an admin session by logging a user in before a promotion. Nor
// does a session without a second factor, if a login of its user would need one.
func (s *state) rolesAfterRotation(r *sessionRec) uint8 {
	u := s.users.at(r.user)
	if !u.hasAccount() || r.authMethods() == methodService || r.isDelegated() || r.isFromProvider() {
		return r.roles
	}
	if u.roles == r.roles {
		return r.roles
	}
	predatesEnrollment := u.secondFactors != 0 && !r.hasSecondFactor()
	if predatesEnrollment || s.lacksRequiredSecondFactor(r) {
		return commonRoles(r.roles, u.roles)
	}
	return u.roles
}

// rotationGainsRights reports whether a rotation would give the session additional rights.
func (s *state) rotationGainsRights(r *sessionRec) bool {
	return impliedRoles(s.rolesAfterRotation(r))&^impliedRoles(r.roles) != 0
}

// RolesWithScope returns the roles that grant all of needed, for a command's caller. The result must not be modified.
func RolesWithScope(needed contract.Scope) []fsmpb.Role {
	var bits uint8
	for bit := uint8(1); int(bit) < len(roleSets.domain); bit <<= 1 {
		if contract.ScopesOfRoles(roleSets.domain[bit]).Has(needed) {
			bits |= bit
		}
	}
	return roleSets.proto[bits]
}

// RolesToProto converts roles for a command. It omits unknown ones.
func RolesToProto(roles []session.Role) *fsmpb.RoleList {
	return &fsmpb.RoleList{Roles: slices.Clone(roleSets.encode(roles))}
}
