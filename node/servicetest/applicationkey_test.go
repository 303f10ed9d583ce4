package servicetest_test

import (
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Every call but OpenKeyspace treats an application's key as unknown, whether it is the caller's or the subject's.
// REST, forward auth, the pages, the console and the legacy protocols all authenticate through these calls.
func applicationKeysAreUnknownElsewhere(e *env) {
	e.user("ada", session.RoleUser)
	revoked := e.login("ada")
	_, err := e.s.Logout(e.Context(), contract.Call{Key: revoked.Key})
	e.ok("log out", err)
	created, _ := e.application(session.Application{Name: "shop"})
	issued := session.IssuedSession{Key: created.Key}

	for name, call := range e.sessionCalls() {
		e.wantCode(name+" as the caller", call(contract.Call{Key: created.Key}), session.CodeUnauthenticated)
		want := call(e.asAdmin(revoked))
		if got := call(e.asAdmin(issued)); got == nil || session.CodeOf(got) != session.CodeOf(want) {
			e.Errorf("%s as the subject: got %v, want %v", name, got, want)
		}
	}
	_, err = e.other.ListSessions(e.Context(), contract.Call{Key: created.Key}, session.Filter{User: "shop"},
		session.PageRequest{})
	e.wantCode("list the application's keys", err, session.CodeUnauthenticated)
	_, err = e.other.RevokeUserSessions(e.Context(), contract.Call{Key: created.Key}, "shop", session.UserSessionFilter{})
	e.wantCode("revoke the application's keys", err, session.CodeUnauthenticated)

	for _, c := range []contract.Call{{Key: created.Key}, e.asAdmin(issued)} {
		_, err = e.other.Logout(e.Context(), c)
		e.ok("log out, which ignores unknown keys", err)
	}
	e.loginWith(e.asAdmin(issued), session.Login{User: "ada", Trusted: true}) // would replace a user's session
	_, err = e.s.OpenKeyspace(e.Context(), contract.Call{Key: created.Key}, "shop")
	e.ok("open the application afterwards", err)
}

// sessionCalls returns the calls that act on a presented key, by name.
func (e *env) sessionCalls() map[string]func(contract.Call) error {
	s, ctx, patch := e.other, e.Context(), session.AttributePatch{"a": []byte("1")}
	errorOf := func(_ any, err error) error { return err }
	return map[string]func(contract.Call) error{
		"check":    func(c contract.Call) error { return errorOf(s.Check(ctx, c)) },
		"look":     func(c contract.Call) error { return errorOf(s.Peek(ctx, c)) },
		"touch":    func(c contract.Call) error { return errorOf(s.Touch(ctx, c)) },
		"rotate":   func(c contract.Call) error { return errorOf(s.Rotate(ctx, c)) },
		"delegate": func(c contract.Call) error { return errorOf(s.Delegate(ctx, c, session.DelegationRequest{Label: "a"})) },
		"patch":    func(c contract.Call) error { return errorOf(s.PatchAttributes(ctx, c, patch, nil)) },
	}
}
