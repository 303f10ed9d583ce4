package fsm

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/throttle"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// userChange is a validated PutUser; nil fields are unchanged.
type userChange struct {
	password *string
	roles    *uint8
	policies *[]byte
	sites    *[]byte
	disabled *bool
	md5Login *bool
	verifier []byte // only with a new password or name
	name     string // "" = unchanged
	info     *encodedUserInfo

	revokePermanent bool // when the password changes
}

func (s *state) putUser(c *fsmpb.PutUser, r *fsmpb.Result) *session.Error {
	change, err := s.parseUser(c)
	if err != nil {
		return err
	}
	slot := s.users.find(c.Name)
	by, err := s.authorize(c.Caller, slot)
	if err == nil && !by.mayChangeUser(slot, c) {
		err = errMissingRole()
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(s.checkPutUserMode(c, slot, by), s.checkUserChange(c, slot, &change)); err != nil {
		return err
	}
	s.withdrawSetupLinks(c, slot, &change)
	if slot == 0 {
		slot = s.users.add(c.Name)
	}
	before := s.copyAccountForEvent(slot)
	s.changeUser(slot, change, c.ExceptId)
	if c.ResetAttempts != nil {
		s.countThrottleScan()
		s.throttle.ResetUser(*c.ResetAttempts)
	}
	version := s.users.at(slot).version
	table.SetVersion(r, version)
	s.events.addUserEvent(before, s.copyAccountForEvent(slot), version)
	return nil
}

// checkPutUserMode checks that the user exists, or does not, as the command requires. slot is 0 without a record.
func (s *state) checkPutUserMode(c *fsmpb.PutUser, slot userSlot, by caller) *session.Error {
	hasAccount := s.users.hasAccount(slot)
	switch c.Mode {
	case fsmpb.PutUser_MODE_UPDATE:
		if !hasAccount && !(by.isAdmin() && s.isKnownWithoutAccount(slot, c.Name)) {
			return contract.ErrNoSuchUser()
		}
	case fsmpb.PutUser_MODE_CREATE:
		if hasAccount {
			return errExists("user")
		}
	case fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN:
		if hasAccount || s.users.admins > 0 {
			return errExists("user")
		}
	}
	if c.ExpectedVersion != nil && (!hasAccount || *c.ExpectedVersion != s.users.at(slot).version) {
		return contract.ErrVersionMismatch("user")
	}
	return nil
}

// isKnownWithoutAccount reports whether a user has an active session, or can get one from an application.
func (s *state) isKnownWithoutAccount(slot userSlot, name string) bool {
	return s.hasActiveSession(slot) || s.applications.HasRealmOf(name)
}

// checkUserChange checks a change against the kind of user and the other users. slot is 0 without a record.
func (s *state) checkUserChange(c *fsmpb.PutUser, slot userSlot, change *userChange) *session.Error {
	isRename := change.name != ""
	switch {
	case slot == 0 && !s.users.hasRoomFor(1):
		return errTooManyUsers()
	case username.IsAppUser(c.Name) && !onlyTogglesDisabled(c), username.IsAppUser(change.name):
		return errNameReservedForAppUsers()
	case s.users.hasPin(slot) && changesPinnedSettings(c):
		return errPinnedUser()
	case (isRename || change.info != nil || change.sites != nil) && s.users.applications[slot] != nil:
		return errAppAccountProtected()
	case isRename && s.users.find(change.name) != 0:
		return s.errNameInUse(change.name)
	case isRename && s.hasApplicationSession(slot):
		return errRenameWithApplicationSessions()
	case s.users.hasUnusableVerifier(slot, change):
		return errSealKeyGone(verifierField)
	case s.users.hasAccount(slot) && s.users.isLastAdmin(slot) && change.removesAdmin():
		return errLastAdmin()
	}
	return nil
}

// errNameInUse returns the error for a name that is taken: by an account, by a user who has a session, or by a deleted
// user whose sessions are still being removed.
func (s *state) errNameInUse(name string) *session.Error {
	if slot := s.users.find(name); s.users.at(slot).hasAccount() || s.hasActiveSession(slot) {
		return errNameTaken()
	}
	return errNamePendingRemoval()
}

// hasActiveSession reports whether a user has an active session. It returns false for slot 0.
func (s *state) hasActiveSession(user userSlot) bool { return s.hasSession(user, s.isActive) }

// hasApplicationSession reports whether an application stores a session of a user, also one that awaits removal.
func (s *state) hasApplicationSession(user userSlot) bool {
	return s.hasSession(user, func(slot sessionSlot) bool { return s.sessions.at(slot).belongsToApplication() })
}

func (s *state) hasSession(user userSlot, matches func(sessionSlot) bool) bool {
	if user == 0 {
		return false
	}
	for _, root := range s.users.links.At(user).roots {
		if s.sessions.treap(ofUser).contains(root, matches) {
			return true
		}
	}
	return false
}

// activeNativeSessionsOf iterates over the active sessions of a user that belong to no application, which the user
// quota bounds. Their order differs between replicas. user may be 0. The caller must not change any meanwhile.
func (s *state) activeNativeSessionsOf(user userSlot) iter.Seq[sessionSlot] {
	return func(yield func(sessionSlot) bool) {
		if user == 0 {
			return
		}
		stops := func(slot sessionSlot) bool { return s.isActive(slot) && !yield(slot) }
		for _, root := range s.users.links.At(user).roots {
			if s.sessions.treap(ofUser).containsNative(root, stops) {
				return
			}
		}
	}
}

func (u *userChange) disables() bool { return u.disabled != nil && *u.disabled }

// promotes reports whether the change gives additional rights to a user with these roles.
func (u *userChange) promotes(roles uint8) bool {
	return u.roles != nil && impliedRoles(*u.roles)&^impliedRoles(roles) != 0
}

func (u *userChange) removesAdmin() bool {
	return u.disables() || (u.roles != nil && *u.roles&roleAdmin == 0)
}

// mayChangeUser reports whether the caller may apply put to the user in slot. Admins may change anything, users only
// their own password.
func (c caller) mayChangeUser(slot userSlot, put *fsmpb.PutUser) bool {
	onlySetsPassword := put.GetPasswordHash() != "" && put.Disabled == nil && !changesSettings(put)
	return c.isAdmin() || (c.user == slot && put.Mode == fsmpb.PutUser_MODE_UPDATE && onlySetsPassword)
}

// parseUser validates a PutUser. Only the policy list and the user info depend on the state.
func (s *state) parseUser(c *fsmpb.PutUser) (userChange, *session.Error) {
	roles, rolesErr := parseRoles("roles", c.Roles.GetRoles())
	if err := cmp.Or(rolesErr, validatePutUser(c)); err != nil {
		return userChange{}, err
	}
	u := userChange{
		password: c.PasswordHash, disabled: c.Disabled, md5Login: c.Md5Login, verifier: c.Md5Verifier, name: c.NewName,
		revokePermanent: c.RevokePermanent,
	}
	if roles == 0 && c.Roles != nil {
		roles = roleUser
	}
	if c.Mode == fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN {
		roles |= roleAdmin
	}
	if roles != 0 {
		u.roles = &roles
	}
	if c.Sites != nil {
		sites, err := encodeSites(c.Sites.Names)
		if err != nil {
			return u, err
		}
		u.sites = &sites
	}
	info, err := s.users.mergeUserInfo(c)
	if err != nil {
		return u, err
	}
	u.info = info
	if c.Policies == nil {
		return u, nil
	}
	indexes, err := s.policies.indexesOf(c.Policies.Names)
	u.policies = &indexes
	return u, err
}

func validatePutUser(c *fsmpb.PutUser) *session.Error {
	isRename := c.NewName != ""
	needsVerifier := c.GetPasswordHash() != "" || isRename
	err := cmp.Or(
		check.UserName("name", c.Name),
		check.OptionalSessionID("except_id", c.ExceptId),
		throttle.CheckUserHash("reset_attempts", c.GetResetAttempts()),
		checkVerifier("md5_verifier", c.Md5Verifier),
		check.That("md5_verifier", len(c.Md5Verifier) == 0 || needsVerifier, "requires password_hash or new_name"),
		check.LenRange("new_name", c.NewName, 0, session.MaxUserNameBytes),
		check.That("new_name", c.NewName != c.Name, "equals name"),
		check.That("new_name", !isRename || c.Mode == fsmpb.PutUser_MODE_UPDATE, "requires the mode update"),
		check.Range("mode", c.Mode, fsmpb.PutUser_MODE_CREATE, fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN),
	)
	switch {
	case err != nil:
		return err
	case len(c.GetPasswordHash()) > MaxPasswordHashBytes:
		return reject.ClusterLimit("password_hash")
	case len(c.Policies.GetNames()) > contract.MaxPoliciesPerUser:
		return reject.ClusterLimit("policies")
	}
	return nil
}

// changeUser updates an account, or creates one for a user that has none. Disabling the user or changing the password
// revokes the user's sessions. Permanent sessions survive a password change unless the command specifies otherwise.
func (s *state) changeUser(slot userSlot, c userChange, exceptID []byte) {
	s.users.adjustCounts(slot, -1)
	u := s.users.mutable(slot)
	if !u.hasAccount() {
		u.createdMS = s.ClockMS
		s.users.removeFromOrphans(slot)
		c.revokePermanent = true // an account with a password may be for another person than the directory's user
	}
	revokeAll, revokeOthers := c.disables(), false
	if c.roles != nil {
		u.roles = *c.roles // sessions lose roles at once, and gain them only by key rotation: see effectiveRoles
	}
	if c.password != nil && *c.password != string(s.arena.Get(u.password)) {
		revokeOthers = true
		s.users.setPassword(u, *c.password)
		s.users.setVerifier(u, nil)
	}
	if c.name != "" {
		s.adjustServiceNameCharges(slot, -1)
		s.users.rename(slot, u, c.name)
		s.adjustServiceNameCharges(slot, 1)
		s.users.setVerifier(u, nil)         // it is bound to the old name
		revokeAll = revokeAll || u.hasPin() // so are refresh tokens
	}
	s.users.changeMD5Login(u, c)
	formerPolicies := slices.Clone(s.users.policiesOf(slot))
	if c.policies != nil {
		s.users.setPolicies(u, *c.policies)
	}
	if c.sites != nil {
		s.users.setSites(u, *c.sites)
	}
	if c.info != nil {
		s.users.setAccountInfo(u, *c.info)
	}
	u.flags |= userHasAccount
	var exempt uint64
	if !revokeAll {
		exempt = s.exemptSessionSeq(slot, exceptID)
	}
	if c.disabled != nil {
		setFlag(&u.flags, userDisabled, *c.disabled)
	}
	u.version = s.nextVersion()
	s.users.adjustCounts(slot, 1)
	if revokeAll || revokeOthers {
		s.revokeLoginsAndSiteKeys(slot, exempt)
	}
	if revokeAll || (revokeOthers && c.revokePermanent) {
		s.markUserSessionsRevoked(slot, true, exempt)
	}
	if c.policies != nil && s.users.applications[slot] == nil { // an application's keys have the application's policy
		s.revokeSessionsOfLostPolicies(slot, formerPolicies)
	}
}

func (s *state) deleteUser(c *fsmpb.DeleteUser, r *fsmpb.Result) *session.Error {
	if err := check.UserName("name", c.Name); err != nil {
		return err
	}
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	slot := s.users.find(c.Name)
	if !s.users.hasAccount(slot) {
		return contract.ErrNoSuchUser()
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.users.at(slot).version {
		return contract.ErrVersionMismatch("user")
	}
	if s.users.isLastAdmin(slot) {
		return errLastAdmin()
	}
	if s.users.applications[slot] != nil {
		return errAppAccountProtected()
	}
	before := s.copyAccountForEvent(slot)
	version := s.nextVersion()
	s.deleteAccount(slot)
	table.SetVersion(r, version)
	s.events.addUserEvent(before, nil, version)
	return nil
}

// deleteAccount deletes a user's account and revokes its sessions. The user record remains until the last of them is
// removed.
func (s *state) deleteAccount(slot userSlot) {
	s.setupLinks.Delete(string(s.users.name(slot)))
	s.users.removeAccount(slot)
	s.markAllUserSessionsRevoked(slot)
	s.users.dropIfUnused(slot)
}

// onlyTogglesDisabled reports whether a PutUser only disables or enables the user, the only change allowed for an
// application user.
func onlyTogglesDisabled(c *fsmpb.PutUser) bool {
	return c.Mode == fsmpb.PutUser_MODE_UPDATE && c.Disabled != nil && c.PasswordHash == nil && !changesSettings(c)
}

// changesSettings reports whether c changes anything but the password and whether the user is disabled.
func changesSettings(c *fsmpb.PutUser) bool {
	return changesRights(c) || c.NewName != "" || changesUserInfo(c)
}

func changesRights(c *fsmpb.PutUser) bool {
	return c.Roles != nil || c.Policies != nil || c.Sites != nil || c.Md5Login != nil
}

// errNameReservedForAppUsers rejects an account name that has the form of an application user's.
func errNameReservedForAppUsers() *session.Error {
	return session.Invalid("user", "must not contain %q: users of applications have such names", username.RealmSeparator)
}

// errNameTaken rejects renaming a user to a name that is in use.
func errNameTaken() *session.Error {
	return &session.Error{Code: session.CodeExists, Field: "user",
		Message: "another user has this name, or has a session under it"}
}

// errNamePendingRemoval rejects renaming a user while the sessions of a deleted user of that name are being removed.
func errNamePendingRemoval() *session.Error {
	return &session.Error{Code: session.CodeOverloaded, Field: "user", RetryAfter: time.Second,
		Message: "a user of this name was just deleted, and its sessions are still being removed; try again in a moment"}
}

// errLastAdmin rejects a change that would leave no enabled admin.
func errLastAdmin() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "user",
		Message: "this is the last enabled admin; create another one first"}
}

// errAppAccountProtected rejects deleting or renaming an application's service account directly.
func errAppAccountProtected() *session.Error {
	return &session.Error{
		Code:  session.CodeConflict,
		Field: "user",
		Message: "this is the account of an application and cannot be renamed or deleted; " +
			"to delete both: hydrastore app delete",
	}
}

// errRenameWithApplicationSessions rejects a rename that the stored values would not follow. Their next save would
// assign them to the former name again, which neither a tombstone nor a ban of the new name suppresses.
func errRenameWithApplicationSessions() *session.Error {
	return session.Errorf(session.CodeConflict, "applications store sessions under this user's name; revoke the "+
		"user's sessions first, and rename the user at those applications, too")
}
