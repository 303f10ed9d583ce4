package fsm

import (
	"bytes"
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A verifier is the MD5 of a user's password, sealed like an attribute. Nodes with the seal key use it to authenticate
// clients that send an MD5 digest instead of the password.

// MaxVerifierBytes is the length of a verifier: the hash plus the overhead of sealing.
const MaxVerifierBytes = 16 + contract.SealOverheadBytes

// verifierField is the Error.Field of errors about a user's verifier.
const verifierField = "md5_login"

// checkVerifier checks that sealed is empty or has the form of a verifier.
func checkVerifier(field string, sealed []byte) *session.Error {
	if len(sealed) == 0 {
		return nil
	}
	return cmp.Or(check.Len(field, sealed, MaxVerifierBytes), check.That(field, seal.IsSealed(sealed), "is not sealed"))
}

// hasUnusableVerifier reports whether a change would store a verifier whose seal key is gone. slot may be 0.
func (us *userTable) hasUnusableVerifier(slot userSlot, c *userChange) bool {
	isStored := slot != 0 && us.at(slot).allowsMD5Login()
	if c.md5Login != nil {
		isStored = *c.md5Login
	}
	return isStored && !us.seals.Accepts(c.verifier)
}

// changeMD5Login updates a user's MD5 login setting and verifier. If the password changed, the caller has already
// removed the old verifier.
func (us *userTable) changeMD5Login(u *userRec, c userChange) {
	if c.md5Login != nil {
		setFlag(&u.flags, userMD5Login, *c.md5Login)
	}
	switch {
	case !u.allowsMD5Login():
		us.setVerifier(u, nil)
	case len(c.verifier) > 0 && u.password != 0:
		us.setVerifier(u, c.verifier)
	}
}

// setVerifier replaces the user's verifier; nil removes it.
func (us *userTable) setVerifier(u *userRec, sealed []byte) {
	us.seals.Release(us.arena.Get(u.verifier))
	us.arena.Replace(&u.verifier, sealed)
	us.seals.Retain(sealed)
}

// replaceSealedVerifier is replaceSealed for a user's verifier.
func (s *state) replaceSealedVerifier(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if len(c.Changes) != 1 {
		return session.Invalid("changes", "has %d elements, but a user has one verifier", len(c.Changes))
	}
	change := c.Changes[0]
	err := cmp.Or(
		check.UserName("user", c.User),
		check.That("id", len(c.Id) == 0, "excludes user"),
		check.That("changes.name", change.Name == "", "must be empty for a verifier"),
		check.That("changes.new", len(change.New) > 0, "is missing"),
		checkVerifier("changes.new", change.New),
		check.That("changes.new", s.seals.Accepts(change.New), "is not sealed with a known key"),
	)
	if err != nil {
		return err
	}
	slot := s.users.find(c.User)
	if !s.users.hasAccount(slot) {
		return contract.ErrNoSuchUser()
	}
	old := s.arena.Get(s.users.at(slot).verifier)
	if len(old) == 0 || !bytes.Equal(old, change.Old) {
		table.SetCount(r, 0)
		return nil
	}
	s.users.setVerifier(s.users.mutable(slot), change.New)
	table.SetCount(r, 1)
	return nil
}
