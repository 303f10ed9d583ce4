package servicetest_test

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// idleSession returns a session with an idle timeout of 20 minutes that was last used five minutes ago.
func (e *env) idleSession() session.IssuedSession {
	e.Helper()
	e.policy("web", session.PolicyChange{IdleTimeout: ptr(20 * time.Minute)})
	i := e.loginUnder("ada", "web")
	e.advance(5 * time.Minute)
	return i
}

func pendingTouchIsWritten(e *env) {
	i := e.idleSession()
	used := e.use("a use", i)
	if !near(used.ExpiresAt, i.CreatedAt.Add(25*time.Minute), time.Second) {
		e.Errorf("expires %v after the login, want 25m", used.ExpiresAt.Sub(i.CreatedAt))
	}
	testutil.Eventually(e, "the touch to be written", func() bool {
		return e.wantValid("a peek", i).ExpiresAt.Equal(used.ExpiresAt)
	})
	e.advance(20*time.Minute - time.Second)
	e.wantValid("within the idle timeout after the use", i)
	e.advance(time.Minute)
	e.wantInvalid("after the idle timeout and the window", i)
}

func pendingTouchAfterLogout(e *env) {
	one, other := e.appClients(session.Application{Name: "shop"})
	one.set("a", "ann", "ann")
	i := e.idleSession()
	e.use("a use", i)
	one.expect("1", "expire", "sess:a", "1800")
	_, err := e.other.Logout(e.Context(), with(i))
	e.ok("log out", err)
	other.expect("1", "del", "sess:a")
	e.advance(time.Second)
	e.wantInvalid("after the touch was written", i)
	one.expect("0", "exists", "sess:a")
}

func pendingTouchAfterLaterTTL(e *env) {
	one, other := e.appClients(session.Application{Name: "shop"})
	one.set("a", "ann", "ann")
	e.advance(5 * time.Minute)
	one.expect("1", "expire", "sess:a", "1800")
	other.expect("1", "expire", "sess:a", "60")
	e.advance(10 * time.Second)
	one.expect("50", "ttl", "sess:a")
}

func pendingTouchBeforePolicyChange(e *env) {
	i := e.idleSession()
	e.use("a use", i)
	e.policy("web", session.PolicyChange{IdleTimeout: ptr(time.Minute)})
	e.wantValid("used a moment ago", i)
}
