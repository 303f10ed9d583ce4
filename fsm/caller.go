package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// caller is who a judged authority turned out to be.
type caller struct {
	system bool
	user   uint32 // slot; 0 with system
	roles  uint8
}

// authorized is the session behind the authority of the present command; seq 0 = none.
type authorized struct {
	slot uint32
	seq  uint64
}

// useOfAuthority records that a command which succeeded was a use of the key behind it, if it has left that session
// alive.
func (s *state) useOfAuthority() {
	if s.by.seq != 0 && s.sessions.recs.At(s.by.slot).seq == s.by.seq && s.alive(s.by.slot) {
		s.useSparingly(s.by.slot)
	}
}

// mayActForOthers tells whether the caller may vouch for users, choose any policy, and write attributes that bearers
// may not.
func (c caller) mayActForOthers() bool { return c.system || c.roles&(roleService|roleAdmin) != 0 }

// judge judges a command's authority at the entry's clock. owner is the slot of the user that the command acts on, 0
// when there is none: with or_owner that user needs no role.
func (s *state) judge(a *fsmpb.Caller, owner uint32) (caller, *session.Error) {
	if a == nil {
		return caller{}, session.ErrUnauthenticated()
	}
	anyOf, known := roleSets.bits(a.AnyOf)
	if !known || !validAddress(a.Address) || kinds(a) != 1 {
		return caller{}, errMalformed()
	}
	if a.System {
		s.events.system()
		return caller{system: true}, nil
	}
	if a.Verified != nil {
		return s.judgeVerified(a, anyOf, owner)
	}
	key, ok := keyHash(a.KeyHash)
	if !ok {
		return caller{}, errMalformed()
	}
	slot, _ := s.present(key, a.Address, a.Validated)
	if slot == 0 {
		return caller{}, session.ErrUnauthenticated()
	}
	rec := s.sessions.recs.At(slot)
	c := caller{user: rec.user, roles: s.rolesOf(rec)}
	if c.mayAct(a, anyOf, owner) {
		s.by = authorized{slot: slot, seq: rec.seq}
		s.actsBySession(slot, a.Address)
		return c, nil
	}
	return caller{}, errRole()
}

// mayAct tells whether the caller has one of the roles that an authority asks for, or needs none.
func (c caller) mayAct(a *fsmpb.Caller, anyOf uint8, owner uint32) bool {
	return c.roles&anyOf != 0 || a.OrOwner && owner == c.user && owner != 0 || anyOf == 0 && !a.OrOwner
}

// kinds counts the ways in which an authority says whose it is: there is one.
func kinds(a *fsmpb.Caller) (n int) {
	for _, given := range []bool{a.System, len(a.KeyHash) > 0, a.Verified != nil} {
		if given {
			n++
		}
	}
	return n
}

// judgeVerified judges somebody whose password was verified. Who has no record has no session either, and nothing to
// act on.
func (s *state) judgeVerified(a *fsmpb.Caller, anyOf uint8, owner uint32) (caller, *session.Error) {
	v := a.Verified
	if !validUserName(v.User) {
		return caller{}, errMalformed()
	}
	slot := s.findUser(v.User)
	c, err := s.admitVerified(slot, v.UserVersion, v.External)
	switch {
	case err != nil || slot == 0:
		return caller{}, session.ErrUnauthenticated()
	case !c.mayAct(a, anyOf, owner):
		return caller{}, errRole()
	}
	s.actsByPassword(v.User, a.Address)
	return c, nil
}

// keyHash converts; false when the length is wrong.
func keyHash(b []byte) (h session.KeyHash, ok bool) {
	return h, len(b) == copy(h[:], b) && len(b) == len(h)
}

func sessionID(b []byte) (id session.ID, ok bool) {
	return id, len(b) == copy(id[:], b) && len(b) == len(id)
}

func validAddress(b []byte) bool { return len(b) == 0 || len(b) == 16 }

func validUserName(name string) bool { return name != "" && len(name) <= session.MaxUserNameBytes }

func (s *state) requireAdmin(a *fsmpb.Caller) *session.Error {
	by, err := s.judge(a, 0)
	if err == nil && !by.isAdmin() {
		return errRole()
	}
	return err
}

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
