package fsm_test

import (
	"bytes"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (l *log) wantVerifier(user string, want []byte) {
	l.t.Helper()
	if u, ok := l.m.User(user); !ok || !bytes.Equal(u.Verifier, want) {
		l.t.Fatalf("verifier of %s is %x (%v), want %x", user, u.Verifier, ok, want)
	}
}

// A verifier exists only while MD5 login is enabled, and only for the current password.
func TestVerifier_FollowsPassword(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	l.must(putUser(account("ann", "one")))
	with := func(hash string, verifier []byte) *fsmpb.Command {
		return updateUser("ann", func(c *fsmpb.PutUser) { c.PasswordHash, c.Md5Verifier = &hash, verifier })
	}
	l.must(with("two", sealedMD5(1, 'x'))) // MD5 login is disabled
	l.wantVerifier("ann", nil)
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Login = ptr(true) }))
	l.wantVerifier("ann", nil)
	l.must(with("three", sealedMD5(1, 'a')))
	l.wantVerifier("ann", sealedMD5(1, 'a'))
	l.wantUses(1, 1)
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Roles = &fsmpb.RoleList{Roles: []fsmpb.Role{service}} }))
	l.wantVerifier("ann", sealedMD5(1, 'a'))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantVerifier("ann", sealedMD5(1, 'a'))
	l.wantUses(1, 1)
	l.must(with("four", nil)) // from a node that could not seal
	l.wantVerifier("ann", nil)
	l.wantUses(1, 0)
	u, _ := l.m.User("ann")
	later := func(version uint64) *fsmpb.Command {
		return upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: version, Md5Verifier: sealedMD5(1, 'b')})
	}
	l.wantCode(later(u.Version-1), codeConflict)
	l.must(later(u.Version)) // by the next login
	l.wantVerifier("ann", sealedMD5(1, 'b'))
	if after, _ := l.m.User("ann"); after.Version != u.Version || after.PasswordHash != "four" || !after.MD5Login {
		t.Errorf("the user is %+v", after)
	}
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Login = ptr(false) }))
	l.wantVerifier("ann", nil)
	u, _ = l.m.User("ann")
	l.must(later(u.Version)) // the login began before
	l.wantVerifier("ann", nil)
	l.must(updateUser("ann", func(c *fsmpb.PutUser) {
		c.Md5Login, c.PasswordHash, c.Md5Verifier = ptr(true), ptr("five"), sealedMD5(1, 'c')
	}))
	l.wantUses(1, 1)
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	l.wantUses(1, 0)
}

func TestVerifier_RejectsInvalid(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	l.must(putUser(account("ann", "one")))
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Login = ptr(true) }))
	for name, c := range map[string]struct {
		command *fsmpb.Command
		want    session.Code
	}{
		"in the clear": {updateUser("ann", func(c *fsmpb.PutUser) {
			c.PasswordHash, c.Md5Verifier = ptr("two"), []byte("5f4dcc3b5aa765d61d8327deb882cf99")
		}), codeInvalid},
		"without password": {updateUser("ann", func(c *fsmpb.PutUser) { c.Md5Verifier = sealedMD5(1, 'x') }), codeInvalid},
		"unknown key": {updateUser("ann", func(c *fsmpb.PutUser) {
			c.PasswordHash, c.Md5Verifier = ptr("two"),
				sealedMD5(2, 'x')
		}), codeConflict},
		"upgrade unknown": {upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: 13,
			Md5Verifier: sealedMD5(2, 'x')}), codeConflict},
		"upgrade nothing": {upgradePassword(&fsmpb.UpgradePassword{User: "ann", ExpectedVersion: 13}), codeInvalid},
		"reseal for unknown user": {replaceSealed(&fsmpb.ReplaceSealed{User: "bob",
			Changes: []*fsmpb.SealedChange{{New: sealedMD5(1, 'x')}}}), codeNotFound},
		"reseal to nothing": {replaceSealed(&fsmpb.ReplaceSealed{User: "ann", Changes: []*fsmpb.SealedChange{{}}}),
			codeInvalid},
	} {
		if r := l.do(c.command); codeOf(r) != c.want {
			t.Errorf("%s: got %v, want %v", name, r, c.want)
		}
	}
	l.wantVerifier("ann", nil)
}

// Users may change their password and its verifier, but cannot enable or disable MD5 login.
func TestVerifier_UsersCannotEnable(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "one")))
	u, _ := l.m.User("ann")
	own := verified("ann", u.Version)
	own.OrOwner = true
	change := &fsmpb.PutUser{
		Name:         "ann",
		Mode:         fsmpb.PutUser_MODE_UPDATE,
		PasswordHash: ptr("two"),
		Md5Login:     ptr(true),
		Caller:       own,
	}
	l.wantCode(putUser(change), codeForbidden)
	change.Md5Login = nil
	l.must(putUser(change))
}
