package servicetest_test

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// cookieLife is the cookie lifetime of a device-bound session in these tests.
const cookieLife = contract.DefaultDeviceCookie

func (e *env) bindTo(d *testutil.Device, i session.IssuedSession) session.IssuedSession {
	e.Helper()
	bound, err := e.other.BindDevice(e.Context(), contract.Call{}, contract.DeviceProof{Token: d.Register(i.Registration)})
	e.ok("bind the session", err)
	if bound.ID != i.ID || bound.Key == i.Key || !bound.DeviceBound || bound.CookieLifetime != cookieLife ||
		bound.Registration != "" {
		e.Errorf("bound: %+v", bound)
	}
	return bound
}

// refresh requests the next key as a browser does: first without a proof.
func (e *env) refresh(on nodetest.Service, d *testutil.Device, i session.IssuedSession) session.IssuedSession {
	e.Helper()
	requested, err := on.RefreshDevice(e.Context(), contract.Call{}, contract.DeviceProof{Session: i.ID})
	e.ok("request a challenge", err)
	if requested.Challenge == "" || !requested.Key.IsZero() {
		e.Fatalf("the response without a proof: %+v", requested)
	}
	response, err := on.RefreshDevice(
		e.Context(), contract.Call{}, contract.DeviceProof{Session: i.ID, Token: d.Refresh(requested.Challenge)},
	)
	e.ok("refresh", err)
	if response.Challenge != "" || response.ID != i.ID {
		e.Fatalf("the response to a valid proof: %+v", response)
	}
	return response.IssuedSession
}

func boundDevices(e *env) {
	e.policy("web", session.PolicyChange{DeviceBound: ptr(session.DeviceOffer), IdleTimeout: ptr(2 * time.Hour)})
	device := testutil.NewDevice()
	first := e.loginUnder("ada", "web")
	second := e.bindTo(device, first)
	e.wantValid("the login's key, for requests in flight", first)
	e.wantValid("the key of the binding", second)
	_, err := e.s.Rotate(e.Context(), with(second))
	e.wantCode("rotate without the device", err, session.CodeForbidden)
	if c := e.wantValid("a bound session", second); !c.DeviceBound || c.Rotate {
		e.Errorf("shown as %+v", c)
	}
	e.advance(cookieLife - time.Minute)
	third := e.refresh(e.other, device, second)
	e.wantValid("the earlier key, if the response was lost", second)
	e.advance(2 * time.Minute)
	for range 2 {
		_, err = e.s.Check(e.Context(), with(second))
		e.wantCode("a copied cookie after its time", err, session.CodeUnauthenticated)
	}
	_, err = e.s.Logout(e.Context(), with(first))
	e.ok("log out with it", err)
	e.wantValid("the owner", third)
	e.advance(time.Hour)
	_, err = e.s.Check(e.Context(), with(third))
	e.wantCode("the owner's cookie, an hour later", err, session.CodeUnauthenticated)
	fourth := e.refresh(e.s, device, third)
	e.wantValid("after its proof", fourth)
	_, err = e.s.Logout(e.Context(), with(fourth))
	e.ok("log out", err)
	for _, s := range []nodetest.Service{e.s, e.other} {
		_, err = s.RefreshDevice(e.Context(), contract.Call{}, contract.DeviceProof{Session: first.ID})
		e.wantCode("refresh after the logout", err, session.CodeUnauthenticated)
	}
}

func wrongDevices(e *env) {
	e.policy("web", session.PolicyChange{DeviceBound: ptr(session.DeviceOffer)})
	if plain := e.trustedLogin(session.Login{User: "ada"}); plain.Registration != "" {
		e.Errorf("a session of another policy can be bound")
	}
	device, thief := testutil.NewDevice(), testutil.NewDevice()
	i := e.loginUnder("ada", "web")
	rejected := func(what, token string) {
		e.Helper()
		_, err := e.s.BindDevice(e.Context(), contract.Call{}, contract.DeviceProof{Token: token})
		e.wantCode(what, err, session.CodeUnauthenticated)
	}
	rejected("no proof", "")
	rejected("another challenge", device.Register("x"))
	rejected("the challenge of another user's session", device.Register(i.Registration[:30]+i.Registration[31:]))
	bound := e.bindTo(device, i)
	rejected("the same proof again", thief.Register(i.Registration))

	requested, err := e.s.RefreshDevice(e.Context(), contract.Call{}, contract.DeviceProof{Session: i.ID})
	e.ok("request a challenge", err)
	stolen := contract.DeviceProof{Session: i.ID, Token: thief.Refresh(requested.Challenge)}
	_, err = e.s.RefreshDevice(e.Context(), contract.Call{}, stolen)
	e.wantCode("another device's proof", err, session.CodeUnauthenticated)
	proof := contract.DeviceProof{Session: i.ID, Token: device.Refresh(requested.Challenge)}
	response, err := e.s.RefreshDevice(e.Context(), contract.Call{}, proof)
	e.ok("refresh", err)
	again, err := e.other.RefreshDevice(e.Context(), contract.Call{}, proof) // as a browser does after a lost response
	e.ok("the same proof again", err)
	if again.Challenge == "" || again.Challenge == requested.Challenge || !again.Key.IsZero() {
		e.Errorf("one proof has got two keys: %+v", again)
	}
	e.wantValid("after all that", response.IssuedSession)
	e.wantValid("the key before", bound)
	e.advance(contract.DeviceChallengeLifetime)
	late, err := e.s.RefreshDevice(
		e.Context(), contract.Call{}, contract.DeviceProof{Session: i.ID, Token: device.Refresh(again.Challenge)},
	)
	e.ok("an old challenge", err)
	if late.Challenge == "" {
		e.Errorf("an old challenge was taken")
	}
}

func requiredDevices(e *env) {
	e.policy("web", session.PolicyChange{DeviceBound: ptr(session.DeviceRequire)})
	able, unable := e.loginUnder("ada", "web"), e.loginUnder("bob", "web")
	bound := e.bindTo(testutil.NewDevice(), able)
	e.wantValid("before the time to register is over", unable)
	e.advance(contract.DeviceRegistrationTime)
	e.wantValid("a bound session", bound)
	e.wantInvalid("one that no device was bound to", unable)
}
