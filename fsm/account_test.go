package fsm_test

import (
	"cmp"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func update(c *fsmpb.PutUser) *fsmpb.Command {
	c.Mode, c.Caller = fsmpb.PutUser_MODE_UPDATE, system()
	return putUser(c)
}

func TestPutUser_NewPasswordRevokesOthers(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "old"))).GetVersion()
	for i := range 4 {
		l.must(loginRequest(i, "ann", v))
	}
	v = l.must(update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("new"), ExceptId: bytesOf(idOf(2))})).GetVersion()
	for i := range 4 {
		l.wantLive(i, i == 2)
	}
	u, _ := l.m.User("ann")
	if u.Sessions != 1 || u.PasswordHash != "new" || !u.HasPassword || u.Version != v {
		t.Fatalf("got %+v", u)
	}
	l.must(loginRequest(5, "ann", v))
	if r := l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: callerKey(2),
		ExceptId: bytesOf(idOf(5))})); r.GetCount() != 1 {
		t.Fatalf("%d ended, want 1", r.GetCount())
	}
	l.wantLive(2, false) // spared once, not for ever
	l.wantLive(5, true)
	// The same password again, and another's session as the exception.
	l.must(create(trustedLogin(6, "bob")))
	l.must(update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("new")}))
	l.wantLive(5, true)
	l.must(update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("newer"), ExceptId: bytesOf(idOf(6))}))
	l.wantLive(5, false)
	l.wantLive(6, true)
}

func TestPutUser_BootstrapsAdminOnce(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	first := account("admin", "hash")
	first.Mode = fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN
	if l.m.HasAdmin() {
		t.Fatal("an admin from nowhere")
	}
	l.must(putUser(first))
	u, ok := l.m.User("admin")
	if !ok || !u.HasRole(session.RoleAdmin) || !l.m.HasAdmin() {
		t.Fatalf("got %+v", u)
	}
	other := account("other", "hash")
	other.Mode = fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN
	l.wantCode(putUser(other), codeExists)
}

// No caller can delete, disable or demote the last enabled admin.
func TestLastAdmin_IsProtected(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "hash", admin)))
	l.must(putUser(account("off", "hash", admin)))
	l.must(update(&fsmpb.PutUser{Name: "off", Disabled: ptr(true)}))
	ends := []*fsmpb.Command{
		deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}),
		update(&fsmpb.PutUser{Name: "ann", Disabled: ptr(true)}),
		update(&fsmpb.PutUser{Name: "ann", Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{service}}}),
		update(&fsmpb.PutUser{Name: "ann", Roles: &fsmpb.RoleList{}}),
	}
	for _, end := range ends {
		if r := l.do(end); codeOf(r) != codeConflict || fieldOf(r) != "user" {
			t.Fatalf("%v: got %v", end, r)
		}
	}
	l.must(
		update(&fsmpb.PutUser{Name: "ann", Disabled: ptr(false), Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{plain, admin}}}),
	)
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "off", Caller: system()})) // a disabled admin does not count
	// Two that end each other in one entry: one of them stays.
	l.must(putUser(account("bob", "hash", admin)))
	results := l.apply(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}),
		update(&fsmpb.PutUser{Name: "bob", Disabled: ptr(true)})).Batches[0].Results
	if codeOf(results[0]) != codeOK || codeOf(results[1]) != codeConflict {
		t.Fatalf("got %v", results)
	}
	// After a restore it is still the last one.
	m := restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.m = m
	l.wantCode(update(&fsmpb.PutUser{Name: "bob", Disabled: ptr(true)}), codeConflict)
}

// Users may change their password, and nothing else.
func TestPutUser_OwnPassword(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "hash"))).GetVersion()
	l.must(putUser(account("bob", "hash")))
	l.must(loginRequest(1, "ann", v))
	l.must(loginRequest(2, "ann", v))
	own := &fsmpb.Caller{KeyHash: bytesOf(keyOf(1)), AnyOf: []fsmpb.Role{admin}, OrOwner: true}
	by := func(c *fsmpb.PutUser) *fsmpb.Command {
		c.Mode, c.Caller = cmp.Or(c.Mode, fsmpb.PutUser_MODE_UPDATE), own
		return putUser(c)
	}
	for _, c := range []*fsmpb.PutUser{
		{Name: "bob", PasswordHash: ptr("mine")}, {Name: "ann", Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{admin}}},
		{Name: "ann"},
		{Name: "ann", PasswordHash: ptr("x"), Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{admin}}}, {Name: "ann",
			PasswordHash: ptr("")},
		{Name: "ann", PasswordHash: ptr("x"), Disabled: ptr(false)}, {Name: "ann", PasswordHash: ptr("x"),
			Policies: &fsmpb.NameList{}},
		{Name: "ann", PasswordHash: ptr("x"), Mode: fsmpb.PutUser_MODE_CREATE}, {Name: "new", PasswordHash: ptr("x"),
			Mode: fsmpb.PutUser_MODE_CREATE},
	} {
		l.wantCode(by(c), codeForbidden)
	}
	anyKey := &fsmpb.PutUser{
		Name:         "bob",
		PasswordHash: ptr("mine"),
		Mode:         fsmpb.PutUser_MODE_UPDATE,
		Caller:       callerKey(1),
	}
	l.wantCode(putUser(anyKey), codeForbidden) // requiring no role does not make the caller an admin
	l.must(by(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("new"), ExceptId: bytesOf(idOf(1))}))
	l.wantLive(1, true)
	l.wantLive(2, false)
}

// Two changes in one entry have two versions, so that a reader of the first cannot overwrite the second unseen.
func TestVersions_UniqueWithinEntry(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "hash")))
	l.must(create(trustedLogin(1, "bob")))
	set := func(value string, version *uint64) *fsmpb.Command {
		return patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Caller: system(), IfVersion: version,
			Changes: []*fsmpb.AttributeChange{{Name: "a", Value: []byte(value)}}})
	}
	results := l.apply(set("1", nil), set("2", nil), update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("b")}),
		update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("c")})).Batches[0].Results
	one, two := results[0].GetSession().AttributesVersion, results[1].GetSession().AttributesVersion
	if one == two || results[2].GetVersion() == results[3].GetVersion() {
		t.Fatalf("got %v", results)
	}
	l.wantCode(set("3", &one), codeVersion)
	l.must(set("3", &two))
}

func TestPutUser_RenameKeepsSessions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "hash"))).GetVersion()
	l.must(putUser(account("bob", "hash")))
	l.must(loginRequest(1, "ann", v))
	l.must(create(trustedLogin(2, "guest")))
	to := func(name string) *fsmpb.Command { return update(&fsmpb.PutUser{Name: "ann", NewName: name}) }
	for _, taken := range []string{"bob", "guest"} {
		l.wantCode(to(taken), session.CodeExists)
	}
	l.wantCode(to("ann"), codeInvalid)
	own := to("eve")
	own.GetPutUser().Caller = callerKey(1)
	l.wantCode(own, codeForbidden) // users do not rename themselves

	v = l.must(to("zoe")).GetVersion()
	l.wantLive(1, true)
	if r := l.must(touch(1)); r.GetSession().User != "zoe" {
		t.Errorf("the session is %s's, want zoe's", r.GetSession().User)
	}
	if _, found := l.m.User("ann"); found {
		t.Error("the earlier name is still there")
	}
	l.wantCode(loginRequest(3, "ann", v), codeConflict)
	l.must(loginRequest(3, "zoe", v))
	var names []string
	for _, u := range l.m.ListUsers("", 10) {
		names = append(names, u.Name)
	}
	if want := []string{"bob", "zoe"}; !slices.Equal(names, want) {
		t.Errorf("users are %v, want %v", names, want)
	}
	l.must(putUser(account("ann", "other"))) // a different user
	l.wantLive(1, true)
	restored(t, snapshotOf(t, l.m), fsm.Options{})
}

// A user known only to a service or a directory has no account, but an admin can still disable it.
func TestPutUser_DisablesUserWithoutAccount(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "guest")))
	l.wantCode(update(&fsmpb.PutUser{Name: "guets", Disabled: ptr(true)}), codeNotFound) // a mistyped name creates no user
	byItself := putUser(
		&fsmpb.PutUser{Name: "guest", Mode: fsmpb.PutUser_MODE_UPDATE, PasswordHash: ptr("mine"), Caller: callerKey(1)},
	)
	byItself.GetPutUser().Caller.OrOwner = true
	l.wantCode(byItself, codeNotFound)
	l.must(update(&fsmpb.PutUser{Name: "guest", Disabled: ptr(true)}))
	l.wantLive(1, false)
	l.wantCode(create(trustedLogin(2, "guest")), codeForbidden)
	l.must(update(&fsmpb.PutUser{Name: "guest", Disabled: ptr(false)}))
	l.must(create(trustedLogin(2, "guest")))

	// A user without an account is unknown after logout or deletion.
	l.must(create(trustedLogin(3, "gone")))
	l.must(revokeKey(3))
	l.wantCode(update(&fsmpb.PutUser{Name: "gone", Disabled: ptr(true)}), codeNotFound)
}

func updateUser(name string, change func(*fsmpb.PutUser)) *fsmpb.Command {
	c := &fsmpb.PutUser{Name: name, Mode: fsmpb.PutUser_MODE_UPDATE, Caller: system()}
	change(c)
	return putUser(c)
}
