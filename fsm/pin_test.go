package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func subjectLogin(n int, user, subject string) *fsmpb.Command {
	c := providerLogin(n, user)
	c.External.Pin.Subject = subject
	return create(c)
}

func directoryLoginAt(n int, user string, version uint64) *fsmpb.Command {
	return create(&fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(n)), Id: bytesOf(idOf(n)), User: user, UserVersion: version, External: &fsmpb.ExternalLogin{},
	})
}

func TestPin_RejectsNamesInUse(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("local", "")))
	l.must(directoryLoginAt(1, "directory", 0))
	l.must(create(trustedLogin(2, "trusted")))
	l.must(subjectLogin(3, "pinned", "s-2"))
	for _, name := range []string{"local", "directory", "trusted", "pinned"} {
		l.wantCode(subjectLogin(4, name, "s-1"), session.CodeForbidden)
	}
	l.wantCode(subjectLogin(4, "shop/42", "s-1"), session.CodeInvalid)
	l.wantCode(subjectLogin(4, "renamed", "s-2"), session.CodeForbidden)
	otherIssuer := subjectLogin(4, "pinned", "s-2")
	otherIssuer.GetCreateSession().External.Pin.Issuer = "https://other.example"
	l.wantCode(otherIssuer, session.CodeForbidden)
	l.must(subjectLogin(4, "pinned", "s-2"))
}

func TestPin_IgnoresSessionsOfApplications(t *testing.T) {
	t.Parallel()
	a := &shop{log: newLog(t, fsm.Options{}), name: "shop", ids: 100}
	shared := application("shop", 0)
	shared.Settings.Realm = session.ClusterRealm
	a.must(putApplication(shared))
	for n, user := range []string{"corp.ann", "corp.ann", "corp.bob", "corp.bob"} {
		a.done(setText(1+n, "cart", user))
	}
	a.must(create(trustedLogin(1001, "corp.bob")))
	a.must(subjectLogin(1002, "corp.ann", "s-1"))
	a.wantText(1, "cart")
	a.wantCode(subjectLogin(1003, "corp.bob", "s-2"), session.CodeForbidden)
}

func TestPin_AdmitsNoOtherLogin(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(subjectLogin(1, "ann", "s-1"))
	ann, _ := l.m.User("ann")
	l.wantCode(directoryLoginAt(2, "ann", ann.Version), session.CodeConflict)
	l.wantCode(create(trustedLogin(2, "ann")), session.CodeForbidden)
	change := account("ann", "a hash")
	l.wantCode(putUser(change), session.CodeExists)
	change.Mode = fsmpb.PutUser_MODE_UPDATE
	l.wantCode(putUser(change), session.CodeForbidden)
}

func TestPin_OutlivesSessionsUntilUserIsDeleted(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	empty := l.m.MemoryBytes()
	l.must(subjectLogin(1, "ann", "s-1"))
	l.clock = start + 600_000
	l.apply()
	pinned := l.m.MemoryBytes()
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	ann, _ := l.m.User("ann")
	if ann.Sessions != 0 || ann.Pin.Subject != "s-1" || pinned <= empty || l.m.MemoryBytes() != pinned {
		t.Errorf("got %+v and %d bytes; had %d, and %d before the login", ann, l.m.MemoryBytes(), pinned, empty)
	}
	l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: new(true), Caller: system()}))
	l.wantCode(subjectLogin(2, "ann", "s-1"), session.CodeForbidden)
	l.wantCode(subjectLogin(2, "anne", "s-1"), session.CodeForbidden)

	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	if got := l.m.MemoryBytes(); got != empty {
		t.Errorf("got %d bytes, want %d", got, empty)
	}
	l.must(subjectLogin(2, "ann", "s-2"))
	l.must(subjectLogin(3, "anne", "s-1"))
}

func TestPin_WithdrawsSetupLinkOfFormerUser(t *testing.T) {
	t.Parallel()
	l, token := newLog(t, fsm.Options{}), bytesOf(keyOf(9))
	l.must(putUser(account("ann", "")))
	l.must(issueSetupLink(&fsmpb.IssueSetupLink{User: "ann", TokenHash: token, Password: true, Caller: system()}))
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	l.must(subjectLogin(1, "ann", "s-1"))
	if steps := l.m.SetupSteps("ann", token, l.clock); steps.Password {
		t.Error("the link can give the provider's user a password")
	}
}
