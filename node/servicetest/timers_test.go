package servicetest_test

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// exactTouchPolicy creates a policy whose sessions record every use.
func (e *env) exactTouchPolicy(name string, ch session.PolicyChange) {
	e.Helper()
	ch.TouchWindow = ptr(time.Duration(0))
	if ch.AbsoluteLifetime == nil {
		ch.AbsoluteLifetime = ptr(time.Duration(0))
	}
	e.policy(name, ch)
}

func (e *env) use(what string, i session.IssuedSession) session.CheckResult {
	e.Helper()
	c, err := e.check(e.s, i)
	e.ok(what, err)
	return c
}

func (e *env) tickle(what string, i session.IssuedSession) session.CheckResult {
	e.Helper()
	c, err := e.s.Touch(e.Context(), with(i))
	e.ok(what, err)
	return c
}

func idleExpiry(e *env) {
	e.exactTouchPolicy("web", session.PolicyChange{IdleTimeout: ptr(10 * time.Minute)})
	used, unused, looked := e.loginUnder("ada", "web"), e.loginUnder("bob", "web"), e.loginUnder("carl", "web")
	e.advance(9*time.Minute + 30*time.Second)
	e.use("a use in time", used)
	e.wantValid("just before the end", unused)
	e.wantValid("a look", looked)
	e.advance(time.Minute)
	e.wantInvalid("unused", unused)
	e.wantInvalid("only looked at", looked)
	c := e.wantValid("used", used)
	if !near(c.ExpiresAt, c.LastUsedAt.Add(10*time.Minute), time.Second) {
		e.Errorf("used at %v, expires at %v", c.LastUsedAt, c.ExpiresAt)
	}
	_, err := e.s.PatchAttributes(
		e.Context(),
		contract.Call{Key: e.admin.Key, Address: clientAddr, Subject: &session.PresentedKey{Key: unused.Key}},
		patchOf("a", "1"),
		nil,
	)
	e.wantCode("patch a dead session", err, session.CodeUnauthenticated)
	_, err = e.s.GetSession(e.Context(), e.admin, unused.ID)
	e.wantCode("get a dead session", err, session.CodeNotFound)
	e.advance(11 * time.Minute)
	e.wantInvalid("in the end", used)
}

func windowCovers(e *env) {
	const idle, window = 64 * time.Minute, 8 * time.Minute
	e.policy(
		"web",
		session.PolicyChange{IdleTimeout: ptr(idle), TouchWindow: ptr(window), AbsoluteLifetime: ptr(time.Duration(0))},
	)
	i := e.loginUnder("ada", "web")
	for range 12 {
		e.advance(3 * time.Minute)
		if c := e.use("a use", i); c.ExpiresAt.Before(c.LastUsedAt.Add(idle - time.Second)) {
			e.Errorf("used at %v, promised until %v", c.LastUsedAt, c.ExpiresAt)
		}
	}
	var last session.CheckResult
	testutil.Eventually(e, "what is written without waiting", func() bool {
		last = e.use("the last use", i) // again: an asynchronous touch may fail
		return last.LastUsedAt.Sub(e.wantValid("a look", i).LastUsedAt) <= window/2+time.Second
	})
	e.advance(idle - time.Minute)
	e.wantValid("less than the idle timeout after the last use", i)
	e.advance(window + 2*time.Minute)
	e.wantInvalid("more than idle timeout and window after it", i)
}

func absoluteExpiry(e *env) {
	e.exactTouchPolicy("web",
		session.PolicyChange{IdleTimeout: ptr(10 * time.Minute), AbsoluteLifetime: ptr(30 * time.Minute)})
	i := e.loginUnder("ada", "web")
	end := i.CreatedAt.Add(30 * time.Minute)
	for range 3 {
		e.advance(9 * time.Minute)
		if c := e.use("a use", i); c.ExpiresAt.After(end) {
			e.Errorf("expires at %v, after %v", c.ExpiresAt, end)
		}
	}
	rotated, err := e.s.Rotate(e.Context(), with(i))
	e.ok("rotate", err)
	e.admin = with(e.relogin("admin"))
	e.policy(
		"web",
		session.PolicyChange{
			IdleTimeout:      ptr(10 * time.Minute),
			AbsoluteLifetime: ptr(90 * time.Minute),
			TouchWindow:      ptr(time.Duration(0)),
		},
	)
	e.use("a use after the policy was extended", rotated)
	e.advance(4 * time.Minute)
	e.wantInvalid("at its end", rotated)
}

func tickles(e *env) {
	e.exactTouchPolicy("web",
		session.PolicyChange{IdleTimeout: ptr(10 * time.Minute), InactivityTimeout: ptr(20 * time.Minute)})
	e.exactTouchPolicy("quiet", session.PolicyChange{IdleTimeout: ptr(10 * time.Minute), NoTickle: ptr(true)})
	i, quiet := e.loginUnder("ada", "web"), e.loginUnder("ada", "quiet")
	e.advance(7 * time.Minute)
	e.tickle("a tickle", i)
	e.tickle("a tickle that moves nothing", quiet)
	e.advance(7 * time.Minute)
	e.wantInvalid("tickles move no timer", quiet)
	e.tickle("another tickle", i)
	e.advance(5*time.Minute + 30*time.Second)
	if c := e.tickle("before the prompt", i); c.Prompt {
		e.Errorf("the prompt comes too early")
	}
	e.advance(time.Minute)
	if c := e.tickle("in the last minute", i); !c.Prompt {
		e.Errorf("there is no prompt")
	}
	c := e.use("an activity", i)
	if c.Prompt {
		e.Errorf("the prompt remains after activity")
	}
	for range 3 {
		e.advance(7 * time.Minute)
		if _, err := e.s.Touch(e.Context(), with(i)); err != nil {
			break
		}
	}
	e.advance(2 * time.Minute)
	e.wantInvalid("tickles alone", i)
}

func perSessionIdleTimeout(e *env) {
	e.exactTouchPolicy("web", session.PolicyChange{IdleTimeout: ptr(10 * time.Minute)})
	e.newUser(session.NewUser{Name: "bob", Password: password("bob"), Policies: []string{"web"}})
	_, err := e.s.Login(
		e.Context(),
		contract.Call{Address: clientAddr},
		session.Login{User: "bob", Password: password("bob"), IdleTimeout: ptr(time.Hour)},
	)
	e.wantCode("a user requests a longer one", err, session.CodeForbidden)
	short, err := e.s.Login(
		e.Context(),
		contract.Call{Address: clientAddr},
		session.Login{User: "bob", Password: password("bob"), IdleTimeout: ptr(time.Minute)},
	)
	e.ok("a user requests a shorter one", err)
	long := e.trustedLogin(session.Login{User: "ada", Policy: "web", IdleTimeout: ptr(time.Hour)})
	if short.IdleTimeout != time.Minute || long.IdleTimeout != time.Hour {
		e.Errorf("idle timeouts %v and %v", short.IdleTimeout, long.IdleTimeout)
	}
	e.advance(2 * time.Minute)
	e.wantInvalid("after its own timeout", short)
	e.advance(50 * time.Minute)
	e.use("within its own timeout", long)
	e.advance(55 * time.Minute)
	e.wantValid("used", long)
	e.advance(10 * time.Minute)
	e.wantInvalid("after its own timeout", long)
}

func policyChange(e *env) {
	e.exactTouchPolicy("web", session.PolicyChange{IdleTimeout: ptr(10 * time.Minute)})
	idle, used := e.loginUnder("ada", "web"), e.loginUnder("bob", "web")
	e.advance(6 * time.Minute)
	e.use("a use", used)
	e.exactTouchPolicy("web", session.PolicyChange{IdleTimeout: ptr(5 * time.Minute)})
	e.wantInvalid("a shorter timeout counts at once", idle)
	e.wantValid("used a moment ago", used)
	e.exactTouchPolicy("web", session.PolicyChange{IdleTimeout: ptr(time.Hour)})
	e.wantInvalid("nothing dead comes back", idle)
	if c := e.use("a use under the longer timeout", used); c.IdleTimeout != time.Hour ||
		!near(c.ExpiresAt, c.LastUsedAt.Add(time.Hour), time.Second) {
		e.Errorf("idle %v, used at %v, expires at %v", c.IdleTimeout, c.LastUsedAt, c.ExpiresAt)
	}
	e.advance(50 * time.Minute)
	e.wantValid("within the longer timeout", used)
}

func strictBinding(e *env) {
	e.policy("bound", session.PolicyChange{BindAddress: ptr(session.BindStrict)})
	e.policy("noted", session.PolicyChange{BindAddress: ptr(session.BindLog)})
	_, err := e.s.Login(e.Context(), e.admin, session.Login{User: "ada", Trusted: true, Policy: "bound"})
	e.wantCode("without an address", err, session.CodeInvalid)
	bound := e.trustedLogin(session.Login{User: "ada", Policy: "bound", ClientAddress: clientAddr})
	noted := e.trustedLogin(session.Login{User: "ada", Policy: "noted", ClientAddress: clientAddr})
	elsewhere := contract.Call{Key: bound.Key, Address: otherAddr}
	for what, call := range map[string]func() error{
		"check":  func() error { _, err := e.s.Check(e.Context(), elsewhere); return err },
		"touch":  func() error { _, err := e.s.Touch(e.Context(), elsewhere); return err },
		"rotate": func() error { _, err := e.s.Rotate(e.Context(), elsewhere); return err },
		"patch": func() error {
			_, err := e.s.PatchAttributes(e.Context(), elsewhere, patchOf("a", "1"), nil)
			return err
		},
		"list": func() error {
			_, err := e.s.ListSessions(e.Context(), elsewhere, session.Filter{User: "ada"}, session.PageRequest{})
			return err
		},
		"nowhere": func() error { _, err := e.s.Check(e.Context(), contract.Call{Key: bound.Key}); return err },
	} {
		e.wantCode(what+" at another address", call(), session.CodeUnauthenticated)
	}
	e.use("at its own address", bound)
	_, err = e.s.Check(e.Context(), contract.Call{Key: noted.Key, Address: otherAddr})
	e.ok("noted only", err)
	_, err = e.s.Check(e.Context(), contract.Call{Key: bound.Key, Address: netAddr("::ffff:192.0.2.1")})
	e.ok("the same address, spelled as IPv6", err)
	_, err = e.s.Logout(e.Context(), elsewhere)
	e.ok("log out at another address", err)
	e.wantInvalid("after that", bound)
}

func consistency(e *env) {
	e.exactTouchPolicy("web", session.PolicyChange{IdleTimeout: ptr(10 * time.Minute)})
	i := e.loginUnder("ada", "web")
	local := with(i)
	local.Consistency = contract.Local
	testutil.Eventually(e, "a local read", func() bool {
		c, err := e.s.Check(e.Context(), local)
		return err == nil && c.Age >= 0
	})
	tokened := with(i)
	tokened.MinIndex = i.Index
	c, err := e.s.Check(e.Context(), tokened)
	e.ok("a min_index read", err)
	if i.Index == "" || c.Age < 0 {
		e.Errorf("issued at %q, read at the age of %v", i.Index, c.Age)
	}
	tokened.MinIndex = "0123abcd-9:1"
	_, err = e.s.Check(e.Context(), tokened)
	e.wantCode("an index of another history", err, session.CodeHistoryMismatch)
	tokened.MinIndex = "nonsense"
	_, err = e.s.Check(e.Context(), tokened)
	e.wantCode("no index", err, session.CodeInvalid)
	e.advance(9 * time.Minute)
	_, _ = e.s.Check(e.Context(), local)
	e.advance(2 * time.Minute)
	e.wantInvalid("local reads extend nothing", i)
}
