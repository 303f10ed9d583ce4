package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/throttle"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// MaxPasswordHashBytes bounds an encoded password hash.
const MaxPasswordHashBytes = 512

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
	if slot == 0 {
		slot = s.users.add(c.Name)
	}
	before := s.copyAccountForEvent(slot)
	s.changeUser(slot, change, c.ExceptId)
	if c.ResetAttempts != nil {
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
	case username.IsAppUser(c.Name) && !onlyTogglesDisabled(c), username.IsAppUser(change.name):
		return errNameReservedForAppUsers()
	case (isRename || change.info != nil || change.sites != nil) && s.users.applications[slot] != nil:
		return errAppAccountProtected()
	case isRename && s.users.find(change.name) != 0:
		return s.errNameInUse(change.name)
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
func (s *state) hasActiveSession(slot userSlot) bool {
	if slot == 0 {
		return false
	}
	for _, head := range s.users.links.At(slot).heads {
		for at := head; at != 0; {
			if s.isActive(at) {
				return true
			}
			at = s.sessions.nextInCircularList(at, ofUser)
			if at == head {
				break
			}
		}
	}
	return false
}

func (u *userChange) disables() bool { return u.disabled != nil && *u.disabled }

func (u *userChange) removesAdmin() bool {
	return u.disables() || (u.roles != nil && *u.roles&roleAdmin == 0)
}

func (c caller) isAdmin() bool { return c.system || c.roles&roleAdmin != 0 }

// mayChangeUser reports whether the caller may apply put to the user in slot. Admins may change anything, users only
// their own password.
func (c caller) mayChangeUser(slot userSlot, put *fsmpb.PutUser) bool {
	onlySetsPassword := put.GetPasswordHash() != "" && put.Disabled == nil && !changesSettings(put)
	return c.isAdmin() || (c.user == slot && put.Mode == fsmpb.PutUser_MODE_UPDATE && onlySetsPassword)
}

// upgradePassword replaces a password hash with a new hash of the same password.
func (s *state) upgradePassword(c *fsmpb.UpgradePassword, r *fsmpb.Result) *session.Error {
	err := cmp.Or(
		check.UserName("user", c.User),
		check.That("password_hash", c.PasswordHash != "" || len(c.Md5Verifier) > 0, "is required without md5_verifier"),
		checkVerifier("md5_verifier", c.Md5Verifier),
	)
	if err != nil {
		return err
	}
	if len(c.PasswordHash) > MaxPasswordHashBytes {
		return reject.ClusterLimit("password_hash")
	}
	slot := s.users.find(c.User)
	if !s.users.hasAccount(slot) || s.users.at(slot).version != c.ExpectedVersion || s.users.at(slot).password == 0 {
		return contract.ErrUserChanged()
	}
	if !s.seals.Accepts(c.Md5Verifier) {
		return errSealKeyGone(verifierField)
	}
	u := s.users.mutable(slot)
	if c.PasswordHash != "" {
		s.users.setPassword(u, c.PasswordHash)
	}
	if len(c.Md5Verifier) > 0 && u.allowsMD5Login() {
		s.users.setVerifier(u, c.Md5Verifier)
	}
	table.SetVersion(r, u.version)
	return nil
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

func changesUserInfo(c *fsmpb.PutUser) bool { return c.Email != nil || c.Groups != nil }

// mergeUserInfo returns the account's e-mail address and groups after c, or nil if c names neither.
func (us *userTable) mergeUserInfo(c *fsmpb.PutUser) (*encodedUserInfo, *session.Error) {
	if !changesUserInfo(c) {
		return nil, nil
	}
	var info session.UserInfo
	if slot := us.find(c.Name); slot != 0 {
		info = us.accountInfo(us.at(slot)).decode()
	}
	if c.Email != nil {
		info.Email = *c.Email
	}
	if c.Groups != nil {
		info.Groups = c.Groups.Names
	}
	encoded, err := encodeUserInfo(info.Email, info.Groups)
	if err != nil {
		return nil, invalidField("groups", err)
	}
	return &encoded, nil
}

func (ps *policyTable) indexesOf(names []string) ([]byte, *session.Error) {
	indexes := make([]byte, 0, len(names))
	for _, name := range names {
		index, p := ps.find(name)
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
		s.users.rename(slot, u, c.name)
		s.users.setVerifier(u, nil) // it is bound to the old name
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
	u.flags |= userStored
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
		s.markUserSessionsRevoked(slot, false, exempt)
	}
	if revokeAll || (revokeOthers && c.revokePermanent) {
		s.markUserSessionsRevoked(slot, true, exempt)
	}
	if c.policies != nil && s.users.applications[slot] == nil { // an application's keys have the application's policy
		s.revokeSessionsOfLostPolicies(slot, formerPolicies)
	}
}

// maxLostPolicyRevocations bounds the sessions of one policy that a PutUser removes one by one.
const maxLostPolicyRevocations = 64

// revokeSessionsOfLostPolicies revokes a user's sessions under the policies that the list former allowed and the
// current list does not. If there are too many, it revokes all permanent or all other sessions of the user instead.
func (s *state) revokeSessionsOfLostPolicies(user userSlot, former []byte) {
	tree := s.sessions.sessionTreapForIndex(ofUser)
	for i, p := range s.policies.all() {
		if p == nil || !s.policies.listAllows(former, uint8(i)) || s.policies.listAllows(s.users.policiesOf(user), uint8(i)) {
			continue
		}
		for _, permanent := range [...]bool{false, true} {
			for {
				lost := tree.rangeSummary(*s.users.links.At(user).treeRoot(permanent), newPolicyRangeKey(uint8(i), permanent))
				if lost.count == 0 {
					break
				}
				if lost.count > maxLostPolicyRevocations {
					s.markUserSessionsRevoked(user, permanent, 0)
					break
				}
				s.removeSession(lost.first, CauseRevoked)
			}
		}
	}
}

// rename gives a user an unused name. The caller must first remove the user from the counters and the account list
// with adjustCounts.
func (us *userTable) rename(slot userSlot, u *userRec, name string) {
	us.byName.Remove(us.env.Hasher.HashUntrusted(us.arena.Get(u.name)), slot)
	us.arena.Replace(&u.name, []byte(name))
	us.byName.Insert(us.env.Hasher.HashUntrusted([]byte(name)), slot)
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
	s.users.removeAccount(slot)
	s.markAllUserSessionsRevoked(slot)
	s.users.dropIfUnused(slot)
}

// A user's preferences have the format and limits of attributes. Changing them does not change the user's version, so a
// concurrent login does not fail.

func (s *state) patchPreferences(c *fsmpb.PatchPreferences, r *fsmpb.Result) *session.Error {
	changes, err := s.checkUnsealedAttributeChanges(c.Changes)
	if err != nil {
		return withField("preferences", err)
	}
	presented, err := s.resolvePresentedKey(c, nil)
	if err != nil {
		return err
	}
	user := s.sessions.at(presented.slot).user
	old := s.arena.Get(s.users.at(user).preferences)
	blob, err := s.mergeAttributesWithinMemoryBudget(old, changes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("preferences", err)
	}
	if !bytes.Equal(blob, old) {
		u := s.users.mutable(user)
		s.users.setPreferences(u, blob)
	}
	s.recordTouch(presented.slot, true)
	s.setResultFromPresentedKey(presented, r)
	return nil
}

// checkUnsealedAttributeChanges is checkAttributeChanges that also rejects sealed (encrypted) values.
func (s *state) checkUnsealedAttributeChanges(
	changes []*fsmpb.AttributeChange,
) (attrs.Changes, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !seal.IsPlaintext(c.Value) }) {
		return nil, session.Invalid("", "a value is sealed")
	}
	return s.checkAttributeChanges(changes)
}

// Preferences returns a user's preferences, sorted by name.
func (m *Machine) Preferences(user string) []Attribute {
	return withReadLock(m, func(s *state) []Attribute {
		slot := s.users.find(user)
		if slot == 0 {
			return nil
		}
		return attrs.Blob(s.arena.Get(s.users.at(slot).preferences)).Decode()
	})
}

// maxSecondFactorsBytes bounds a user's encoded second factors.
const maxSecondFactorsBytes = 32 << 10

// secondFactorReasons maps each reason to its name in the audit log; "" = it is not audited.
var secondFactorReasons = map[fsmpb.PutSecondFactors_Reason]string{
	fsmpb.PutSecondFactors_REASON_ENROLLED:                "enrolled",
	fsmpb.PutSecondFactors_REASON_REMOVED:                 "removed",
	fsmpb.PutSecondFactors_REASON_RESET:                   "reset",
	fsmpb.PutSecondFactors_REASON_RECOVERY_CODES_REPLACED: "recovery_codes_replaced",
	fsmpb.PutSecondFactors_REASON_RECOVERY_CODE_USED:      "recovery_code_used",
	fsmpb.PutSecondFactors_REASON_USED:                    "",
	fsmpb.PutSecondFactors_REASON_RESEALED:                "",
}

func (s *state) putSecondFactors(c *fsmpb.PutSecondFactors, r *fsmpb.Result) *session.Error {
	reason, known := secondFactorReasons[c.Reason]
	err := cmp.Or(
		check.That("reason", known, "is unknown"),
		check.UserName("user", c.User),
		check.OptionalSessionID("except_id", c.ExceptId),
	)
	if err != nil {
		return err
	}
	if err := s.checkSecondFactors(c.Factors); err != nil {
		return err
	}
	slot := s.users.find(c.User)
	if err := s.authorizeSecondFactorChange(c, slot); err != nil {
		return err
	}
	old := s.users.secondFactorsOf(slot)
	isOutdated := c.ExpectedVersion != nil && *c.ExpectedVersion != old.GetVersion()
	hasNoEffect := old == nil && c.Factors == nil
	if isOutdated || hasNoEffect {
		table.SetCount(r, 0)
		return nil
	}
	if c.Reason == fsmpb.PutSecondFactors_REASON_ENROLLED { // a full cluster must not block logins
		if err := s.checkMemoryGrowth(c.Factors.SizeVT() - old.SizeVT()); err != nil {
			return err
		}
	}
	if slot == 0 {
		slot = s.users.add(c.User)
	}
	s.replaceSecondFactors(slot, c.Factors)
	if old == nil { // those sessions needed only the password, and could remove the factor
		s.markUserSessionsRevoked(slot, false, s.exemptSessionSeq(slot, c.ExceptId))
	}
	if reason != "" {
		s.events.add(Event{Kind: EventSecondFactorChanged, User: c.User, Reason: reason})
	}
	s.users.dropIfUnused(slot)
	table.SetCount(r, 1)
	return nil
}

// authorizeSecondFactorChange admits the user, by a session or during a login, and admins.
func (s *state) authorizeSecondFactorChange(c *fsmpb.PutSecondFactors, slot userSlot) *session.Error {
	v := c.Caller.GetVerified()
	if v == nil {
		by, err := s.authorize(c.Caller, slot)
		if err == nil && !by.isAdmin() && by.user != slot {
			return errMissingRole()
		}
		return err
	}
	err := cmp.Or(
		check.That("caller.verified.user", v.User == c.User, "differs from user"),
		check.Address("caller.address", c.Caller.Address),
	)
	if err != nil {
		return err
	}
	s.events.setUserActor(v.User, c.Caller.Address)
	_, err = s.authorizePasswordLogin(slot, v.UserVersion, v.External)
	return err
}

// checkSecondFactors validates f, which may be nil.
func (s *state) checkSecondFactors(f *fsmpb.SecondFactors) *session.Error {
	const maxVersionBytes = 11 // of the field that apply adds
	switch secret := f.GetSealedTotpSecret(); {
	case f == nil:
		return nil
	case len(secret) == 0 && len(f.Passkeys) == 0:
		return session.Invalid("factors", "has neither a TOTP secret nor a passkey")
	case len(secret) > 0 && seal.IsPlaintext(secret):
		return session.Invalid("factors.sealed_totp_secret", "is not sealed")
	case f.SizeVT()+maxVersionBytes-(&fsmpb.SecondFactors{Version: f.Version}).SizeVT() > maxSecondFactorsBytes:
		return reject.ClusterLimit("second_factors")
	case !s.seals.Accepts(secret):
		return errSealKeyGone("second_factors")
	}
	return nil
}

// replaceSecondFactors stores f under a new version; nil removes the user's second factors.
func (s *state) replaceSecondFactors(slot userSlot, f *fsmpb.SecondFactors) {
	if f != nil {
		f.Version = s.nextVersion()
	}
	s.users.removeFromOrphans(slot)
	s.users.adjustCounts(slot, -1)
	s.users.setSecondFactors(s.users.mutable(slot), encodeSecondFactors(f))
	s.users.adjustCounts(slot, 1)
}

// setSecondFactors replaces the encoded second factors of a record that adjustCounts does not count at present.
func (us *userTable) setSecondFactors(u *userRec, encoded []byte) {
	us.seals.Release(decodeSecondFactors(us.arena.Get(u.factors)).GetSealedTotpSecret())
	us.arena.Replace(&u.factors, encoded)
	us.seals.Retain(decodeSecondFactors(encoded).GetSealedTotpSecret())
}

func encodeSecondFactors(f *fsmpb.SecondFactors) []byte {
	encoded, _ := f.MarshalVT() // fails only for a wrong buffer size
	return encoded
}

func decodeSecondFactors(encoded []byte) *fsmpb.SecondFactors {
	if len(encoded) == 0 {
		return nil
	}
	f := &fsmpb.SecondFactors{}
	_ = f.UnmarshalVT(encoded) // encodeSecondFactors wrote it
	return f
}

func (us *userTable) secondFactorsOf(slot userSlot) *fsmpb.SecondFactors {
	if slot == 0 {
		return nil
	}
	return decodeSecondFactors(us.arena.Get(us.at(slot).factors))
}

// SecondFactors returns a copy of a user's second factors, or nil if the user has none.
func (m *Machine) SecondFactors(user string) *fsmpb.SecondFactors {
	return withReadLock(m, func(s *state) *fsmpb.SecondFactors { return s.users.secondFactorsOf(s.users.find(user)) })
}

// ListEnrolledUsers returns the names of up to limit users with second factors that sort after the given name.
func (m *Machine) ListEnrolledUsers(after string, limit int) []string {
	return withReadLock(m, func(s *state) (names []string) {
		s.users.enrolled.AscendGreaterOrEqual(accountIndexKey{probe: []byte(after + "\x00")}, func(k accountIndexKey) bool {
			names = append(names, string(s.users.name(k.slot)))
			return len(names) < limit
		})
		return names
	})
}
