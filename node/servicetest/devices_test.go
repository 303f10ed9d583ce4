package servicetest_test

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// cookieLife is how long the cookie of a bound session lives here.
const cookieLife = session.DefaultDeviceCookie

func (e *env) bindTo(d *testutil.Device, i session.Issued) session.Issued {
	e.Helper()
	bound, err := e.other.BindDevice(e.Context(), session.Call{}, session.DeviceProof{Token: d.Register(i.Registration)})
	e.ok("bind the session", err)
	if bound.ID != i.ID || bound.Key == i.Key || !bound.DeviceBound || bound.CookieLife != cookieLife ||
		bound.Registration != "" {
		e.Errorf("bound: %+v", bound)
	}
	return bound
}

// refresh asks for the next key as a browser does: without a proof first.
func (e *env) refresh(on nodetest.Service, d *testutil.Device, i session.Issued) session.Issued {
	e.Helper()
	asked, err := on.RefreshDevice(e.Context(), session.Call{}, session.DeviceProof{Session: i.ID})
	e.ok("ask for a challenge", err)
	if asked.Challenge == "" || !asked.Key.IsZero() {
		e.Fatalf("an answer without proof: %+v", asked)
	}
	answer, err := on.RefreshDevice(
		e.Context(), session.Call{}, session.DeviceProof{Session: i.ID, Token: d.Refresh(asked.Challenge)},
	)
	e.ok("refresh", err)
	if answer.Challenge != "" || answer.ID != i.ID {
		e.Fatalf("an answer to a good proof: %+v", answer)
	}
	return answer.Issued
}

func boundDevices(e *env) {
	e.policy("web", session.PolicyChange{DeviceBound: ptr(session.DeviceOffer), IdleTimeout: ptr(2 * time.Hour)})
	device := testutil.NewDevice()
	first := e.under("ada", "web")
	second := e.bindTo(device, first)
	e.alive("the log-in's key, in requests under way", first)
	e.alive("the key of the binding", second)
	_, err := e.s.Rotate(e.Context(), with(second))
	e.code("rotate without the device", err, session.CodeForbidden)
	if c := e.alive("a bound session", second); !c.DeviceBound || c.Rotate {
		e.Errorf("shown as %+v", c)
	}
	e.pass(cookieLife - time.Minute)
	third := e.refresh(e.other, device, second)
	e.alive("the earlier key, if the answer was lost", second)
	e.pass(2 * time.Minute)
	for range 2 {
		_, err = e.s.Check(e.Context(), with(second))
		e.code("a copied cookie after its time", err, session.CodeUnauthenticated)
	}
	_, err = e.s.Logout(e.Context(), with(first))
	e.ok("log out with it", err)
	e.alive("the owner", third)
	e.pass(time.Hour)
	_, err = e.s.Check(e.Context(), with(third))
	e.code("the owner's cookie, an hour later", err, session.CodeUnauthenticated)
	fourth := e.refresh(e.s, device, third)
	e.alive("after its proof", fourth)
	_, err = e.s.Logout(e.Context(), with(fourth))
	e.ok("log out", err)
	for _, s := range []nodetest.Service{e.s, e.other} {
		_, err = s.RefreshDevice(e.Context(), session.Call{}, session.DeviceProof{Session: first.ID})
		e.code("refresh after the log-out", err, session.CodeUnauthenticated)
	}
}

func wrongDevices(e *env) {
	e.policy("web", session.PolicyChange{DeviceBound: ptr(session.DeviceOffer)})
	if plain := e.vouched(session.Login{User: "ada"}); plain.Registration != "" {
		e.Errorf("a session of another policy can be bound")
	}
	device, thief := testutil.NewDevice(), testutil.NewDevice()
	i := e.under("ada", "web")
	refused := func(what, token string) {
		e.Helper()
		_, err := e.s.BindDevice(e.Context(), session.Call{}, session.DeviceProof{Token: token})
		e.code(what, err, session.CodeUnauthenticated)
	}
	refused("no proof", "")
	refused("another challenge", device.Register("x"))
	refused("the challenge of a session of somebody else", device.Register(i.Registration[:30]+i.Registration[31:]))
	bound := e.bindTo(device, i)
	refused("the same proof again", thief.Register(i.Registration))

	asked, err := e.s.RefreshDevice(e.Context(), session.Call{}, session.DeviceProof{Session: i.ID})
	e.ok("ask for a challenge", err)
	stolen := session.DeviceProof{Session: i.ID, Token: thief.Refresh(asked.Challenge)}
	_, err = e.s.RefreshDevice(e.Context(), session.Call{}, stolen)
	e.code("another device's proof", err, session.CodeUnauthenticated)
	proof := session.DeviceProof{Session: i.ID, Token: device.Refresh(asked.Challenge)}
	answer, err := e.s.RefreshDevice(e.Context(), session.Call{}, proof)
	e.ok("refresh", err)
	again, err := e.other.RefreshDevice(e.Context(), session.Call{}, proof) // as a browser does that got no answer
	e.ok("the same proof again", err)
	if again.Challenge == "" || again.Challenge == asked.Challenge || !again.Key.IsZero() {
		e.Errorf("one proof has got two keys: %+v", again)
	}
	e.alive("after all that", answer.Issued)
	e.alive("the key before", bound)
	e.pass(session.DeviceChallengeLifetime)
	late, err := e.s.RefreshDevice(
		e.Context(), session.Call{}, session.DeviceProof{Session: i.ID, Token: device.Refresh(again.Challenge)},
	)
	e.ok("an old challenge", err)
	if late.Challenge == "" {
		e.Errorf("an old challenge was taken")
	}
}

func requiredDevices(e *env) {
	e.policy("web", session.PolicyChange{DeviceBound: ptr(session.DeviceRequire)})
	able, unable := e.under("ada", "web"), e.under("bob", "web")
	bound := e.bindTo(testutil.NewDevice(), able)
	e.alive("before the time to register is over", unable)
	e.pass(session.DeviceRegistrationTime)
	e.alive("a bound session", bound)
	e.dead("one that no device was bound to", unable)
}
