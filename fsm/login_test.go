package fsm_test

import (
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func TestSession_NumbersAreNotReused(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range 5 {
		l.must(create(trustedLogin(i, "ann")))
	}
	for i := range 5 {
		l.must(revokeKey(i))
	}
	if _, ok := l.m.User("ann"); ok {
		t.Fatal("the record of an unknown user outlives its sessions")
	}
	if n := l.must(create(trustedLogin(10, "ann"))).GetSession().Number; n != 6 {
		t.Fatalf("number %d, want 6", n)
	}
	if n := l.must(create(trustedLogin(11, "bob"))).GetSession().Number; n != 6 {
		t.Fatalf("number %d, want 6: one that any dropped user may have had", n)
	}
}

// loginRequest makes the command that logs a user in by password.
func loginRequest(n int, user string, version uint64) *fsmpb.Command {
	return create(&fsmpb.CreateSession{KeyHash: bytesOf(keyOf(n)), Id: bytesOf(idOf(n)), User: user, UserVersion: version})
}

func TestLogin_RequiresVerifiedVersion(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("ann", "old"))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	l.wantCode(loginRequest(2, "ann", v-1), codeConflict)
	l.wantCode(loginRequest(2, "unknown", 0), codeConflict)
	l.must(create(trustedLogin(3, "visitor")))
	l.wantCode(loginRequest(2, "visitor", 0), codeConflict)
	w := l.must(update(&fsmpb.PutUser{Name: "ann", Disabled: ptr(true)})).GetVersion()
	l.wantCode(loginRequest(2, "ann", v), codeConflict)
	l.wantCode(loginRequest(2, "ann", w), codeConflict)
	l.wantCode(create(trustedLogin(2, "ann")), codeForbidden)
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
	l.must(external(1, "xan", 0, "", false)) // a user without an account
	l.must(external(2, "xan", 0, "night", true))
	l.must(external(3, "ann", without, "", false))
	for name, c := range map[string]*fsmpb.Command{
		"the cluster's own password is bypassed": external(9, "own", withPassword, "", false),
		"the account was not looked at":          external(9, "ann", 0, "", false),
		"the account was another":                external(9, "ann", without-1, "", false),
		"no version without an account":          external(9, "xan", 5, "", false),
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

// Only a service or an admin may set a session's provider identity.
func TestLogin_UsersCannotSetIdentity(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	version := l.must(putUser(account("ann", "$hash"))).GetVersion()
	c := &fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(1)), Id: bytesOf(idOf(1)), User: "ann", UserVersion: version, SubjectHash: identityOf(1),
	}
	l.wantCode(create(c), session.CodeForbidden)
	c.Caller = system()
	l.must(create(c))
	l.wantCode(endIdentity(&fsmpb.RevokeIdentity{SubjectHash: identityOf(1), Caller: callerKey(1)}), session.CodeForbidden)
}

// providerLogin is an admin's login through an identity provider. It is due after 5 minutes, and expires after 10.
func providerLogin(n int, user string) *fsmpb.CreateSession {
	return &fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(n)), Id: bytesOf(idOf(n)), User: user, SubjectHash: identityOf(170),
		External: &fsmpb.ExternalLogin{
			Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role_ROLE_ADMIN}}, AuthMs: start - 1000,
			Provider: &fsmpb.ProviderSession{Tokens: []byte("first"), DueMs: start + 300_000},
			Pin:      &fsmpb.Pin{Issuer: "https://id.example", Subject: "s-1"},
			Claims:   &fsmpb.Claims{Groups: []string{"ops"}, DisplayName: "Ann Lee", ExpiryMs: start + 600_000},
		},
	}
}
