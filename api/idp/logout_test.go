package idp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

const logoutPath = "/.hydrastore/logout"

func withProviderLogout(c *idp.LoginConfig) { c.EndSession, c.RevokeToken = true, true }

func TestBackchannelLogout_AcceptsTokenWithoutExpiryOnce(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	b.must(b.service.Log.Advance(time.Since(b.service.Now())))
	b.logIn()
	send := func(token string) *httptest.ResponseRecorder {
		return b.browser().post(backchannel.Path, "logout_token="+token)
	}
	old := b.provider.LogoutToken(map[string]any{"exp": nil, "iat": time.Now().Add(-time.Hour).Unix()})
	b.want(send(old), http.StatusBadRequest, "")
	if !strings.Contains(b.log.String(), "the token is too old (iat)") {
		t.Errorf("the log lacks the cause: %s", &b.log)
	}
	b.wantSessions(1)
	token := b.provider.LogoutToken(map[string]any{"exp": nil})
	b.want(send(token), http.StatusOK, "")
	b.wantEvent("session_ended", "the identity provider logged the user out")
	b.logIn()
	b.want(send(token), http.StatusBadRequest, "")
	b.wantSessions(1)
}

// endSessionRequest returns the parameters of a redirect to the provider's logout.
func (f *fixture) endSessionRequest(w *httptest.ResponseRecorder) url.Values {
	f.Helper()
	to, err := url.Parse(w.Header().Get("Location") + strings.TrimPrefix(w.Header().Get("Refresh"), "0; url="))
	if err != nil || !strings.HasPrefix(to.String(), f.provider.URL+"/logout?") || to.Query().Get("id_token_hint") == "" {
		f.Fatalf("got %d to %q, %v", w.Code, to, err)
	}
	return to.Query()
}

func TestLogout_AtRegisteredSiteEndsSessionAtProviderAndReturns(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withProviderLogout)
	atHost, atSite := f.browser().logIn(), f.browser()
	location := func(w *httptest.ResponseRecorder) string { return w.Header().Get("Location") }
	atSite.get(location(atHost.get(location(atSite.get(registeredSite + "/.hydrastore/login")))))
	f.wantSessions(2)
	f.revalidateAfter(interval) // replaces the refresh token

	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, registeredSite+logoutPath,
		strings.NewReader("return_to=/bye"))
	r.Header.Set("Origin", registeredSite)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request := f.endSessionRequest(atSite.do(r))
	f.wantSessions(0)
	back := request.Get("post_logout_redirect_uri")
	if back != site+logoutPath || f.provider.Grants() != 0 {
		t.Errorf("got the redirect URI %q and %d valid tokens", back, f.provider.Grants())
	}
	back += "?state=" + url.QueryEscape(request.Get("state"))
	if got := location(atHost.get(back)); got != registeredSite+"/bye" {
		t.Errorf("got a redirect to %q", got)
	}
}

func TestLogout_AtConsoleEndsSessionAtProvider(t *testing.T) {
	t.Parallel()
	b := newFixture(t, withProviderLogout).browser()
	b.setClaim("groups", []string{"operators"})
	b.tryLogIn(consolePath)
	request := b.endSessionRequest(b.post("/console/logout", ""))
	if got := request.Get("post_logout_redirect_uri"); got != site+"/console/login" || len(b.cookies) != 0 {
		t.Errorf("got the redirect URI %q and the cookies %v", got, b.cookies)
	}
	b.wantSessions(0)
}

func TestLogout_SaysIfProviderKeepsItsSession(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withProviderLogout)
	f.provider.Change(func(b *idptest.Behaviour) {
		b.Discovery, b.FailingPath = map[string]any{"end_session_endpoint": nil}, "/revoke"
	})
	f.want(f.browser().logIn().post(logoutPath, ""), http.StatusOK, "You may still be logged in at your identity provider")
	f.wantSessions(0)
}

func TestLogout_SaysIfOverloadHidesProvider(t *testing.T) {
	t.Parallel()
	for login, logout := range map[string]string{sitePath: logoutPath, consolePath: "/console/logout"} {
		b := newFixture(t, withProviderLogout).browser()
		b.setClaim("groups", []string{"operators"})
		b.tryLogIn(login)
		b.wantSessions(1)
		b.service.SetHook(func(_ context.Context, method string, _ contract.Call) error {
			if method == "Peek" {
				return fairqueue.ErrOverloaded("requests")
			}
			return nil
		})
		if w := b.post(logout, ""); !strings.Contains(w.Body.String(), "may still be logged in at your identity provider") {
			t.Errorf("%s: got status %d without a warning", logout, w.Code)
		}
		b.wantSessions(0)
		if !strings.Contains(b.log.String(), "cannot pass a logout on") {
			t.Errorf("%s: the log lacks a warning: %s", logout, &b.log)
		}
	}
}

func TestLogout_SlowRevocationsOfOneUserDelayNoLogin(t *testing.T) {
	t.Parallel()
	const logouts, share = 100, 16 // the logouts exceed the connections to a provider
	f := newFixture(t, withProviderLogout)
	for range logouts {
		f.browser().logIn()
	}
	f.nodes = f.nodes[1:] // the one with f.providers
	var arrived atomic.Int64
	hanging, respond := context.WithCancel(t.Context())
	f.provider.Change(func(b *idptest.Behaviour) {
		b.BeforeResponse = func(r *http.Request) {
			if r.URL.Path == "/revoke" {
				arrived.Add(1)
				<-hanging.Done()
			}
		}
	})
	list, err := f.service.ListSessions(t.Context(), operator, session.Filter{}, session.PageRequest{Limit: logouts})
	f.must(err)
	var revocations sync.WaitGroup
	for _, s := range list.Items {
		l := idp.Logout{Session: f.service.ProviderSessionOf(s.ID)}
		revocations.Go(func() { _, _ = idp.LogOut(t.Context(), f.providers.Clients(), l) })
	}
	testutil.Eventually(t, "the first revocations", func() bool { return arrived.Load() >= share })
	f.browser().logIn()
	if got := arrived.Load(); got != share {
		t.Errorf("got %d revocations at once, want %d", got, share)
	}
	respond()
	revocations.Wait()
	if got := f.provider.Grants(); got != 1 {
		t.Errorf("got %d valid tokens, want only that of the last login", got)
	}
}

func TestLogout_ReturnsOnlyToOwnSites(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for given, want := range map[string]string{
		"/bye?a=b":                         "/bye?a=b",
		site + "/bye":                      "/bye",
		"http://tracker.example:1/bye":     registeredSite + "/bye",
		"https://evil.example/":            "",
		"//evil.example":                   "",
		`/\evil.example`:                   "",
		site + "//evil.example":            "",
		registeredSite + "@evil.example/":  "",
		registeredSite + ".evil.example/":  "",
		"javascript:alert(document.title)": "",
	} {
		for _, name := range []string{"return_to", "rd", "state"} {
			w := f.browser().get(site + logoutPath + "?" + name + "=" + url.QueryEscape(given))
			if got := w.Header().Get("Location"); got != want {
				t.Errorf("%s=%s: got %q, want %q", name, given, got, want)
			}
		}
	}
	b := f.browser().logIn()
	f.want(b.get(site+logoutPath+"?rd=/bye"), http.StatusOK, `name="return_to" value="/bye"`)
	if got := b.post(logoutPath, "return_to=/bye").Header().Get("Location"); got != "/bye" || f.provider.Grants() != 1 {
		t.Errorf("got a redirect to %q and %d valid tokens", got, f.provider.Grants())
	}
	f.wantSessions(0)
}
