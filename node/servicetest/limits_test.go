package servicetest_test

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

func perUser(n int, o session.OnLimit) session.PolicyChange {
	return session.PolicyChange{IdleTimeout: ptr(10 * time.Minute), TouchWindow: ptr(time.Duration(0)),
		LimitsChange: session.LimitsChange{MaxSessionsPerUser: &n, OnLimit: &o}}
}

func limitRejects(e *env) {
	e.policy("two", perUser(2, session.OnLimitReject))
	first, second := e.loginUnder("ada", "two"), e.loginUnder("ada", "two")
	_, err := e.other.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: "two"})
	e.wantCode("a third", err, session.CodeSessionLimit)
	if fieldOf(err) != "max_sessions_per_user" {
		e.Errorf("the error is about %q", fieldOf(err))
	}
	e.loginUnder("bob", "two")
	e.loginUnder("ada", "")
	_, err = e.s.Logout(e.Context(), with(first))
	e.ok("log out", err)
	third := e.loginUnder("ada", "two")
	e.advance(6 * time.Minute)
	e.use("a use", second)
	e.advance(6 * time.Minute)
	e.wantInvalid("ended by time", third)
	fourth := e.loginUnder("ada", "two")
	e.wantValid("used", second)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: "two"})
	e.wantCode("a third again", err, session.CodeSessionLimit)
	e.wantValid("the latest", fourth)
}

func limitEvicts(e *env) {
	e.policy("oldest", perUser(2, session.OnLimitOldest))
	e.policy("idle", perUser(2, session.OnLimitIdle))
	a, b := e.loginUnder("ada", "oldest"), e.loginUnder("ada", "oldest")
	e.use("a use", a)
	c := e.loginUnder("ada", "oldest")
	e.wantInvalid("the oldest", a)
	e.wantValid("the second", b)
	e.wantValid("the new one", c)
	a, b = e.loginUnder("bob", "idle"), e.loginUnder("bob", "idle")
	e.advance(time.Second)
	e.use("a use", a)
	c = e.loginUnder("bob", "idle")
	e.wantValid("used last", a)
	e.wantInvalid("unused for longest", b)
	e.wantValid("the new one", c)
	e.policy("oldest", perUser(1, session.OnLimitOldest))
	d := e.loginUnder("ada", "oldest")
	e.wantIDs("under a lowered limit", e.ids(e.admin, session.Filter{User: "ada", Policy: "oldest"}, 0), d)
}

func singleSession(e *env) {
	e.policy(
		"one",
		session.PolicyChange{PermanentAllowed: ptr(true), LimitsChange: session.LimitsChange{SingleSession: ptr(true)}},
	)
	permanent := e.trustedLogin(session.Login{User: "ada", Policy: "one", Permanent: true})
	other := e.loginUnder("ada", "")
	first := e.loginUnder("ada", "one")
	second := e.loginUnder("ADA", "one")
	e.wantInvalid("the session before", first)
	e.wantValid("the latest", second)
	e.wantValid("under another policy", other)
	e.wantValid("permanent", permanent)
	bob := e.loginUnder("bob", "one")
	e.wantValid("of another user", second)
	e.wantValid("the other user's", bob)
}

func permanentCounted(e *env) {
	ch := perUser(2, session.OnLimitOldest)
	ch.PermanentAllowed, ch.PermanentCounted = ptr(true), ptr(true)
	e.policy("keys", ch)
	permanent := func() (session.IssuedSession, error) {
		return e.other.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: "keys", Permanent: true})
	}
	first, err := permanent()
	e.ok("a permanent session", err)
	mortal := e.loginUnder("ada", "keys")
	second, err := permanent()
	e.ok("a second one", err)
	e.wantInvalid("what could be evicted", mortal)
	_, err = permanent()
	e.wantCode("where only permanent ones are left", err, session.CodeSessionLimit)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: "keys"})
	e.wantCode("one that is not permanent", err, session.CodeSessionLimit)
	e.wantValid("the first", first)
	e.wantValid("the second", second)
	_, err = e.s.Logout(e.Context(), with(first))
	e.ok("log out", err)
	e.loginUnder("ada", "keys")
}
