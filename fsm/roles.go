package fsm

import "github.com/hydrastore/hydrastore/fsm/fsmpb"

// The ways in which a session's user proved who it is, as bits.
const (
	methodPassword = 1 << iota
	methodService
	methodDirectory
	methodDelegation // it has not: the session is a program's. No other method goes with it
)

// covered returns the roles whose rights some roles include: a service may do what a user may, an admin everything.
func covered(roles uint8) uint8 {
	switch {
	case roles&roleAdmin != 0:
		return roleUser | roleService | roleAdmin
	case roles&roleService != 0:
		return roleUser | roleService
	}
	return roleUser
}

// rolesOf gives the roles in force for a session: what it was given and what its user still has. So a loss counts at
// once, and a gain from the session's rotation. Users without account have no roles of their own.
//
// The key of an application opens its space and does nothing else that takes a role: it stands in the settings of web
// servers, and must not log anybody in.
func (s *state) rolesOf(r *sessionRec) uint8 {
	if s.users.applications[r.user] != nil {
		return roleUser
	}
	return s.rolesKept(r)
}

// rolesKept gives the roles that a session was given, as far as its user still has them.
func (s *state) rolesKept(r *sessionRec) uint8 {
	if r.ofProgram() {
		return common(r.roles, s.rolesKept(s.sessions.recs.At(s.parentOf(r))))
	}
	u := s.users.recs.At(r.user)
	if !u.stored() {
		return r.roles
	}
	return common(r.roles, u.roles)
}

// common gives what both of two sets of roles allow.
func common(a, b uint8) uint8 { return covered(a) & covered(b) & (a | b) }

// opens returns the application whose space the key of a session opens; nil = none.
func (s *state) opens(r *sessionRec) *application {
	if of := s.users.applications[r.user]; of != nil && s.rolesKept(r)&roleService != 0 {
		return of
	}
	return nil
}

// rolesDue gives the roles that a rotation would leave the session with. One for which only services have ever vouched
// gains nothing by it: a service cannot come to an admin's session by vouching early.
func (s *state) rolesDue(r *sessionRec) uint8 {
	u := s.users.recs.At(r.user)
	if !u.stored() || r.methods == methodService || r.ofProgram() {
		return r.roles
	}
	return u.roles
}

// gains tells whether a rotation would give the session rights that it does not have.
func (s *state) gains(r *sessionRec) bool {
	return covered(s.rolesDue(r))&^covered(r.roles) != 0
}

// outsideRoles reads what an authenticator outside gives to a session; false when it names a role that there is not.
func outsideRoles(l *fsmpb.RoleList) (uint8, bool) {
	roles, known := roleSets.bits(l.GetRoles())
	if roles == 0 {
		roles = roleUser
	}
	return roles, known
}

func methodVerified(outside bool) uint8 {
	if outside {
		return methodDirectory
	}
	return methodPassword
}
