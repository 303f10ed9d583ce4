package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// MaxPasswordHashBytes bounds an encoded password hash.
const MaxPasswordHashBytes = 512

// authorizePasswordLogin admits a user whose password was verified. The account must be unchanged, or still absent,
// since the verification. An account with a local password cannot be verified externally.
func (s *state) authorizePasswordLogin(slot userSlot, verified uint64, external bool) (caller, *session.Error) {
	by := caller{user: slot, roles: roleUser}
	version := uint64(0)
	if s.users.hasAccount(slot) {
		u := s.users.at(slot)
		if u.isDisabled() || u.hasPin() || (external && u.password != 0) {
			return caller{}, contract.ErrUserChanged()
		}
		by.roles, version = u.roles, u.version
	}
	if version != verified || (version == 0 && !external) {
		return caller{}, contract.ErrUserChanged()
	}
	if external && s.users.applications[slot] != nil { // a directory user of the same name must not get its key
		return caller{}, contract.ErrWrongCredentials()
	}
	return by, nil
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
