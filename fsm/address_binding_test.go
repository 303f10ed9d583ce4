package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func TestBindAddress_Strict(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	strict := func(p *fsmpb.PutPolicy) { p.BindAddress = fsmpb.AddressBinding_ADDRESS_BINDING_STRICT }
	l.must(with(timers("default", 10_000, 0, 0), strict))
	l.must(putUser(account("root", "hash", fsmpb.Role_ROLE_ADMIN)))
	l.wantCode(create(trustedLogin(1, "ann")), codeInvalid) // there is nothing to bind it to
	from := func(n int, user string, address []byte) *fsmpb.Command {
		c := trustedLogin(n, user)
		c.Address = address
		return create(c)
	}
	l.must(from(1, "ann", goldenAddress(1)))
	root := loginRequest(2, "root", 12)
	root.GetCreateSession().Address = goldenAddress(2)
	l.must(root)
	at := func(address []byte) *fsmpb.Command {
		c := touch(1)
		c.GetTouchSession().Address = address
		return c
	}
	l.clock += 5000
	for _, wrong := range [][]byte{goldenAddress(2), nil} {
		if r := l.do(at(wrong)); codeOf(r) != codeUnauthenticated || fieldOf(r) != fieldOf(l.do(touch(77))) {
			t.Fatalf("at %v: %v, want the result for an unknown key", wrong, r)
		}
		l.wantCode(patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Address: wrong}), codeUnauthenticated)
	}
	// A service's own key is bound too, even in a trusted login.
	by := trustedLogin(3, "bob")
	by.Address, by.Caller = goldenAddress(3), callerKey(2, fsmpb.Role_ROLE_ADMIN)
	by.Caller.Address = goldenAddress(9)
	l.wantCode(create(by), codeUnauthenticated)
	if st := l.must(at(goldenAddress(1))).GetSession(); st.LastUseMs != l.clock {
		t.Fatalf("at the right address: %v", st)
	}
	// A logout always reports success, so it must take effect from any address.
	if r := l.must(revokeKey(1)); r.GetCount() != 1 {
		t.Fatalf("logout: %v", r)
	}
	l.endsAt(2, start+10_000, fsm.CauseIdle) // nothing at the wrong address kept it alive
}

// A retried login issues a new key for the first session. At another address that key would be invalid, and the first
// key lost.
func TestBindAddress_RejectsRetryFromOtherAddress(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(
		with(
			timers("default", 10_000, 0, 0),
			func(p *fsmpb.PutPolicy) { p.BindAddress = fsmpb.AddressBinding_ADDRESS_BINDING_STRICT },
		),
	)
	at := func(n int, address []byte) *fsmpb.Command {
		c := trustedLogin(n, "ann")
		c.Address, c.Idempotency = address, &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(100)), BodyHash: bytesOf(keyOf(101))}
		return create(c)
	}
	l.must(at(1, goldenAddress(1)))
	l.clock += 5000
	if r := l.do(at(2, goldenAddress(2))); codeOf(r) != session.CodeIdempotencyMismatch ||
		fieldOf(r) != "Idempotency-Key" {
		t.Fatalf("at another address: %v", r)
	}
	l.wantLive(1, true)
	l.wantLive(2, false)
	if r, _ := l.m.SessionByKey(keyOf(1)); r.LastUseMS != start {
		t.Fatalf("a login at a wrong address counted as a use: %+v", r)
	}
	if r := l.must(at(3, goldenAddress(1))); !r.Repeated {
		t.Fatalf("at the right address: %v", r)
	}
	if _, ok := l.m.SessionByKey(keyOf(1)); ok {
		t.Fatal("the first key opens the session still")
	}
}

// An active session follows its policy, but one without a known address is never bound.
func TestBindAddress_FollowsPolicy(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	known := trustedLogin(1, "ann")
	known.Address = goldenAddress(1)
	l.must(create(known))
	l.must(create(trustedLogin(2, "ann")))
	for _, c := range []struct {
		binding fsmpb.AddressBinding
		want    session.Code
	}{
		{fsmpb.AddressBinding_ADDRESS_BINDING_LOG, codeOK}, {fsmpb.AddressBinding_ADDRESS_BINDING_STRICT,
			codeUnauthenticated},
		{fsmpb.AddressBinding_ADDRESS_BINDING_OFF, codeOK},
	} {
		l.must(merge("default", func(p *fsmpb.PutPolicy) { p.BindAddress = c.binding }))
		l.wantCode(touch(1), c.want)
		l.wantCode(touch(2), codeOK)
	}
}

// A session can request address binding that its policy does not. Its key is then invalid elsewhere.
func TestBindAddress_PerSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	bound := trustedLogin(1, "ann")
	bound.BindAddress = true
	l.wantCode(create(bound), codeInvalid)
	bound.Address = goldenAddress(1)
	if s := l.must(create(bound)).GetSession(); s.BindAddress != fsmpb.AddressBinding_ADDRESS_BINDING_STRICT {
		t.Errorf("got binding %v", s.BindAddress)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	at := func(n byte) *fsmpb.Command {
		return &fsmpb.Command{
			Kind: &fsmpb.Command_TouchSession{
				TouchSession: &fsmpb.TouchSession{KeyHash: bytesOf(keyOf(1)), Address: goldenAddress(n)},
			},
		}
	}
	l.wantCode(at(2), codeUnauthenticated)
	l.must(at(1))
}
