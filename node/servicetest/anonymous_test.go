package servicetest_test

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A service stores a cart in an anonymous session, and the login carries it over under a new key.
func anonymousSessions(e *env) {
	e.policy("web", session.PolicyChange{LimitsChange: session.LimitsChange{MaxSessionsPerUser: ptr(1)}})
	e.service("shop", "web")
	shop := with(e.login("shop"))
	newAnonymous := func(cart string) session.IssuedSession {
		issued, err := e.s.Login(e.Context(), shop, session.Login{
			Anonymous: true, Trusted: true, Policy: "web", Attributes: values("cart", cart), IdempotencyKey: "visit " + cart,
		})
		e.ok("begin a visit", err)
		return issued
	}
	one, other := newAnonymous("[1]"), newAnonymous("[2]") // the per-user limit does not group them
	if !one.Anonymous || one.User != "" || one.ID == other.ID {
		e.Errorf("got %+v and %+v", one.Session, other.Session)
	}
	if again := newAnonymous("[2]"); again.ID != other.ID {
		e.Error("a repeated request created another anonymous session")
	} else {
		other = again
	}
	e.wantAttributes("an anonymous session's", e.wantValid("an anonymous session", one).Attributes, `{"cart":[1]}`)

	// Each anonymous session has its own identity.
	_, err := e.s.GetSession(e.Context(), with(one), other.ID)
	e.wantCode("an anonymous session reads another", err, session.CodeNotFound)
	_, err = e.s.RevokeSession(e.Context(), with(one), other.ID)
	e.wantCode("an anonymous session revokes another", err, session.CodeNotFound)
	recent := with(one)
	recent.MaxAuthAge = time.Hour
	_, err = e.s.Check(e.Context(), recent)
	e.wantCode("an anonymous session is not authenticated", err, session.CodeReauthenticate)

	// Replace it by a trusted login and by a password login.
	over := func(i session.IssuedSession) contract.Call {
		c := shop
		c.Subject = &session.PresentedKey{Key: i.Key, Address: clientAddr}
		return c
	}
	ada, err := e.s.Login(e.Context(), over(one), session.Login{
		User: "ada", Trusted: true, Policy: "web", Attributes: values("new", "true"),
	})
	e.ok("log in over a visit", err)
	if ada.User != "ada" || ada.Anonymous || ada.Key == one.Key {
		e.Errorf("logged in as %+v", ada.Session)
	}
	e.wantAttributes("taken along", ada.Attributes, `{"cart":[1],"new":true}`)
	e.wantInvalid("the anonymous key", one)
	e.user("bob")
	bob, err := e.other.Login(e.Context(), over(other), session.Login{User: "bob", Password: password("bob")})
	e.ok("log in by password over a visit", err)
	e.wantAttributes("taken along", bob.Attributes, `{"cart":[2]}`)
	e.wantInvalid("the other anonymous key", other)

	eve, err := e.s.Login(e.Context(), over(ada), session.Login{User: "eve", Trusted: true})
	e.ok("log in over another user", err)
	e.wantAttributes("of another user", eve.Attributes, `{}`)

	for what, wrong := range map[string]session.Login{
		"with a name": {Anonymous: true, Trusted: true, User: "ada"}, "with a password": {Anonymous: true, Password: "x"},
		"that stays": {Anonymous: true, Trusted: true, Permanent: true},
	} {
		_, err := e.s.Login(e.Context(), shop, wrong)
		e.wantCode("an anonymous session "+what, err, session.CodeInvalid)
	}
	_, err = e.s.Login(e.Context(), with(bob), session.Login{Anonymous: true, Trusted: true})
	e.wantCode("a user creates an anonymous session", err, session.CodeForbidden)
	_, err = e.s.Login(e.Context(), contract.Call{Operator: true}, session.Login{Anonymous: true, Trusted: true})
	e.wantCode("the operator creates an anonymous session", err, session.CodeInvalid)
}
