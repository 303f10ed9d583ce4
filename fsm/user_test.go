package fsm_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// loginRequest makes the command that logs a user in by password.
func loginRequest(n int, user string, version uint64) *fsmpb.Command {
	return create(&fsmpb.CreateSession{KeyHash: bytesOf(keyOf(n)), Id: bytesOf(idOf(n)), User: user, UserVersion: version})
}

func update(c *fsmpb.PutUser) *fsmpb.Command {
	c.Mode, c.Caller = fsmpb.PutUser_MODE_UPDATE, system()
	return putUser(c)
}

func TestLogin_RequiresVerifiedVersion(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "old"))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	l.wantCode(loginRequest(2, "ann", v-1), codeConflict)
	l.wantCode(loginRequest(2, "unknown", 0), codeConflict)
	l.must(create(trustedLogin(3, "shell")))
	l.wantCode(loginRequest(2, "shell", 0), codeConflict)
	w := l.must(update(&fsmpb.PutUser{Name: "ann", Disabled: ptr(true)})).GetVersion()
	l.wantCode(loginRequest(2, "ann", v), codeConflict)
	l.wantCode(loginRequest(2, "ann", w), codeConflict)
	l.wantCode(create(trustedLogin(2, "ann")), codeForbidden)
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

// The caller is authorized at the command's position in the log, not when it was proposed.
func TestAuthorize_AtApplyTime(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("svc", "hash", service))).GetVersion()
	l.must(loginRequest(1, "svc", v))
	l.must(create(trustedLogin(2, "ann")))
	by := func(n int, a *fsmpb.Caller) *fsmpb.Command {
		c := trustedLogin(n, "bob")
		c.Caller = a
		return create(c)
	}
	l.must(by(10, callerKey(1, service, admin)))
	l.wantCode(by(11, callerKey(2)), codeForbidden) // a plain user cannot perform trusted logins
	l.wantCode(by(11, callerKey(1, admin)), codeForbidden)
	l.wantCode(by(11, callerKey(99)), codeUnauthenticated)
	results := l.apply(revokeKey(1), by(12, callerKey(1, service))).Batches[0].Results
	if codeOf(results[1]) != codeUnauthenticated {
		t.Fatalf("got %v", results[1])
	}
	l.wantLive(12, false)
	// An owner's own session, and another's.
	l.must(create(trustedLogin(3, "ann")))
	own := &fsmpb.Caller{KeyHash: bytesOf(keyOf(2)), AnyOf: []fsmpb.Role{admin}, OrOwner: true}
	l.wantCode(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(10)), Caller: own}), codeNotFound)
	l.must(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(3)), Caller: own}))
	r := l.must(revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{bytesOf(idOf(10)), bytesOf(idOf(2))}, Caller: own}))
	if r.GetCount() != 1 {
		t.Fatalf("%d ended, want the own one alone", r.GetCount())
	}
	l.wantLive(10, true)
	l.wantCode(
		revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: own}),
		codeUnauthenticated,
	) // it has just ended itself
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

// An externally verified login is accepted only if the account has no local password and is not disabled.
func TestExternalLogin(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("night", 1000, 0, 0)))
	external := func(n int, user string, version uint64, policy string, grants bool) *fsmpb.Command {
		return create(
			&fsmpb.CreateSession{
				KeyHash:     bytesOf(keyOf(n)),
				Id:          bytesOf(idOf(n)),
				User:        user,
				UserVersion: version,
				Policy:      policy,
				External:    &fsmpb.ExternalLogin{GrantsPolicy: grants},
			},
		)
	}
	withPassword := l.must(putUser(account("own", "hash"))).GetVersion()
	without := l.must(putUser(account("ann", ""))).GetVersion()
	l.must(external(1, "xan", 0, "", false)) // a shell
	l.must(external(2, "xan", 0, "night", true))
	l.must(external(3, "ann", without, "", false))
	for name, c := range map[string]*fsmpb.Command{
		"the cluster's own password is bypassed": external(9, "own", withPassword, "", false),
		"the account was not looked at":          external(9, "ann", 0, "", false),
		"the account was another":                external(9, "ann", without-1, "", false),
		"a shell has no version":                 external(9, "xan", 5, "", false),
		"there was an account":                   external(9, "yan", 5, "", false),
	} {
		if r := l.do(c); codeOf(r) != codeConflict {
			t.Errorf("%s: got %v", name, r)
		}
	}
	l.wantCode(external(9, "xan", 0, "night", false), codeForbidden)
	l.wantCode(external(9, "xan", 0, "", true), codeInvalid)
	v := l.must(update(&fsmpb.PutUser{Name: "ann", Disabled: ptr(true)})).GetVersion()
	l.wantLive(3, false)
	l.wantCode(external(9, "ann", v, "", false), codeConflict)
	l.must(putUser(&fsmpb.PutUser{Name: "xan", Mode: fsmpb.PutUser_MODE_CREATE, Disabled: ptr(true), Caller: system()}))
	l.wantLive(1, false)
	l.wantCode(external(9, "xan", 0, "", false), codeConflict)
}

// Roles from a directory's groups apply to users without an account, and are refreshed by each authentication.
func TestExternalLogin_Roles(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	roles := func(r ...fsmpb.Role) *fsmpb.RoleList { return &fsmpb.RoleList{Roles: r} }
	external := func(n int, user string, version uint64, r *fsmpb.RoleList, idem bool) *fsmpb.Command {
		c := &fsmpb.CreateSession{
			KeyHash:     bytesOf(keyOf(n)),
			Id:          bytesOf(idOf(n)),
			User:        user,
			UserVersion: version,
			External:    &fsmpb.ExternalLogin{Roles: r},
		}
		if idem {
			c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(90)), BodyHash: bytesOf(keyOf(91))}
		}
		return create(c)
	}
	want := func(n int, r ...session.Role) {
		t.Helper()
		if got, ok := l.m.SessionByKey(keyOf(n)); !ok || !slices.Equal(got.Roles, r) {
			t.Fatalf("key %d: got %v %v, want %v", n, ok, got.Roles, r)
		}
	}
	l.must(external(1, "xan", 0, roles(admin), true))
	want(1, session.RoleAdmin)
	l.must(putUser(&fsmpb.PutUser{Name: "new", Mode: fsmpb.PutUser_MODE_CREATE, Caller: callerKey(1, admin)}))
	l.must(external(2, "xan", 0, nil, false))
	want(2, session.RoleUser)
	want(1, session.RoleAdmin) // groups are evaluated at login
	l.wantCode(external(9, "xan", 0, roles(9), false), codeInvalid)
	// An account's own roles take precedence, and a trusted login does not get a directory admin's roles.
	v := l.must(putUser(account("ann", ""))).GetVersion()
	l.must(external(3, "ann", v, roles(admin), false))
	want(3, session.RoleUser)
	l.must(create(trustedLogin(4, "xan")))
	want(4, session.RoleUser)
	// A reauthentication or a retried login refreshes the roles from the groups. A plain rotation keeps them.
	retry := rotationRequest(1, 5)
	l.must(rotate(retry))
	want(5, session.RoleAdmin)
	retry = rotationRequest(5, 6)
	retry.Reauthentication = &fsmpb.Reauthentication{External: true, Roles: roles(service)}
	l.must(rotate(retry))
	want(6, session.RoleService)
	if r := l.must(external(7, "xan", 0, nil, true)); !r.Repeated {
		t.Fatal("the create was not repeated")
	}
	want(7, session.RoleUser)
	retry = rotationRequest(7, 8)
	retry.Reauthentication = &fsmpb.Reauthentication{UserVersion: v, Roles: roles(admin)}
	l.wantCode(rotate(retry), codeInvalid)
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

// Rehashing a password changes nothing else, and is rejected if the user has changed.
func TestUpgradePassword_RevokesNothing(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "cheap"))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	upgrade := func(user string, version uint64, hash string) *fsmpb.Command {
		return upgradePassword(&fsmpb.UpgradePassword{User: user, ExpectedVersion: version, PasswordHash: hash})
	}
	l.must(upgrade("ann", v, "dear"))
	l.must(loginRequest(2, "ann", v)) // verified before it
	l.wantLive(1, true)
	if u, _ := l.m.User("ann"); u.PasswordHash != "dear" || u.Version != v {
		t.Fatalf("got %q at %d", u.PasswordHash, u.Version)
	}
	l.must(update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("changed")}))
	l.wantCode(upgrade("ann", v, "dear"), codeConflict)
	none := l.must(putUser(account("none", ""))).GetVersion()
	l.wantCode(upgrade("none", none, "dear"), codeConflict)
	l.wantCode(upgrade("unknown", 0, "dear"), codeConflict)
	l.wantCode(upgrade("ann", v, ""), codeInvalid)
	l.wantCode(upgrade("ann", v, strings.Repeat("x", fsm.MaxPasswordHashBytes+1)), codeTooLarge)
	if u, _ := l.m.User("ann"); u.PasswordHash != "changed" {
		t.Fatalf("got %q", u.PasswordHash)
	}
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

// Revoking a user's sessions takes constant time. Their removal follows in steps.
func TestRevokeUser_RemovesInSteps(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{RemovalsPerEntry: 10})
	for i := range 95 {
		l.must(create(trustedLogin(i, []string{"ann", "bob"}[i%2])))
	}
	if n := l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", ExceptId: bytesOf(idOf(0)),
		Caller: system()})).GetCount(); n != 47 {
		t.Fatalf("%d ended", n)
	}
	if st := l.m.Stats(); st.Sessions != 95 || st.PendingPurges != 1 {
		t.Fatalf("after the command: %+v", st)
	}
	for i := range 95 {
		l.wantLive(i, i%2 == 1 || i == 0)
	}
	removed := 0
	for range 5 {
		if at, ok := l.m.NextDeadlineMS(); !ok || at != l.clock {
			t.Fatalf("nothing seems to wait: %d %v", at, ok)
		}
		ended := l.apply().Ended
		removed += len(ended)
		if len(ended) > 10 || ended[0].Cause != fsm.CauseUser || ended[0].User != "ann" {
			t.Fatalf("ended %+v", ended)
		}
	}
	if st := l.m.Stats(); removed != 47 || st.Sessions != 48 || st.PendingPurges != 0 {
		t.Fatalf("%d removed: %+v", removed, st)
	}
}

func TestListUsers_SortedByName(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range 50 {
		l.must(putUser(account(fmt.Sprintf("u%02d", (i*37)%50), "hash")))
		l.must(create(trustedLogin(i, fmt.Sprintf("shell%d", i))))
	}
	page := l.m.ListUsers("u10", 3)
	if len(page) != 3 || page[0].Name != "u11" || page[2].Name != "u13" {
		t.Fatalf("got %+v", page)
	}
	if st := l.m.Stats(); st.Users != 50 || st.UsersWithoutAccount != 50 || len(l.m.ListUsers("", 1000)) != 50 {
		t.Fatalf("got %+v", st)
	}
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
func TestPutUser_DisablesShell(t *testing.T) {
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

func TestPutSecondFactors_ComparesVersionAndBlocksRacingLogin(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	version := l.must(putUser(account("ann", "$argon2id$ann"))).GetVersion()
	l.must(create(trustedLogin(1, "bob")))
	put := func(expected uint64, by *fsmpb.Caller) *fsmpb.Command {
		return putSecondFactors(&fsmpb.PutSecondFactors{
			User: "ann", ExpectedVersion: &expected, Reason: fsmpb.PutSecondFactors_REASON_USED, Caller: by,
			Factors: &fsmpb.SecondFactors{Passkeys: []*fsmpb.Passkey{{Id: []byte("id")}}},
		})
	}
	l.wantCode(put(0, callerKey(1)), session.CodeForbidden)
	l.wantCode(put(0, verified("ann", version+1)), session.CodeConflict)
	for range 2 {
		expected := l.m.SecondFactors("ann").GetVersion()
		first, second := l.must(put(expected, verified("ann", version))), l.must(put(expected, verified("ann", version)))
		if first.GetCount() != 1 || second.GetCount() != 0 {
			t.Errorf("at version %d: got the counts %d and %d, want 1 and 0", expected, first.GetCount(), second.GetCount())
		}
	}
	l.wantCode(create(&fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(2)), Id: bytesOf(idOf(2)), User: "ann", UserVersion: version, PasswordOnly: true,
	}), session.CodeConflict)

	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	if _, found := l.m.User("ann"); found || len(l.m.ListEnrolledUsers("", 1)) != 0 {
		t.Error("the second factors of a deleted account remain")
	}
}
