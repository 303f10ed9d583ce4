package fsm_test

import (
	"errors"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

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

// A login can replace one session and revoke another that already ends with the first.
func TestLogin_RevokesDelegatedOfReplaced(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 60_000, 0, 0)))
	l.apply(create(trustedLogin(1, "ann")), delegate(delegation(1, 2)), create(trustedLogin(4, "bob")))
	c := trustedLogin(9, "ann")
	c.Replaces, c.RevokeId = bytesOf(keyOf(1)), bytesOf(idOf(2))
	l.must(create(c))
	wantAlive(t, l, "after the login", "49")
	wantAlive(t, &log{m: restored(t, snapshotOf(t, l.m), fsm.Options{})}, "after a restore", "49")
}
