package pages_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const passwordPage = "/.hydrastore/password"

func TestPasswordPage_RequiresCurrentPassword(t *testing.T) {
	t.Parallel()
	const next = "a new and long password"
	h := newFixture(t, "")
	b, other := h.browser(), h.browser()
	b.get(passwordPage).wantRedirect(t, loginPage+"?return_to="+url.QueryEscape(passwordPage))
	b.logIn("ada")
	other.logIn("ada")
	change := func(current, password, repeated string) page {
		return b.post(passwordPage, url.Values{"current": {current}, "password": {password}, "repeated": {repeated}})
	}
	change("wrong", next, next).want(t, http.StatusForbidden, "The current password is incorrect.")
	change(password, next, "other").want(t, http.StatusBadRequest, "The two new passwords differ.")
	change(password, "short", "short").want(t, http.StatusBadRequest, "at least 8 characters")
	if !h.service.HasSession(other.key()) {
		t.Fatal("a rejected change logged out another device")
	}
	change(password, next, next).want(t, http.StatusOK, "Your password was changed")
	if h.service.HasSession(other.key()) {
		t.Error("another device is still logged in")
	}
	other.post(loginPage, login("ada", password)).want(t, http.StatusUnauthorized)
	other.post(loginPage, login("ada", next)).wantRedirect(t, "/")
}

func TestPasswordPage_EndsCopiesOfCurrentKey(t *testing.T) {
	t.Parallel()
	const next = "a new and long password"
	h := newFixture(t, "")
	b, thief := h.browser(), h.browser()
	b.logIn("ada")
	thief.cookie = b.cookie
	thief.get(devicesPage).want(t, http.StatusOK)
	b.post(passwordPage, url.Values{"current": {password}, "password": {next}, "repeated": {next}})
	thief.get(devicesPage).wantRedirect(t, loginPage+"?return_to="+url.QueryEscape(devicesPage))
	if b.cookie != "" {
		t.Error("the browser keeps a revoked cookie")
	}
}

func TestRememberMe_KeepsCookieAndSession(t *testing.T) {
	t.Parallel()
	const day, lifetime = 24 * time.Hour, 30 * 24 * time.Hour
	for name, test := range map[string]struct {
		offered          time.Duration
		checked, longer  bool
		wantCookie, idle time.Duration
	}{
		"checked":                    {7 * day, true, true, lifetime, 7 * day},
		"unchecked":                  {7 * day, false, true, 0, time.Hour},
		"policy forbids longer idle": {7 * day, true, false, lifetime, time.Hour},
		"not offered":                {0, true, true, 0, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newFixtureWith(t, pages.Config{RememberMe: test.offered}, nodetest.New(t, nodetest.Options{}))
			h.changePolicy(session.PolicyChange{
				IdleTimeout: new(time.Hour), AbsoluteLifetime: new(lifetime), LongerIdleAllowed: &test.longer,
			})
			b, form := h.browser(), login("ada", password)
			if got := strings.Contains(b.get(loginPage).text, "Remember me"); got != (test.offered > 0) {
				t.Errorf("got a checkbox: %v", got)
			}
			wantCookie := func(step string, p page, want time.Duration) {
				t.Helper()
				if got := p.Cookies(); len(got) != 1 || got[0].MaxAge != int(want.Seconds()) {
					t.Errorf("%s: got the cookies %v, want one for %v", step, got, want)
				}
			}
			if test.checked {
				form.Set("remember", "on")
			}
			wantCookie("login", b.post(loginPage, form), test.wantCookie)
			again := url.Values{"password": {password}, "max_auth_age": {""}}
			wantCookie("reauthentication", b.post(loginPage, again), test.wantCookie)
			if got, err := h.service.Peek(t.Context(), b.call()); err != nil || got.IdleTimeout != test.idle {
				t.Errorf("got the idle timeout %v, %v; want %v", got.IdleTimeout, err, test.idle)
			}
			wantCookie("later unchecked login", b.post(loginPage, login("ada", password)), 0)
		})
	}
}
