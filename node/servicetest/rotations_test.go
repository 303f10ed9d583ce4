package servicetest_test

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (e *env) rotate(what string, i session.IssuedSession) session.IssuedSession {
	e.Helper()
	next, err := e.s.Rotate(e.Context(), with(i))
	e.ok(what, err)
	return next
}

func rotation(e *env) {
	e.policy("web", session.PolicyChange{RotateGrace: ptr(time.Minute)})
	e.policy("hard", session.PolicyChange{RotateGrace: ptr(time.Duration(0))})
	first := e.trustedLogin(session.Login{User: "ada", Policy: "web", Attributes: values("a", "1")})
	second := e.rotate("rotate", first)
	if second.ID != first.ID || second.Number != first.Number || second.Key == first.Key {
		e.Errorf("first %+v, second %+v", first.Session, second.Session)
	}
	e.wantAttributes("rotated", second.Attributes, `{"a":1}`)
	if c := e.wantValid("the old key in its grace", first); !c.Rotate || c.ID != first.ID {
		e.Errorf("it should be rotated: %+v", c)
	}
	if c := e.wantValid("the new key", second); c.Rotate {
		e.Errorf("it should not be rotated")
	}
	again, err := e.other.Rotate(e.Context(), with(first))
	e.ok("rotate the old key again", err)
	if again.Key != second.Key {
		e.Errorf("it has two successors")
	}
	third := e.rotate("rotate the new key", second)
	fromFirst := e.rotate("rotate the oldest key", first)
	if fromFirst.Key != third.Key {
		e.Errorf("the oldest key does not lead to the newest")
	}
	hard := e.loginUnder("ada", "hard")
	next := e.rotate("rotate without grace", hard)
	e.wantValid("its successor", next)
	e.wantInvalid("a key without grace", hard)
	e.wantInvalid("and with its use the session", next)
	e.advance(2 * time.Minute)
	e.wantValid("the newest key after the grace", third)
}

func supersededKey(e *env) {
	e.policy("web", session.PolicyChange{RotateGrace: ptr(time.Minute)})
	first := e.loginUnder("ada", "web")
	second := e.rotate("rotate", first)
	e.advance(2 * time.Minute)
	e.wantValid("the successor", second)
	_, err := e.other.Check(e.Context(), with(first))
	e.wantCode("use of the superseded key", err, session.CodeUnauthenticated)
	e.wantInvalid("the session of a superseded key", second)
	one := e.loginUnder("bob", "web")
	two := e.rotate("rotate", one)
	e.advance(2 * time.Minute)
	_, err = e.s.Logout(e.Context(), with(one))
	e.ok("log out with a superseded key", err)
	e.wantInvalid("its session", two)
}

func rotationBound(e *env) {
	e.policy("web", session.PolicyChange{RotateGrace: ptr(time.Minute)})
	i := e.loginUnder("ada", "web")
	keys := []session.IssuedSession{i}
	for range contract.MaxRetiredKeys {
		i = e.rotate("rotate", i)
		keys = append(keys, i)
	}
	_, err := e.s.Rotate(e.Context(), with(i))
	e.wantCode("one rotation too many within the grace", err, session.CodeConflict)
	if last := e.rotate("rotate the oldest", keys[0]); last.Key != i.Key {
		e.Errorf("the oldest key does not lead to the newest")
	}
	e.advance(2 * time.Minute)
	i = e.rotate("rotate after the grace", i)
	_, err = e.s.Peek(e.Context(), with(keys[0]))
	e.wantCode("a key that is forgotten", err, session.CodeUnauthenticated)
	e.wantValid("the session of a forgotten key", i)
	_, err = e.s.Peek(e.Context(), with(keys[1]))
	e.wantCode("the oldest that is remembered", err, session.CodeUnauthenticated)
	e.wantInvalid("the session of a superseded key", i)
}

func reauthentication(e *env) {
	e.policy("web", session.PolicyChange{RotateGrace: ptr(time.Minute), IdleTimeout: ptr(2 * time.Hour)})
	e.newUser(session.NewUser{Name: "ada", Password: password("ada"), Policies: []string{"web"}})
	e.service("app", "web")
	i := e.login("ada")
	recent := with(i)
	recent.MaxAuthAge = 10 * time.Minute
	_, err := e.s.Check(e.Context(), recent)
	e.ok("proved recently", err)
	_, err = e.s.Reauthenticate(e.Context(), with(i), session.ReauthCredentials{Password: "wrong"})
	e.wantCode("a wrong password", err, session.CodeUnauthenticated)
	_, err = e.s.Reauthenticate(e.Context(), with(i), session.ReauthCredentials{Trusted: true})
	e.wantCode("a trusted reauthentication by the bearer", err, session.CodeInvalid)
	e.wantValid("after that", i)
	e.advance(20 * time.Minute)
	app := e.login("app")
	_, err = e.s.Check(e.Context(), recent)
	e.wantCode("proved long ago", err, session.CodeReauthenticate)
	next, err := e.s.Reauthenticate(e.Context(), with(i), session.ReauthCredentials{Password: password("ada")})
	e.ok("prove", err)
	if next.ID != i.ID || !next.AuthTime.After(i.AuthTime) {
		e.Errorf("proved at %v, before at %v", next.AuthTime, i.AuthTime)
	}
	recent.Key = next.Key
	_, err = e.s.Check(e.Context(), recent)
	e.ok("proved again", err)
	c := with(app)
	c.Subject = &session.PresentedKey{Key: next.Key}
	trusted, err := e.s.Reauthenticate(e.Context(), c, session.ReauthCredentials{Trusted: true})
	e.ok("a trusted reauthentication by a service", err)
	if !slices.Equal(trusted.Methods, []session.Method{session.MethodPassword, session.MethodService}) {
		e.Errorf("proved by %v", trusted.Methods)
	}
	rotated := e.rotate("rotate", trusted)
	_, err = e.s.Reauthenticate(e.Context(), with(trusted), session.ReauthCredentials{Password: password("ada")})
	e.wantCode("prove with a key that has a successor", err, session.CodeConflict)
	e.wantValid("the successor", rotated)
	_, err = e.s.Peek(e.Context(), with(next))
	e.wantCode("the key from before", err, session.CodeUnauthenticated)
	e.wantInvalid("and with its use the session", rotated)
}

// A session from a trusted login gains its user's new roles only at the first reauthentication by password.
func firstReauthentication(e *env) {
	e.user("eve")
	i := e.trustedLogin(session.Login{User: "eve"})
	roles := []session.Role{session.RoleService}
	_, err := e.s.UpdateUser(e.Context(), e.admin, "eve", session.UserChange{Roles: &roles})
	e.ok("change roles", err)
	want := func(what string, i session.IssuedSession, r session.Role) {
		e.Helper()
		if c := e.wantValid(what, i); !slices.Equal(c.Roles, []session.Role{r}) || c.Rotate {
			e.Errorf("%s: roles %v, rotate %v", what, c.Roles, c.Rotate)
		}
	}
	want("after a trusted login", i, session.RoleUser)
	i = e.rotate("rotate", i)
	want("rotated", i, session.RoleUser)
	proved, err := e.other.Reauthenticate(e.Context(), with(i), session.ReauthCredentials{Password: password("eve")})
	e.ok("prove", err)
	want("proved", proved, session.RoleService)
}

func roleChanges(e *env) {
	e.user("ada", session.RoleAdmin)
	i := e.login("ada")
	roles := func(r ...session.Role) {
		e.Helper()
		_, err := e.s.UpdateUser(e.Context(), e.admin, "ada", session.UserChange{Roles: &r})
		e.ok("change roles", err)
	}
	want := func(what string, i session.IssuedSession, rotate bool, r ...session.Role) {
		e.Helper()
		if c := e.wantValid(what, i); !slices.Equal(c.Roles, r) || c.Rotate != rotate {
			e.Errorf("%s: roles %v, rotate %v", what, c.Roles, c.Rotate)
		}
	}
	want("at first", i, false, session.RoleAdmin)
	roles(session.RoleUser)
	want("after a loss", i, true, session.RoleUser)
	_, err := e.other.ListUsers(e.Context(), with(i), session.PageRequest{})
	e.wantCode("what it was allowed to do", err, session.CodeForbidden)
	i = e.rotate("rotate", i)
	want("rotated after a loss", i, false, session.RoleUser)
	roles(session.RoleAdmin)
	want("before its rotation a gain counts nothing", i, true, session.RoleUser)
	next := e.rotate("rotate", i)
	want("rotated after a gain", next, false, session.RoleAdmin)
	e.wantInvalid("a key that was worth less has no grace", i)
	e.user("bob")
	trusted := e.trustedLogin(session.Login{User: "bob"})
	_, err = e.s.UpdateUser(e.Context(), e.admin, "bob", session.UserChange{Roles: &[]session.Role{session.RoleAdmin}})
	e.ok("promote", err)
	trusted = e.rotate("rotate a session from a trusted login", trusted)
	want("a trusted login gains no role", trusted, false, session.RoleUser)
}
