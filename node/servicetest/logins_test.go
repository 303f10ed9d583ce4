package servicetest_test

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

func loginCheckLogout(e *env) {
	e.letBearersWrite(session.DefaultPolicyName)
	e.user("ada")

	i, err := e.s.Login(
		e.Context(),
		contract.Call{Address: clientAddr, UserAgent: "browser"},
		session.Login{User: "ada", Password: password("ada"), Attributes: values("a", "1")},
	)
	e.ok("log in", err)
	if i.Number != 1 || i.User != "ada" || i.Policy != session.DefaultPolicyName || i.ID.IsZero() || i.Key.IsZero() ||
		i.ClientAddress != clientAddr ||
		i.UserAgent != "browser" ||
		i.Permanent {
		e.Errorf("issued %+v", i.Session)
	}
	if !slices.Equal(i.Methods, []session.Method{session.MethodPassword}) || !i.AuthTime.Equal(i.CreatedAt) {
		e.Errorf("proved by %v at %v, created %v", i.Methods, i.AuthTime, i.CreatedAt)
	}
	if now := e.clock.Wall(); !near(i.CreatedAt, now, time.Second) {
		e.Errorf("created at %v, now is %v", i.CreatedAt, now)
	}
	if !near(i.ExpiresAt, i.CreatedAt.Add(policyfield.DefaultIdleTimeout), time.Second) ||
		i.IdleTimeout != policyfield.DefaultIdleTimeout {
		e.Errorf("expires at %v, created %v, idle %v", i.ExpiresAt, i.CreatedAt, i.IdleTimeout)
	}
	for _, s := range e.services {
		c, err := e.check(s, i)
		e.ok("check", err)
		if c.ID != i.ID || c.Number != 1 || c.User != "ada" || !slices.Equal(c.Roles, []session.Role{session.RoleUser}) ||
			c.Rotate ||
			c.AttributesVersion != i.AttributesVersion {
			e.Errorf("checked %+v", c)
		}
		e.wantAttributes("check", c.Attributes, `{"a":1}`)
	}
	second := e.login("ada")
	if second.Number != 2 || second.ID == i.ID || second.Key == i.Key {
		e.Errorf("the second session %+v", second.Session)
	}
	_, err = e.other.Logout(e.Context(), with(i))
	e.ok("log out", err)
	e.wantInvalid("after logout", i)
	e.wantValid("the other session", second)
	_, err = e.s.Logout(e.Context(), with(i))
	e.ok("log out again", err)
	_, err = e.s.Touch(e.Context(), with(i))
	e.wantCode("touch after logout", err, session.CodeUnauthenticated)
	_, err = e.s.Rotate(e.Context(), with(i))
	e.wantCode("rotate after logout", err, session.CodeUnauthenticated)
	_, err = e.s.PatchAttributes(e.Context(), with(i), patchOf("a", "2"), nil)
	e.wantCode("patch after logout", err, session.CodeUnauthenticated)
	_, err = e.s.Check(e.Context(), contract.Call{})
	e.wantCode("check without key", err, session.CodeUnauthenticated)
}

func wrongLogins(e *env) {
	e.user("ada")
	e.newUser(session.NewUser{Name: "bob"})
	e.newUser(session.NewUser{Name: "eve", Password: password("eve"), Disabled: true})
	responses := map[string]bool{}
	for _, l := range []session.Login{
		{User: "ada", Password: "wrong"}, {User: "ada"}, {User: "unknown", Password: "wrong"}, {User: "bob", Password: ""},
		{User: "bob", Password: "any"},
		{User: "eve", Password: password("eve")}, {User: "eve", Password: "wrong"},
	} {
		_, err := e.s.Login(e.Context(), contract.Call{Address: clientAddr}, l)
		e.wantCode("log in as "+l.User, err, session.CodeUnauthenticated)
		responses[err.Error()] = true
	}
	if len(responses) != 1 {
		e.Errorf("the errors differ: %v", responses)
	}
}

func namesAreFolded(e *env) {
	made := e.newUser(session.NewUser{Name: "  Ada Lovelace ", Password: password("ada")})
	if made.Name != "ada lovelace" {
		e.Errorf("made %q", made.Name)
	}
	i, err := e.s.Login(
		e.Context(),
		contract.Call{Address: clientAddr},
		session.Login{User: "ADA lovelace\t", Password: password("ada")},
	)
	e.ok("log in", err)
	if i.User != "ada lovelace" {
		e.Errorf("logged in as %q", i.User)
	}
	_, err = e.s.CreateUser(e.Context(), e.admin, session.NewUser{Name: "ADA LOVELACE"})
	e.wantCode("create it again", err, session.CodeExists)
	for _, name := range []string{"straße?ü", "a:b*?[]{}", `"'\`} {
		e.user(name)
		if got := e.login(name); got.User != made.Name && got.User == "" {
			e.Errorf("%q logs in as %q", name, got.User)
		}
	}
}

func trustedLogins(e *env) {
	e.user("app", session.RoleService)
	e.user("ada")
	e.user("root", session.RoleAdmin)
	app, ada := e.login("app"), e.login("ada")
	i, err := e.s.Login(
		e.Context(),
		with(app),
		session.Login{User: "guest", Trusted: true, ClientAddress: otherAddr, UserAgent: "phone"},
	)
	e.ok("a trusted login of an unknown user", err)
	if i.User != "guest" || i.ClientAddress != otherAddr || i.UserAgent != "phone" ||
		!slices.Equal(i.Methods, []session.Method{session.MethodService}) ||
		i.Number != 1 {
		e.Errorf("issued %+v", i.Session)
	}
	i, err = e.s.Login(e.Context(), with(app), session.Login{User: "ada", Trusted: true})
	e.ok("a trusted login of an account", err)
	if i.ClientAddress.IsValid() || i.Number != 2 {
		e.Errorf("issued %+v: the service's own address is not its user's", i.Session)
	}
	_, err = e.s.Login(e.Context(), with(app), session.Login{User: "root", Trusted: true})
	e.wantCode("a trusted login of an admin", err, session.CodeForbidden)
	_, err = e.s.Login(e.Context(), with(app), session.Login{User: "app", Trusted: true})
	e.wantCode("a trusted login of a service", err, session.CodeForbidden)
	_, err = e.s.Login(e.Context(), with(ada), session.Login{User: "bob", Trusted: true})
	e.wantCode("a trusted login by a user", err, session.CodeForbidden)
	_, err = e.s.Login(e.Context(), contract.Call{}, session.Login{User: "bob", Trusted: true})
	e.wantCode("a trusted login without a key", err, session.CodeUnauthenticated)
	_, err = e.s.Login(
		e.Context(),
		contract.Call{Address: clientAddr},
		session.Login{User: "ada", Password: password("ada"), ClientAddress: otherAddr},
	)
	e.wantCode("a user names its client", err, session.CodeInvalid)
	i, err = e.s.Login(e.Context(), contract.Call{Operator: true}, session.Login{User: "ada", Trusted: true})
	e.ok("a trusted login by the operator", err)
	e.wantValid("by the operator", i)
}

func presenting(e *env) {
	e.user("app", session.RoleService)
	e.user("ada")
	app, ada, i := e.login("app"), e.login("ada"), e.loginUnder("guest", "")
	c := with(app)
	c.Subject = &session.PresentedKey{Key: i.Key, Address: otherAddr}
	checked, err := e.other.Check(e.Context(), c)
	e.ok("check a user's key", err)
	if checked.ID != i.ID {
		e.Errorf("got %v, want %v", checked.ID, i.ID)
	}
	_, err = e.s.PatchAttributes(e.Context(), c, patchOf("cart", "[1]"), nil)
	e.ok("patch", err)
	asUser := with(ada)
	asUser.Subject = c.Subject
	_, err = e.s.Check(e.Context(), asUser)
	e.wantCode("a user presents another key", err, session.CodeInvalid)
	_, err = e.s.Logout(e.Context(), asUser)
	e.wantCode("a user logs another key out", err, session.CodeInvalid)
	bad := with(app)
	bad.Subject = &session.PresentedKey{Key: mustKey(e)}
	_, err = e.s.Check(e.Context(), bad)
	e.wantCode("an unknown key", err, session.CodeUnauthenticated)
	if field := fieldOf(err); field != "Hydrastore-Session" {
		e.Errorf("the error is about %q", field)
	}
	_, err = e.s.Check(e.Context(), contract.Call{Key: mustKey(e), Subject: c.Subject})
	e.wantCode("an unknown service", err, session.CodeUnauthenticated)
	if field := fieldOf(err); field != "" {
		e.Errorf("the error is about %q", field)
	}
	_, err = e.s.Check(e.Context(), contract.Call{Operator: true})
	e.wantCode("the operator's own session", err, session.CodeInvalid)
	_, err = e.s.Logout(e.Context(), c)
	e.ok("log the user out", err)
	e.wantInvalid("after the service's logout", i)
	e.wantValid("the service", app)
}

func choosingPolicies(e *env) {
	e.policy("web", session.PolicyChange{IdleTimeout: ptr(5 * time.Minute)})
	e.policy("api", session.PolicyChange{})
	e.newUser(session.NewUser{Name: "ada", Password: password("ada"), Policies: []string{"web", "default"}})
	e.user("bob")
	e.user("app", session.RoleService)
	login := func(user, policy string) (session.IssuedSession, error) {
		return e.s.Login(
			e.Context(),
			contract.Call{Address: clientAddr},
			session.Login{User: user, Password: password(user), Policy: policy},
		)
	}
	i, err := login("ada", "")
	e.ok("the first policy", err)
	if i.Policy != "web" || i.IdleTimeout != 5*time.Minute {
		e.Errorf("issued %+v", i.Session)
	}
	i, err = login("ada", "default")
	e.ok("another one of the user's", err)
	if i.Policy != "default" {
		e.Errorf("issued %+v", i.Session)
	}
	_, err = login("ada", "api")
	e.wantCode("none of the user's", err, session.CodeForbidden)
	_, err = login("bob", "web")
	e.wantCode("not the default", err, session.CodeForbidden)
	_, err = login("bob", "missing")
	e.wantCode("unknown", err, session.CodeInvalid)
	_, err = login("bob", "NOT A NAME")
	e.wantCode("no name", err, session.CodeInvalid)
	_, err = login("app", "api")
	e.wantCode("a service that does not list it", err, session.CodeForbidden)
	e.user("root", session.RoleAdmin)
	_, err = login("root", "api")
	e.ok("an admin chooses", err)
	_, err = login("root", "missing")
	e.wantCode("an admin chooses an unknown one", err, session.CodeInvalid)
	_, err = e.s.Login(e.Context(), byOperator, session.Login{User: "bob", Trusted: true, Policy: "api"})
	e.ok("the operator chooses", err)
	_, err = e.s.CreateUser(e.Context(), e.admin, session.NewUser{Name: "carl", Policies: []string{"missing"}})
	e.wantCode("a user with an unknown policy", err, session.CodeInvalid)
}

func permanentSessions(e *env) {
	e.policy(
		"keys",
		session.PolicyChange{
			IdleTimeout:      ptr(time.Minute),
			PermanentAllowed: ptr(true),
			LimitsChange:     session.LimitsChange{MaxSessionsPerUser: ptr(1)},
		},
	)
	_, err := e.s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Permanent: true})
	e.wantCode("where the policy does not allow it", err, session.CodeForbidden)
	i := e.trustedLogin(session.Login{User: "ada", Policy: "keys", Permanent: true})
	if !i.Permanent || !i.ExpiresAt.IsZero() || i.IdleTimeout != 0 {
		e.Errorf("issued %+v", i.Session)
	}
	e.trustedLogin(session.Login{User: "ada", Policy: "keys", Permanent: true})
	e.loginUnder("ada", "keys") // limits do not count permanent ones
	list, err := e.s.ListSessions(e.Context(), e.admin, session.Filter{User: "ada", Permanent: true},
		session.PageRequest{})
	e.ok("list", err)
	if len(list.Items) != 2 {
		e.Errorf("%d permanent sessions", len(list.Items))
	}
	e.advance(1000 * time.Hour)
	e.admin = with(e.relogin("admin"))
	e.wantValid("after years", i)
	_, err = e.check(e.s, i)
	e.ok("use it", err)
}

// relogin logs the admin in again after its session has expired.
func (e *env) relogin(string) session.IssuedSession {
	e.Helper()
	i, err := e.s.Login(e.Context(), contract.Call{Address: clientAddr},
		session.Login{User: "admin", Password: adminPassword})
	e.ok("log in as admin again", err)
	return i
}

func idempotency(e *env) {
	e.user("app", session.RoleService)
	app := with(e.login("app"))
	l := session.Login{User: "ada", Trusted: true, IdempotencyKey: "request 1", Attributes: values("a", "1")}
	first, err := e.s.Login(e.Context(), app, l)
	e.ok("log in", err)
	again, err := e.other.Login(e.Context(), app, l)
	e.ok("log in again", err)
	if again.ID != first.ID || again.Number != first.Number || again.Key == first.Key {
		e.Errorf("first %v #%d, again %v #%d", first.ID, first.Number, again.ID, again.Number)
	}
	e.wantAttributes("again", again.Attributes, `{"a":1}`)
	e.wantInvalid("the first key", first)
	e.wantValid("the second key", again)
	other := l
	other.Attributes = values("a", "2")
	_, err = e.s.Login(e.Context(), app, other)
	e.wantCode("another body", err, session.CodeIdempotencyMismatch)
	other = l
	other.User = "bob"
	_, err = e.s.Login(e.Context(), app, other)
	e.wantCode("another user", err, session.CodeIdempotencyMismatch)
	third, err := e.s.Login(e.Context(), e.admin, l)
	e.ok("the same key from another caller", err)
	if third.ID == first.ID {
		e.Errorf("it is not the same request")
	}
	_, err = e.s.Logout(e.Context(), with(again))
	e.ok("log out", err)
	fourth, err := e.s.Login(e.Context(), app, l)
	e.ok("after its session has ended", err)
	if fourth.ID == first.ID {
		e.Errorf("the ended session came back")
	}
	own := session.Login{User: "app", Password: password("app"), IdempotencyKey: "request 2"}
	here, err := e.s.Login(e.Context(), contract.Call{Address: clientAddr}, own)
	e.ok("log in by password", err)
	there, err := e.other.Login(e.Context(), contract.Call{Address: otherAddr}, own)
	e.ok("retry from another address", err)
	if there.ID != here.ID {
		e.Errorf("the retry from another address made session %v beside %v", there.ID, here.ID)
	}
	e.advance(contract.IdempotencyLifetime + time.Minute)
	fifth, err := e.s.Login(e.Context(), app, l)
	e.ok("after the key was forgotten", err)
	if fifth.ID == fourth.ID {
		e.Errorf("it was not forgotten")
	}
	e.wantValid("the fourth", fourth)
}

// Creating an API key from a session leaves that session unchanged, and the key inherits nothing from it.
func permanentLoginReplacesNothing(e *env) {
	e.policy(
		"keys",
		session.PolicyChange{PermanentAllowed: ptr(true), LimitsChange: session.LimitsChange{SingleSession: ptr(true)}},
	)
	e.newUser(session.NewUser{Name: "ada", Password: password("ada"), Policies: []string{"keys"}})
	first := e.trustedLogin(session.Login{
		User: "ada", Policy: "keys", Attributes: values("a", "1"), Sealed: values("s", "1"),
	})
	made, err := e.other.Login(
		e.Context(),
		with(first),
		session.Login{User: "ada", Password: password("ada"), Permanent: true},
	)
	e.ok("make a permanent session", err)
	c := e.wantValid("the session that it was made with", first)
	e.wantAttributes("of that session", c.Attributes, `{"a":1}`)
	e.wantAttributes("of that session, sealed", c.Sealed, `{"s":1}`)
	if len(made.Attributes)+len(made.Sealed) != 0 || !made.Permanent {
		e.Errorf("made %+v with %s and %s", made.Session, text(made.Attributes), text(made.Sealed))
	}
	through := e.asAdmin(first)
	_, err = e.s.Login(e.Context(), through, session.Login{User: "ada", Trusted: true, Policy: "keys", Permanent: true})
	e.ok("a service makes one and presents the user's key", err)
	e.wantValid("after that", first)
	e.wantValid("the permanent one", made)
}

func replacing(e *env) {
	e.letBearersWrite(session.DefaultPolicyName)
	e.user("ada")
	e.user("bob")
	first, err := e.s.Login(
		e.Context(),
		contract.Call{Address: clientAddr},
		session.Login{User: "ada", Password: password("ada"), Attributes: values("a", "1", "b", "1")},
	)
	e.ok("log in", err)
	sealed, err := e.s.SealAttributes(
		e.Context(),
		contract.Call{
			Key: e.admin.Key, Address: clientAddr, Subject: &session.PresentedKey{Key: first.Key, Address: clientAddr},
		},
		patchOf("s", `"x"`),
		nil,
	)
	e.ok("seal", err)
	if len(sealed.Sealed) != 0 {
		e.Errorf("an admin sees sealed attributes")
	}
	second, err := e.other.Login(
		e.Context(),
		with(first),
		session.Login{User: "ada", Password: password("ada"), Attributes: values("b", "2")},
	)
	e.ok("log in with a live key", err)
	e.wantInvalid("the session before", first)
	e.wantAttributes("carried over", second.Attributes, `{"a":1,"b":2}`)
	e.wantAttributes("carried over, sealed", second.Sealed, `{"s":"x"}`)
	if second.ID == first.ID || second.Number != 2 {
		e.Errorf("the second is %+v", second.Session)
	}
	third, err := e.s.Login(e.Context(), with(second), session.Login{User: "bob", Password: password("bob")})
	e.ok("log in as another user", err)
	e.wantInvalid("the other user's session", second)
	e.wantAttributes("of another user", third.Attributes, `{}`)
	_, err = e.s.Login(e.Context(), with(third), session.Login{User: "bob", Password: "wrong"})
	e.wantCode("a wrong login", err, session.CodeUnauthenticated)
	e.wantValid("after a wrong login", third)
	out, err := e.s.Login(
		e.Context(),
		with(third),
		session.Login{User: "bob", Password: password("bob"), Attributes: values("a", "1")},
	)
	e.ok("log in", err)
	_, err = e.other.Logout(e.Context(), with(out))
	e.ok("log out", err)
	after, err := e.s.Login(e.Context(), with(out), session.Login{User: "bob", Password: password("bob")})
	e.ok("log in with the key of an ended session", err)
	e.wantAttributes("of an ended session", after.Attributes, `{}`)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "bob", Password: password("bob")})
	e.ok("a login through an admin", err)
	_, err = e.s.Peek(e.Context(), e.admin)
	e.ok("the admin's own session", err)
}

func throttle(e *env) {
	e.user("ada")
	from := contract.Call{Address: otherAddr}
	try := func(n int, c contract.Call, p string) error {
		_, err := e.services[n%len(e.services)].Login(e.Context(), c, session.Login{User: "ada", Password: p})
		return err
	}
	for i := range 30 {
		e.ok("a right password", try(i, from, password("ada")))
	}
	for i := range 10 {
		e.wantCode("a wrong password", try(i, from, "wrong"), session.CodeUnauthenticated)
	}
	for i := range 4 {
		err := try(i, from, password("ada"))
		e.wantCode("after too many", err, session.CodeThrottled)
		if wait := retryAfter(err); wait <= 0 || wait > time.Minute {
			e.Errorf("retry after %v", wait)
		}
	}
	e.ok("from another address", try(0, contract.Call{Address: clientAddr}, password("ada")))
	e.advance(time.Minute)
	e.ok("after a while", try(0, from, password("ada")))
}

func numbersAreNotReused(e *env) {
	first := e.loginUnder("guest", "")
	second := e.loginUnder("guest", "")
	for _, i := range []session.IssuedSession{first, second} {
		_, err := e.s.Logout(e.Context(), with(i))
		e.ok("log out", err)
	}
	third := e.loginUnder("guest", "")
	if second.Number != first.Number+1 || third.Number <= second.Number {
		e.Errorf("the numbers are %d, %d, %d", first.Number, second.Number, third.Number)
	}
	e.user("ada")
	one := e.login("ada")
	_, err := e.s.DeleteUser(e.Context(), e.admin, "ada")
	e.ok("delete", err)
	e.user("ada")
	if two := e.login("ada"); two.Number <= one.Number {
		e.Errorf("after the user was deleted and made again: %d, then %d", one.Number, two.Number)
	}
}

func badRequests(e *env) {
	long := strings.Repeat("x", 2000)
	for what, l := range map[string]session.Login{
		"no user": {}, "a long user": {User: long}, "a long policy": {User: "ada", Policy: long},
		"a long Idempotency-Key": {User: "ada", IdempotencyKey: long}, "an attribute that is no JSON": {User: "ada",
			Attributes: values("a", "{")},
		"a reserved attribute":      {User: "ada", Attributes: values("hydrastore.x", "1")},
		"the same in both":          {User: "ada", Attributes: values("a", "1"), Sealed: values("a", "1")},
		"an idle timeout too short": {User: "ada", IdleTimeout: ptr(time.Millisecond)},
		"both timers":               {User: "ada", IdleTimeout: ptr(time.Minute), Permanent: true},
	} {
		l.Trusted = true
		_, err := e.s.Login(e.Context(), e.admin, l)
		if code := session.CodeOf(err); code != session.CodeInvalid && code != session.CodeTooLarge {
			e.Errorf("%s: got %v", what, err)
		}
	}
	_, err := e.s.CreateUser(e.Context(), e.admin, session.NewUser{Name: "ada", Password: "short"})
	e.wantCode("a short password", err, session.CodeInvalid)
	_, err = e.s.CreateUser(e.Context(), e.admin, session.NewUser{Name: "ada", Roles: []session.Role{"king"}})
	e.wantCode("an unknown role", err, session.CodeInvalid)
	_, err = e.s.ListSessions(e.Context(), e.admin, session.Filter{}, session.PageRequest{Cursor: "!"})
	e.wantCode("a bad cursor", err, session.CodeInvalid)
	_, err = e.s.ListSessions(e.Context(), e.admin, session.Filter{}, session.PageRequest{Limit: session.MaxPageSize + 1})
	e.wantCode("a large page", err, session.CodeInvalid)
	_, err = e.s.ListUsers(e.Context(), e.admin, session.PageRequest{Cursor: "!"})
	e.wantCode("a bad cursor of users", err, session.CodeInvalid)
	_, err = e.s.PutPolicy(e.Context(), e.admin, "web", session.PolicyChange{IdleTimeout: ptr(-time.Second)})
	e.wantCode("a negative timeout", err, session.CodeInvalid)
}
