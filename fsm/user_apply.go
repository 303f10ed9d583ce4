package fsm

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// MaxPasswordHashBytes bounds an encoded password hash.
const MaxPasswordHashBytes = 512

func setResultVersion(r *fsmpb.Result, v uint64) { r.Payload = &fsmpb.Result_Version{Version: v} }

// userChange is a validated PutUser; nil fields are unchanged.
type userChange struct {
	password *string
	roles    *uint8
	policies *[]byte
	sites    *[]byte
	disabled *bool
	md5      *bool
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
	slot := s.findUser(c.Name)
	by, err := s.authorize(c.Caller, slot)
	if err == nil && !by.mayChangeUser(slot, c) {
		err = errMissingRole()
	}
	if err != nil {
		return err
	}
	stored := slot != 0 && s.users.recs.At(slot).hasAccount()
	switch {
	case c.Mode == fsmpb.PutUser_MODE_UPDATE && !stored &&
		!(by.isAdmin() && (s.hasActiveSession(slot) || s.isInApplicationRealm(c.Name))):
		return contract.ErrNoSuchUser()
	case c.Mode == fsmpb.PutUser_MODE_CREATE && stored,
		c.Mode == fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN && (stored || s.users.admins > 0):
		return errExists("user")
	case c.ExpectedVersion != nil && (!stored || *c.ExpectedVersion != s.users.recs.At(slot).version):
		return contract.ErrVersionMismatch("user")
	case username.IsAppUser(c.Name) && (!onlyTogglesDisabled(c) || changesUserInfo(c) || c.Sites != nil) ||
		username.IsAppUser(change.name):
		return errNameReservedForAppUsers()
	case (change.name != "" || change.info != nil || change.sites != nil) && s.users.applications[slot] != nil:
		return errAppAccountProtected()
	case change.name != "" && s.findUser(change.name) != 0:
		return s.errNameInUse(change.name)
	case !s.isMD5HashValidOrUnused(slot, &change):
		return errSealKeyGone(verifierField)
	case stored && s.isLastAdmin(slot) && change.removesAdmin():
		return errLastAdmin()
	}
	if slot == 0 {
		slot = s.addUser(c.Name)
	}
	before := s.copyAccountForEvent(slot)
	s.changeUser(slot, change, c.ExceptId)
	if c.ResetAttempts != nil {
		s.resetAttempts(matchUserCounters(*c.ResetAttempts))
	}
	version := s.users.recs.At(slot).version
	setResultVersion(r, version)
	s.emitUserEvent(before, s.copyAccountForEvent(slot), version)
	return nil
}

// errNameInUse returns the error for a name that is taken: by an account, by a user who has a session, or by a deleted
// user whose sessions are still being removed.
func (s *state) errNameInUse(name string) *session.Error {
	if slot := s.findUser(name); s.users.recs.At(slot).hasAccount() || s.hasActiveSession(slot) {
		return errNameTaken()
	}
	return errNamePendingRemoval()
}

// hasActiveSession reports whether a user has an active session. It returns false for slot 0.
func (s *state) hasActiveSession(slot uint32) bool {
	if slot == 0 {
		return false
	}
	for _, head := range s.users.links.At(slot).heads {
		for at := head; at != 0; {
			if s.isActive(at) {
				return true
			}
			if at = s.sessions.nextInCircularList(at, ofUser); at == head {
				break
			}
		}
	}
	return false
}

func (u *userChange) removesAdmin() bool {
	return u.disabled != nil && *u.disabled || u.roles != nil && *u.roles&roleAdmin == 0
}

func (c caller) isAdmin() bool { return c.system || c.roles&roleAdmin != 0 }

// mayChangeUser reports whether the caller may apply put to the user in slot. Admins may change anything, users only
// their own password.
func (c caller) mayChangeUser(slot uint32, put *fsmpb.PutUser) bool {
	if c.isAdmin() {
		return true
	}
	return c.user == slot && put.Mode == fsmpb.PutUser_MODE_UPDATE && put.GetPasswordHash() != "" && put.NewName == "" &&
		put.Roles == nil && put.Policies == nil && put.Sites == nil && put.Disabled == nil && put.Md5Login == nil &&
		!changesUserInfo(put)
}

// upgradePassword replaces a password hash with a new hash of the same password.
func (s *state) upgradePassword(c *fsmpb.UpgradePassword, r *fsmpb.Result) *session.Error {
	switch {
	case !validUserName(c.User) || c.PasswordHash == "" && len(c.Md5Verifier) == 0 ||
		!isWellFormedSealedMD5Hash(c.Md5Verifier):
		return errMalformedCommand()
	case len(c.PasswordHash) > MaxPasswordHashBytes:
		return errClusterLimit("password_hash")
	}
	slot := s.findUser(c.User)
	if slot == 0 || !s.users.recs.At(slot).hasAccount() || s.users.recs.At(slot).version != c.ExpectedVersion ||
		s.users.recs.At(slot).password == 0 {
		return contract.ErrUserChanged()
	}
	if !s.isValidSealedMD5Hash(c.Md5Verifier) {
		return errSealKeyGone(verifierField)
	}
	u := s.mutableUser(slot)
	if c.PasswordHash != "" {
		s.arena.Free(u.password, s.shared)
		u.password = s.arena.Put([]byte(c.PasswordHash))
	}
	if len(c.Md5Verifier) > 0 && u.allowsMD5Login() {
		s.setMD5PasswordHash(u, c.Md5Verifier)
	}
	setResultVersion(r, u.version)
	return nil
}

// parseUser validates a PutUser. Only the policy list and the user info depend on the state.
func (s *state) parseUser(c *fsmpb.PutUser) (u userChange, err *session.Error) {
	roles, known := roleSets.toBitmask(c.Roles.GetRoles())
	switch {
	case !validUserName(c.Name) || !isEmptyOrValidSessionID(c.ExceptId) || !known || c.GetResetAttempts() >= attemptByUser,
		!isWellFormedSealedMD5Hash(c.Md5Verifier) || len(c.Md5Verifier) > 0 && c.GetPasswordHash() == "" && c.NewName == "",
		c.NewName != "" && (!validUserName(c.NewName) || c.NewName == c.Name || c.Mode != fsmpb.PutUser_MODE_UPDATE):
		return u, errMalformedCommand()
	case c.Mode < fsmpb.PutUser_MODE_CREATE || c.Mode > fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN:
		return u, errInvalid("mode")
	case len(c.GetPasswordHash()) > MaxPasswordHashBytes:
		return u, errClusterLimit("password_hash")
	case len(c.Policies.GetNames()) > contract.MaxPoliciesPerUser:
		return u, errClusterLimit("policies")
	}
	u.password, u.disabled, u.revokePermanent = c.PasswordHash, c.Disabled, c.RevokePermanent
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
	if c.Sites != nil {
		sites, valid := encodeSites(c.Sites.Names)
		if !valid {
			return u, errInvalid("sites")
		}
		u.sites = &sites
	}
	if u.info, err = s.mergeUserInfo(c); err != nil || c.Policies == nil {
		return u, err
	}
	indexes, err := s.policyIndexes(c.Policies.Names)
	u.policies = &indexes
	return u, err
}

func changesUserInfo(c *fsmpb.PutUser) bool { return c.Email != nil || c.Groups != nil }

// mergeUserInfo returns the account's e-mail address and groups after c, or nil if c names neither.
func (s *state) mergeUserInfo(c *fsmpb.PutUser) (*encodedUserInfo, *session.Error) {
	if !changesUserInfo(c) {
		return nil, nil
	}
	var info session.UserInfo
	if slot := s.findUser(c.Name); slot != 0 {
		info = s.accountInfo(s.users.recs.At(slot)).decode()
	}
	if c.Email != nil {
		info.Email = *c.Email
	}
	if c.Groups != nil {
		info.Groups = c.Groups.Names
	}
	encoded, ok := encodeUserInfo(info.Email, info.Groups)
	if !ok {
		return nil, errMalformedCommand()
	}
	return &encoded, nil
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

// changeUser updates an account, or creates one for a user that has none. Disabling the user or changing the password
// revokes the user's sessions. Permanent sessions survive a password change unless the command specifies otherwise.
func (s *state) changeUser(slot uint32, c userChange, exceptID []byte) {
	s.adjustUserCounts(slot, -1)
	u := s.mutableUser(slot)
	if !u.hasAccount() {
		u.createdMS = s.clock
		s.removeFromOrphans(slot)
		c.revokePermanent = true // an account with a password may be for another person than the directory's user
	}
	revokeAll, revokeOthers := false, false
	if c.roles != nil {
		u.roles = *c.roles // sessions lose roles at once, and gain them only by key rotation: see effectiveRoles
	}
	if c.password != nil && *c.password != string(s.arena.Get(u.password)) {
		revokeOthers = true
		s.arena.Free(u.password, s.shared)
		u.password = s.arena.Put([]byte(*c.password))
		s.setMD5PasswordHash(u, nil)
	}
	if c.name != "" {
		s.renameUser(slot, u, c.name)
		s.setMD5PasswordHash(u, nil) // it is bound to the old name
	}
	s.applyMD5LoginChange(u, c)
	formerPolicies := slices.Clone(s.policiesOf(slot))
	if c.policies != nil {
		s.arena.Free(u.policies, s.shared)
		u.policies = s.arena.Put(*c.policies)
	}
	if c.sites != nil {
		s.arena.Free(u.sites, s.shared)
		u.sites = s.arena.Put(*c.sites)
	}
	if c.info != nil {
		s.setAccountInfo(u, *c.info)
	}
	u.flags |= userStored
	if c.disabled != nil && *c.disabled {
		revokeAll = true
	}
	exempt := s.exemptSessionSeqUnlessRevokingAll(revokeAll, slot, exceptID)
	if c.disabled != nil {
		u.flags &^= userDisabled
		if *c.disabled {
			u.flags |= userDisabled
		}
	}
	u.version = s.nextVersion()
	s.adjustUserCounts(slot, 1)
	if revokeAll || revokeOthers {
		s.markUserSessionsRevoked(slot, false, exempt)
	}
	if revokeAll || revokeOthers && c.revokePermanent {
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
func (s *state) revokeSessionsOfLostPolicies(user uint32, former []byte) {
	tree := s.sessions.sessionTreapForIndex(ofUser)
	for i, p := range s.policies.all() {
		if p == nil || !s.listAllowsPolicy(former, uint8(i)) || s.listAllowsPolicy(s.policiesOf(user), uint8(i)) {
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

// renameUser gives a user an unused name. The caller must first remove the user from the counters and the account list
// with adjustUserCounts.
func (s *state) renameUser(slot uint32, u *userRec, name string) {
	s.users.byName.Remove(s.hasher.HashUntrusted(s.arena.Get(u.name)), slot)
	s.arena.Free(u.name, s.shared)
	u.name = s.arena.Put([]byte(name))
	s.users.byName.Insert(s.hasher.HashUntrusted([]byte(name)), slot)
}

func (s *state) exemptSessionSeqUnlessRevokingAll(all bool, slot uint32, exceptID []byte) uint64 {
	if all {
		return 0
	}
	return s.exemptSessionSeq(slot, exceptID)
}

func (s *state) deleteUser(c *fsmpb.DeleteUser, r *fsmpb.Result) *session.Error {
	if !validUserName(c.Name) {
		return errMalformedCommand()
	}
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	slot := s.findUser(c.Name)
	if slot == 0 || !s.users.recs.At(slot).hasAccount() {
		return contract.ErrNoSuchUser()
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.users.recs.At(slot).version {
		return contract.ErrVersionMismatch("user")
	}
	if s.isLastAdmin(slot) {
		return errLastAdmin()
	}
	if s.users.applications[slot] != nil {
		return errAppAccountProtected()
	}
	before := s.copyAccountForEvent(slot)
	version := s.nextVersion()
	s.deleteAccount(slot)
	setResultVersion(r, version)
	s.emitUserEvent(before, nil, version)
	return nil
}

// deleteAccount deletes a user's account and revokes its sessions. The user record remains until the last of them is
// removed.
func (s *state) deleteAccount(slot uint32) {
	s.adjustUserCounts(slot, -1)
	u := s.mutableUser(slot)
	s.arena.Free(u.password, s.shared)
	s.arena.Free(u.policies, s.shared)
	s.arena.Free(u.sites, s.shared)
	u.sites = 0
	s.setMD5PasswordHash(u, nil)
	s.setSecondFactors(u, nil)
	s.arena.Free(u.preferences, s.shared)
	s.arena.Free(u.details, s.shared)
	u.password, u.policies, u.preferences, u.details, u.roles, u.flags, u.version = 0, 0, 0, 0, roleUser, 0, 0
	s.adjustUserCounts(slot, 1)
	s.markAllUserSessionsRevoked(slot)
	s.dropUserIfUnused(slot)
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
	user := s.sessions.recs.At(presented.slot).user
	old := s.arena.Get(s.users.recs.At(user).preferences)
	blob, err := s.mergeAttributesWithinMemoryBudget(old, changes, attributeSizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("preferences", err)
	}
	if !bytes.Equal(blob, old) {
		u := s.mutableUser(user)
		s.arena.Free(u.preferences, s.shared)
		u.preferences = s.arena.Put(blob)
	}
	s.recordTouch(presented.slot, true)
	s.setResultFromPresentedKey(presented, r)
	return nil
}

// checkUnsealedAttributeChanges is checkAttributeChanges that also rejects sealed (encrypted) values.
func (s *state) checkUnsealedAttributeChanges(
	changes []*fsmpb.AttributeChange,
) ([]*fsmpb.AttributeChange, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool { return !isUnsealed(c.Value) }) {
		return nil, errMalformedCommand()
	}
	return s.checkAttributeChanges(changes)
}

// isUnsealed reports whether a value is stored in plaintext.
func isUnsealed(value []byte) bool { return len(value) == 0 || value[0] != sealMark }

// Preferences returns a user's preferences, sorted by name.
func (m *Machine) Preferences(user string) []Attribute {
	return withReadLock(m, func(s *state) []Attribute {
		slot := s.findUser(user)
		if slot == 0 {
			return nil
		}
		return decodeAttributes(s.arena.Get(s.users.recs.At(slot).preferences))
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
	if !known || !validUserName(c.User) || !isEmptyOrValidSessionID(c.ExceptId) {
		return errMalformedCommand()
	}
	if err := s.checkSecondFactors(c.Factors); err != nil {
		return err
	}
	slot := s.findUser(c.User)
	if err := s.authorizeSecondFactorChange(c, slot); err != nil {
		return err
	}
	old := s.secondFactorsOf(slot)
	if c.ExpectedVersion != nil && *c.ExpectedVersion != old.GetVersion() || old == nil && c.Factors == nil {
		setResultCount(r, 0)
		return nil
	}
	if c.Reason == fsmpb.PutSecondFactors_REASON_ENROLLED { // a full cluster must not block logins
		if err := s.checkMemoryGrowth(c.Factors.SizeVT() - old.SizeVT()); err != nil {
			return err
		}
	}
	if slot == 0 {
		slot = s.addUser(c.User)
	}
	s.replaceSecondFactors(slot, c.Factors)
	if old == nil { // those sessions needed only the password, and could remove the factor
		s.markUserSessionsRevoked(slot, false, s.exemptSessionSeq(slot, c.ExceptId))
	}
	if s.events != nil && reason != "" {
		s.events.add(Event{Kind: EventSecondFactorChanged, User: c.User, Reason: reason})
	}
	s.dropUserIfUnused(slot)
	setResultCount(r, 1)
	return nil
}

// authorizeSecondFactorChange admits the user, by a session or during a login, and admins.
func (s *state) authorizeSecondFactorChange(c *fsmpb.PutSecondFactors, slot uint32) *session.Error {
	v := c.Caller.GetVerified()
	if v == nil {
		by, err := s.authorize(c.Caller, slot)
		if err == nil && !by.isAdmin() && by.user != slot {
			return errMissingRole()
		}
		return err
	}
	if v.User != c.User || !validAddress(c.Caller.Address) {
		return errMalformedCommand()
	}
	s.setUserActor(v.User, c.Caller.Address)
	_, err := s.authorizePasswordLogin(slot, v.UserVersion, v.External)
	return err
}

// checkSecondFactors validates f, which may be nil.
func (s *state) checkSecondFactors(f *fsmpb.SecondFactors) *session.Error {
	const maxVersionBytes = 11 // of the field that apply adds
	switch secret := f.GetSealedTotpSecret(); {
	case f == nil:
		return nil
	case len(secret) == 0 && len(f.Passkeys) == 0, len(secret) > 0 && isUnsealed(secret):
		return errMalformedCommand()
	case f.SizeVT()+maxVersionBytes-(&fsmpb.SecondFactors{Version: f.Version}).SizeVT() > maxSecondFactorsBytes:
		return errClusterLimit("second_factors")
	case !s.isUnsealedOrHasKnownKey(secret):
		return errSealKeyGone("second_factors")
	}
	return nil
}

// replaceSecondFactors stores f under a new version; nil removes the user's second factors.
func (s *state) replaceSecondFactors(slot uint32, f *fsmpb.SecondFactors) {
	if f != nil {
		f.Version = s.nextVersion()
	}
	s.removeFromOrphans(slot)
	s.adjustUserCounts(slot, -1)
	s.setSecondFactors(s.mutableUser(slot), encodeSecondFactors(f))
	s.adjustUserCounts(slot, 1)
}

// setSecondFactors replaces the encoded second factors of a record that adjustUserCounts does not count at present.
func (s *state) setSecondFactors(u *userRec, encoded []byte) {
	s.adjustSealKeyUseCount(decodeSecondFactors(s.arena.Get(u.factors)).GetSealedTotpSecret(), -1)
	s.arena.Free(u.factors, s.shared)
	u.factors = s.arena.Put(encoded)
	s.adjustSealKeyUseCount(decodeSecondFactors(encoded).GetSealedTotpSecret(), 1)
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

func (s *state) secondFactorsOf(slot uint32) *fsmpb.SecondFactors {
	if slot == 0 {
		return nil
	}
	return decodeSecondFactors(s.arena.Get(s.users.recs.At(slot).factors))
}

// SecondFactors returns a copy of a user's second factors, or nil if the user has none.
func (m *Machine) SecondFactors(user string) *fsmpb.SecondFactors {
	return withReadLock(m, func(s *state) *fsmpb.SecondFactors { return s.secondFactorsOf(s.findUser(user)) })
}

// ListEnrolledUsers returns the names of up to limit users with second factors that sort after the given name.
func (m *Machine) ListEnrolledUsers(after string, limit int) []string {
	return withReadLock(m, func(s *state) (names []string) {
		s.users.enrolled.AscendGreaterOrEqual(accountIndexKey{probe: []byte(after + "\x00")}, func(k accountIndexKey) bool {
			names = append(names, string(s.userName(k.slot)))
			return len(names) < limit
		})
		return names
	})
}
