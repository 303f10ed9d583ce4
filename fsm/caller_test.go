package fsm_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// setRoles changes a user's roles and returns its version.
func (l *log) setRoles(user string, roles ...fsmpb.Role) uint64 {
	l.t.Helper()
	return l.must(update(&fsmpb.PutUser{Name: user, Roles: &fsmpb.RoleList{Roles: roles}})).GetVersion()
}

// wantRoles checks a session's roles and its Rotate flag.
func (l *log) wantRoles(key int, rotate bool, want ...session.Role) {
	l.t.Helper()
	r, ok := l.m.SessionByKey(keyOf(key))
	if !ok || !slices.Equal(r.Roles, want) || r.Rotate != rotate {
		l.t.Fatalf("key %d: %v, roles %v, rotate %v; want roles %v, rotate %v", key, ok, r.Roles, r.Rotate, want, rotate)
	}
}

// A gained role needs a rotation, whose old key expires at once. A lost role applies immediately.
func TestRoles_GainNeedsRotation(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	l.must(putUser(account("root", "hash", admin)))
	v := l.must(putUser(account("ann", "hash", plain))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	l.setRoles("ann", plain, admin)
	l.wantRoles(1, true, session.RoleUser)
	l.wantCode(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: callerKey(1, admin)}), codeForbidden)
	r := l.must(rotate(rotationRequest(1, 2)))
	if !slices.Equal(r.GetSession().Roles, []fsmpb.Role{admin, plain}) || r.GetSession().Rotate {
		t.Fatalf("the rotation returned %v", r)
	}
	l.wantRoles(2, false, session.RoleAdmin, session.RoleUser)
	l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: callerKey(2, admin)}))
	if _, ok := l.m.SessionByKey(keyOf(1)); ok {
		t.Fatal("the key from before has come to an admin's session")
	}
	l.setRoles("ann", plain)
	l.wantRoles(2, true, session.RoleUser)
	l.wantCode(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: callerKey(2, admin)}), codeForbidden)
	l.must(rotate(rotationRequest(2, 3))) // a loss is no reason to end the old key at once
	l.wantRoles(3, false, session.RoleUser)
	l.wantRoles(2, true, session.RoleUser)
	l.setRoles("ann", admin)
	l.wantRoles(3, true, session.RoleUser)
}

// A gained role ends the grace periods of all earlier keys, which would otherwise lead to the new rights.
func TestRoles_GainEndsGracePeriods(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	v := l.must(putUser(account("ann", "hash", plain))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	l.must(rotate(rotationRequest(1, 2)))
	l.setRoles("ann", service)
	l.must(rotate(rotationRequest(2, 3)))
	l.wantRoles(3, false, session.RoleService)
	for _, key := range []int{1, 2} {
		if _, ok := l.m.SessionByKey(keyOf(key)); ok {
			t.Fatalf("key %d works", key)
		}
	}
	if ended := l.apply(touch(1)).Ended; len(ended) != 1 || ended[0].Cause != fsm.CauseReused {
		t.Fatalf("ended %+v", ended)
	}
}

// Roles are nested: an admin demoted to service has a service's rights, before and after a rotation.
func TestRoles_EffectiveAreIntersection(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after []fsmpb.Role
		want          []session.Role
	}{
		{[]fsmpb.Role{admin}, []fsmpb.Role{plain}, []session.Role{"user"}},
		{[]fsmpb.Role{admin}, []fsmpb.Role{service}, []session.Role{"service"}},
		{[]fsmpb.Role{plain}, []fsmpb.Role{admin}, []session.Role{"user"}},
		{[]fsmpb.Role{service}, []fsmpb.Role{admin}, []session.Role{"service"}},
		{[]fsmpb.Role{admin, service, plain}, []fsmpb.Role{service, plain}, []session.Role{"service", "user"}},
		{[]fsmpb.Role{service}, []fsmpb.Role{plain}, []session.Role{"user"}},
	} {
		l := newLog(t, fsm.Options{})
		l.must(putUser(account("root", "hash", admin)))
		v := l.must(putUser(account("ann", "hash", c.before...))).GetVersion()
		l.must(loginRequest(1, "ann", v))
		l.setRoles("ann", c.after...)
		l.wantRoles(1, true, c.want...)
	}
}

// A session from a trusted login never gains roles that the user gets later, however often it rotates.
func TestRoles_TrustedLoginGainsNothing(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	v := l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_CREATE,
		Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{admin}}, Caller: system()})).
		GetVersion()
	l.wantRoles(1, false, session.RoleUser)
	l.must(rotate(rotationRequest(1, 2)))
	l.wantRoles(2, false, session.RoleUser)
	trusted := rotationRequest(2, 3)
	trusted.Caller, trusted.Reauthentication = system(), &fsmpb.Reauthentication{Trusted: true}
	l.wantCode(rotate(trusted), codeForbidden) // an admin cannot reauthenticate without a password
	proved := rotationRequest(2, 3)
	proved.Reauthentication = &fsmpb.Reauthentication{UserVersion: v}
	l.must(rotate(proved))
	l.wantRoles(3, false, session.RoleAdmin)
}

func TestReauthenticate_RotatesAndSetsAuthTime(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	v := l.must(putUser(account("ann", "hash", plain))).GetVersion()
	made := l.must(loginRequest(1, "ann", v)).GetSession()
	if made.AuthMs != start || !slices.Equal(made.Methods, []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD}) {
		t.Fatalf("created %v", made)
	}
	l.clock += 5000
	l.must(rotate(rotationRequest(1, 2)))
	retry := func(key, successor int, version uint64) *fsmpb.RotateSession {
		c := rotationRequest(key, successor)
		c.Reauthentication = &fsmpb.Reauthentication{UserVersion: version}
		return c
	}
	l.wantCode(rotate(retry(1, 3, v)), codeConflict) // the holder of the successor would lose its key
	l.wantCode(rotate(retry(2, 3, v-1)), codeConflict)
	if r, _ := l.m.SessionByKey(keyOf(2)); r.AuthMS != start {
		t.Fatalf("authenticated at %d without a password", r.AuthMS)
	}
	r := l.must(rotate(retry(2, 3, v))).GetSession()
	if r.AuthMs != start+5000 || r.CreatedMs != start {
		t.Fatalf("reauthenticated: %v", r)
	}
	trusted := rotationRequest(3, 4)
	trusted.Caller, trusted.Reauthentication = system(), &fsmpb.Reauthentication{Trusted: true}
	l.clock += 100
	r = l.must(rotate(trusted)).GetSession()
	if r.AuthMs != start+5100 ||
		!slices.Equal(r.Methods, []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD, fsmpb.Method_METHOD_SERVICE}) {
		t.Fatalf("trusted reauthentication: %v", r)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	if r, ok := l.m.SessionByKey(keyOf(4)); !ok || r.AuthMS != start+5100 || len(r.Methods) != 2 {
		t.Fatalf("restored: %+v", r)
	}
	for _, key := range []int{1, 2, 3} {
		if _, ok := l.m.SessionByKey(keyOf(key)); ok {
			t.Fatalf("key %d from before works", key)
		}
	}
}

// A login that replaces a session always ends it, and inherits its attributes if the user is the same.
func TestLogin_ReplacesSession(t *testing.T) {
	t.Parallel()
	attributes := func(pairs ...string) (out []*fsmpb.Attribute) {
		for i := 0; i < len(pairs); i += 2 {
			out = append(out, &fsmpb.Attribute{Name: pairs[i], Value: []byte(pairs[i+1])})
		}
		return out
	}
	for name, c := range map[string]struct {
		user string
		want []*fsmpb.Attribute
	}{
		"the same user": {"ann", attributes("cart", "[1]", "lang", `"fr"`)},
		"another user":  {"bob", attributes("lang", `"fr"`)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			first := trustedLogin(1, "ann")
			first.Attributes = attributes("cart", "[1]", "lang", `"de"`)
			l.must(create(first))
			second := trustedLogin(2, c.user)
			second.Replaces, second.Attributes = bytesOf(keyOf(1)), attributes("lang", `"fr"`)
			applied := l.apply(create(second))
			got := applied.Batches[0].Results[0].GetSession()
			if len(got.GetAttributes()) != len(c.want) {
				t.Fatalf("got %v", got)
			}
			for i, a := range c.want {
				if got.Attributes[i].Name != a.Name || string(got.Attributes[i].Value) != string(a.Value) {
					t.Fatalf("got %v, want %v", got.Attributes, c.want)
				}
			}
			if len(applied.Ended) != 1 || applied.Ended[0].Cause != fsm.CauseReplaced || applied.Ended[0].User != "ann" {
				t.Fatalf("ended %+v", applied.Ended)
			}
			l.wantLive(1, false)
			l.wantLive(2, true)
			if st := l.m.Stats(); st.Sessions != 1 || st.UsersWithoutAccount != 1 {
				t.Fatalf("left: %+v", st)
			}
		})
	}
}

// Creating an API key from a browser session keeps that session and its attributes. A superseded key still revokes its
// session.
func TestLogin_PermanentReplacesNothing(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"ann", "bob"} {
		l := newLog(t, fsm.Options{})
		l.must(putPolicy(allowing(timers("keys", 60_000, 0, 0))))
		l.must(merge("keys", func(c *fsmpb.PutPolicy) { c.SingleSession, c.RotateGraceMs = ptr(true), ptr(int64(0)) }))
		browser := trustedLogin(1, "ann")
		browser.Policy, browser.Attributes = "keys", []*fsmpb.Attribute{{Name: "cart", Value: []byte("[1]")}}
		l.must(create(browser))
		permanent := func(n int) *fsmpb.CreateSession {
			c := trustedLogin(n, user)
			c.Policy, c.Permanent, c.Replaces, c.CarriedDigest = "keys", true, bytesOf(keyOf(1)), digestInheritedAttributeBlob()
			return c
		}
		if made := l.must(create(permanent(2))).GetSession(); len(made.GetAttributes()) != 0 {
			t.Errorf("%s's API key has %v", user, made.Attributes)
		}
		if r, lives := l.m.SessionByKey(keyOf(1)); !lives || len(r.Attributes) != 1 {
			t.Errorf("%s: the browser's session: lives %v with %v", user, lives, r.Attributes)
		}
		l.must(rotate(rotationRequest(1, 3)))
		l.clock++
		l.must(create(permanent(4)))
		l.wantLive(3, false)
		l.wantLive(2, true)
	}
}

// A program may send its API key with every request, including a login.
func TestLogin_KeepsPermanentSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(allowing(timers("keys", 60_000, 0, 0))))
	child := trustedLogin(1, "ann")
	child.Policy, child.Permanent, child.Attributes = "keys", true, []*fsmpb.Attribute{
		{Name: "cart", Value: []byte("[1]")},
	}
	l.must(create(child))
	usual := trustedLogin(2, "ann")
	usual.Replaces = bytesOf(keyOf(1))
	if made := l.must(create(usual)).GetSession(); len(made.GetAttributes()) != 0 {
		t.Errorf("the new session has %v", made.Attributes)
	}
	l.wantLive(1, true)
	l.wantLive(2, true)
}

// A failed login ends nothing.
func TestLogin_FailureKeepsSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	credentials := fsm.Attribute{Name: contract.CredentialsAttribute, Value: []byte("1")}
	for _, change := range []func(c *fsmpb.CreateSession){
		func(c *fsmpb.CreateSession) { c.Policy = "missing" },
		func(c *fsmpb.CreateSession) { c.Caller = callerKey(1) },
		func(c *fsmpb.CreateSession) { c.KeyHash = bytesOf(keyOf(1)) },
		func(c *fsmpb.CreateSession) { c.Replaces = c.Replaces[1:] },
		func(c *fsmpb.CreateSession) { c.CarriedDigest = digestInheritedAttributeBlob(credentials) },
		func(c *fsmpb.CreateSession) { c.CarriedDigest = digestInheritedAttributeBlob()[1:] },
	} {
		c := trustedLogin(2, "ann")
		c.Replaces = bytesOf(keyOf(1))
		change(c)
		if r := l.do(create(c)); codeOf(r) == codeOK {
			t.Fatalf("got %v", r)
		}
		l.wantLive(1, true)
	}
}

// The credentials were patched between the node's read and the login, which would undo the patch. Attributes that Apply
// carries over itself have their latest values.
func TestLogin_StaleAttributesAreOutdated(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	change := func(name, value string) {
		t.Helper()
		l.must(patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Caller: system(),
			Changes: []*fsmpb.AttributeChange{{Name: name, Value: []byte(value)}}}))
	}
	change("cart", "1")
	change(contract.CredentialsAttribute, "1")
	c := trustedLogin(2, "ann")
	c.Replaces, c.CarriedDigest = bytesOf(keyOf(1)), digestInheritedAttributeBlob()
	r := l.do(create(c))
	if !errors.Is(fsm.ResultError(r), fsm.OutdatedCarried) {
		t.Fatalf("got %v", r)
	}
	l.wantLive(1, true)
	other := trustedLogin(3, "bob") // inherits nothing from another user
	other.CarriedDigest = c.CarriedDigest
	l.must(create(other))
	c.CarriedDigest = digestInheritedAttributeBlob(fsm.Attribute{Name: contract.CredentialsAttribute, Value: []byte("1")})
	change("cart", "2")
	after := l.must(create(c)).GetSession().GetAttributes()
	if len(after) != 2 || string(after[0].Value) != "2" || string(after[1].Value) != "1" {
		t.Fatalf("got %v", after)
	}
	l.wantLive(1, false)
}
