package fsm

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// MaxPasswordHashBytes bounds an encoded password hash.
const MaxPasswordHashBytes = 512

func setVersion(r *fsmpb.Result, v uint64) { r.Payload = &fsmpb.Result_Version{Version: v} }

// userChange is a PutUser whose parts have been judged; nil fields stay.
type userChange struct {
	password *string
	roles    *uint8
	policies *[]byte
	disabled *bool
	md5      *bool
	verifier []byte // with another password or name
	name     string // "" stays

	endPermanent bool // by another password
}

func (s *state) putUser(c *fsmpb.PutUser, r *fsmpb.Result) *session.Error {
	change, err := s.parseUser(c)
	if err != nil {
		return err
	}
	slot := s.findUser(c.Name)
	by, err := s.judge(c.Caller, slot)
	if err == nil && !by.mayChange(slot, c) {
		err = errRole()
	}
	if err != nil {
		return err
	}
	stored := slot != 0 && s.users.recs.At(slot).stored()
	switch {
	case c.Mode == fsmpb.PutUser_MODE_UPDATE && !stored &&
		!(by.isAdmin() && (s.hasLivingSession(slot) || s.knowsPeople(c.Name))):
		return session.ErrNoSuchUser()
	case c.Mode == fsmpb.PutUser_MODE_CREATE && stored,
		c.Mode == fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN && (stored || s.users.admins > 0):
		return errExists("user")
	case c.ExpectedVersion != nil && (!stored || *c.ExpectedVersion != s.users.recs.At(slot).version):
		return session.ErrVersion("user")
	case session.IsPerson(c.Name) && !onlySwitches(c) || session.IsPerson(change.name):
		return errPersonName()
	case change.name != "" && s.users.applications[slot] != nil:
		return session.ErrOfApplication()
	case change.name != "" && s.findUser(change.name) != 0:
		return s.errName(change.name)
	case !s.mayKeepVerifier(slot, &change):
		return errSealKeyGone(verifierField)
	case stored && s.isLastAdmin(slot) && change.endsAdmin():
		return session.ErrLastAdmin()
	}
	if slot == 0 {
		slot = s.addUser(c.Name)
	}
	before := s.account(slot)
	s.changeUser(slot, change, c.ExceptId)
	if c.ResetAttempts != nil {
		s.forgetAttempts(byUserHash(*c.ResetAttempts))
	}
	version := s.users.recs.At(slot).version
	setVersion(r, version)
	s.reportUser(before, s.account(slot), version)
	return nil
}

// errName says why a user cannot have a name that is taken: by an account, by somebody who has a session, or by the
// sessions of a deleted user, which are being removed.
func (s *state) errName(name string) *session.Error {
	if slot := s.findUser(name); s.users.recs.At(slot).stored() || s.hasLivingSession(slot) {
		return session.ErrNameTaken()
	}
	return session.ErrNameLeaving()
}

// hasLivingSession reports whether a user has a session that lives; slot 0 is nobody.
func (s *state) hasLivingSession(slot uint32) bool {
	if slot == 0 {
		return false
	}
	for _, head := range s.users.links.At(slot).heads {
		for at := head; at != 0; {
			if s.alive(at) {
				return true
			}
			if at = s.sessions.next(at, ofUser); at == head {
				break
			}
		}
	}
	return false
}

func (u *userChange) endsAdmin() bool {
	return u.disabled != nil && *u.disabled || u.roles != nil && *u.roles&roleAdmin == 0
}

func (c caller) isAdmin() bool { return c.system || c.roles&roleAdmin != 0 }

// mayChange tells whether the caller may make the change to the user of this slot: admins any, users their own
// password.
func (c caller) mayChange(slot uint32, put *fsmpb.PutUser) bool {
	if c.isAdmin() {
		return true
	}
	return c.user == slot && put.Mode == fsmpb.PutUser_MODE_UPDATE && put.GetPasswordHash() != "" && put.NewName == "" &&
		put.Roles == nil && put.Policies == nil && put.Disabled == nil && put.Md5Login == nil
}

// upgradePassword replaces a hash by another one of the same password.
func (s *state) upgradePassword(c *fsmpb.UpgradePassword, r *fsmpb.Result) *session.Error {
	switch {
	case !validUserName(c.User) || c.PasswordHash == "" && len(c.Md5Verifier) == 0 || !possibleVerifier(c.Md5Verifier):
		return errMalformed()
	case len(c.PasswordHash) > MaxPasswordHashBytes:
		return errLimit("password_hash")
	}
	slot := s.findUser(c.User)
	if slot == 0 || !s.users.recs.At(slot).stored() || s.users.recs.At(slot).version != c.ExpectedVersion ||
		s.users.recs.At(slot).password == 0 {
		return session.ErrUserChanged()
	}
	if !s.validVerifier(c.Md5Verifier) {
		return errSealKeyGone(verifierField)
	}
	u := s.mutUser(slot)
	if c.PasswordHash != "" {
		s.arena.Drop(u.password, s.shared)
		u.password = s.arena.Put([]byte(c.PasswordHash))
	}
	if len(c.Md5Verifier) > 0 && u.md5() {
		s.setVerifier(u, c.Md5Verifier)
	}
	setVersion(r, u.version)
	return nil
}

// parseUser judges the parts of a PutUser. The list of policies depends on the state, nothing else.
func (s *state) parseUser(c *fsmpb.PutUser) (u userChange, err *session.Error) {
	roles, known := roleSets.bits(c.Roles.GetRoles())
	switch {
	case !validUserName(c.Name) || !validExcept(c.ExceptId) || !known || c.GetResetAttempts() >= attemptByUser,
		!possibleVerifier(c.Md5Verifier) || len(c.Md5Verifier) > 0 && c.GetPasswordHash() == "" && c.NewName == "",
		c.NewName != "" && (!validUserName(c.NewName) || c.NewName == c.Name || c.Mode != fsmpb.PutUser_MODE_UPDATE):
		return u, errMalformed()
	case c.Mode < fsmpb.PutUser_MODE_CREATE || c.Mode > fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN:
		return u, errInvalid("mode")
	case len(c.GetPasswordHash()) > MaxPasswordHashBytes:
		return u, errLimit("password_hash")
	case len(c.Policies.GetNames()) > session.MaxPoliciesPerUser:
		return u, errLimit("policies")
	}
	u.password, u.disabled, u.endPermanent = c.PasswordHash, c.Disabled, c.RevokePermanent
	u.md5, u.verifier, u.name = c.Md5Login, c.Md5Verifier, c.NewName
	if roles == 0 && c.Roles != nil {
		roles = roleUser
	}
	if c.Mode == fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN {
		roles |= roleAdmin
	}
	if roles != 0 {
		u.roles = &roles
	}
	if c.Policies == nil {
		return u, nil
	}
	indexes, err := s.policyIndexes(c.Policies.Names)
	u.policies = &indexes
	return u, err
}

func (s *state) policyIndexes(names []string) ([]byte, *session.Error) {
	indexes := make([]byte, 0, len(names))
	for _, name := range names {
		index, p := s.policies.find(name)
		if p == nil {
			return nil, session.Invalid("policies", "there is no policy %q", name)
		}
		if slices.Contains(indexes, index) {
			return nil, session.Invalid("policies", "names %q twice", name)
		}
		indexes = append(indexes, index)
	}
	return indexes, nil
}

// changeUser makes a record an account, or changes one. It ends the user's sessions when they were won with what is no
// longer true; a permanent one is no proof of a password, and survives another one unless that is asked for.
func (s *state) changeUser(slot uint32, c userChange, exceptID []byte) {
	s.countUser(slot, -1)
	u := s.mutUser(slot)
	if !u.stored() {
		u.createdMS = s.clock
		s.adopt(slot)
	}
	killAll, killOthers := false, false
	if c.roles != nil {
		u.roles = *c.roles // its sessions lose at once what it loses, and gain by rotation only: see rolesOf
	}
	if c.password != nil && *c.password != string(s.arena.Get(u.password)) {
		killOthers = true
		s.arena.Drop(u.password, s.shared)
		u.password = s.arena.Put([]byte(*c.password))
		s.setVerifier(u, nil)
	}
	if c.name != "" {
		s.rename(slot, u, c.name)
		s.setVerifier(u, nil) // it is sealed for the name
	}
	s.changeMD5(u, c)
	if c.policies != nil {
		s.arena.Drop(u.policies, s.shared)
		u.policies = s.arena.Put(*c.policies)
	}
	u.flags |= userStored
	if c.disabled != nil && *c.disabled {
		killAll = true
	}
	exempt := s.exemptUnless(killAll, slot, exceptID)
	if c.disabled != nil {
		u.flags &^= userDisabled
		if *c.disabled {
			u.flags |= userDisabled
		}
	}
	u.version = s.nextVersion()
	s.countUser(slot, 1)
	if killAll || killOthers {
		s.markRevoked(slot, false, exempt)
	}
	if killAll || killOthers && c.endPermanent {
		s.markRevoked(slot, true, exempt)
	}
}

// rename gives a user a name that nobody has, while the user is not counted.
func (s *state) rename(slot uint32, u *userRec, name string) {
	s.users.byName.Remove(s.hasher.Bytes(s.arena.Get(u.name)), slot)
	s.arena.Drop(u.name, s.shared)
	u.name = s.arena.Put([]byte(name))
	s.users.byName.Insert(s.hasher.Bytes([]byte(name)), slot)
}

func (s *state) exemptUnless(all bool, slot uint32, exceptID []byte) uint64 {
	if all {
		return 0
	}
	return s.exempt(slot, exceptID)
}

func (s *state) deleteUser(c *fsmpb.DeleteUser, r *fsmpb.Result) *session.Error {
	if !validUserName(c.Name) {
		return errMalformed()
	}
	if _, err := s.judge(c.Caller, 0); err != nil {
		return err
	}
	slot := s.findUser(c.Name)
	if slot == 0 || !s.users.recs.At(slot).stored() {
		return session.ErrNoSuchUser()
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.users.recs.At(slot).version {
		return session.ErrVersion("user")
	}
	if s.isLastAdmin(slot) {
		return session.ErrLastAdmin()
	}
	if s.users.applications[slot] != nil {
		return session.ErrOfApplication()
	}
	before := s.account(slot)
	version := s.nextVersion()
	s.unstore(slot)
	setVersion(r, version)
	s.reportUser(before, nil, version)
	return nil
}

// unstore turns an account into a shell whose sessions are dead, and which goes with the last of them.
func (s *state) unstore(slot uint32) {
	s.countUser(slot, -1)
	u := s.mutUser(slot)
	s.arena.Drop(u.password, s.shared)
	s.arena.Drop(u.policies, s.shared)
	s.setVerifier(u, nil)
	s.arena.Drop(u.preferences, s.shared)
	s.arena.Drop(u.application, s.shared)
	u.password, u.policies, u.preferences, u.application, u.roles, u.flags, u.version = 0, 0, 0, 0, roleUser, 0, 0
	s.countUser(slot, 1)
	s.markAllRevoked(slot)
	s.dropIfForgotten(slot)
}

// A user's preferences are a blob of the form that attributes have, within the same limits. They are no part of the
// user's version: a log-in under way does not fail because its user has chosen another colour.

func (s *state) patchPreferences(c *fsmpb.PatchPreferences, r *fsmpb.Result) *session.Error {
	changes, err := s.checkOpen(c.Changes)
	if err != nil {
		return about("preferences", err)
	}
	shown, err := s.presented(c, nil)
	if err != nil {
		return err
	}
	user := s.sessions.recs.At(shown.slot).user
	old := s.arena.Get(s.users.recs.At(user).preferences)
	blob, err := s.mergeWithinBudget(old, changes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		return about("preferences", err)
	}
	if !bytes.Equal(blob, old) {
		u := s.mutUser(user)
		s.arena.Drop(u.preferences, s.shared)
		u.preferences = s.arena.Put(blob)
	}
	s.use(shown.slot, true)
	s.answer(shown, r)
	return nil
}

// checkOpen is checkChanges where no sealed value may stand.
func (s *state) checkOpen(changes []*fsmpb.AttributeChange) ([]*fsmpb.AttributeChange, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !inTheOpen(c.Value) }) {
		return nil, errMalformed()
	}
	return s.checkChanges(changes)
}

// inTheOpen tells values that are not sealed.
func inTheOpen(value []byte) bool { return len(value) == 0 || value[0] != sealMark }

// Preferences are those of a user, in the order of their names.
func (m *Machine) Preferences(user string) []Attribute {
	return reading(m, func(s *state) []Attribute {
		slot := s.findUser(user)
		if slot == 0 {
			return nil
		}
		return attributesOf(s.arena.Get(s.users.recs.At(slot).preferences))
	})
}
