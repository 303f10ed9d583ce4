package idp_test

import (
	"context"
	"fmt"
	"net"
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
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

const (
	expired     = "has expired, was already used"
	denied      = "may not log in here"
	permanent   = "You cannot log in here"
	unavailable = "provider is unavailable"
)

func TestLogin_OpensSiteUntilBackchannelLogout(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	b.must(b.service.Log.Advance(time.Since(b.service.Now()))) // the log checks the expiry of the logout token
	b.want(b.get(site+"/.hydrastore/login"), http.StatusOK, "Log in with Example Corp")
	request := b.start(sitePath, "return_to=%2Fpage%3Fa%3Db")
	if got := request.Get("redirect_uri"); got != site+sitePath || request.Has("prompt") {
		t.Errorf("got the request %v", request)
	}
	if got := b.get(b.provider.Authorize(request)).Header().Get("Location"); got != "/page?a=b" || len(b.cookies) != 1 {
		t.Errorf("got a redirect to %q and %d cookies", got, len(b.cookies))
	}
	b.wantHeaders("corp.ann", "finance", "ann@example.org")
	b.want(b.check("group=finance"), http.StatusNoContent, "")
	b.want(b.check("role=admin"), http.StatusForbidden, "")
	b.want(b.get(site+"/.hydrastore/devices"), http.StatusOK, "in use now")
	b.logIn().wantSessions(1) // the second login replaces the first
	b.want(b.browser().post(backchannel.Path, "logout_token="+b.provider.LogoutToken(nil)), http.StatusOK, "")
	b.want(b.check(""), http.StatusUnauthorized, "")
}

func TestLogin_NeverBecomesLocalUser(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	local := session.NewUser{Name: "ann", Roles: []session.Role{session.RoleAdmin}}
	local.Groups = []string{"board"}
	_, err := b.service.CreateUser(t.Context(), operator, local)
	b.must(err)
	b.logIn().wantHeaders("corp.ann", "finance", "ann@example.org")
	b.want(b.check("role=admin"), http.StatusForbidden, "")

	_, err = b.service.UpdateUser(t.Context(), operator, "corp.ann", session.UserChange{Disabled: new(true)})
	b.must(err)
	b.want(b.check(""), http.StatusUnauthorized, "")
	b.want(b.tryLogIn(sitePath), http.StatusForbidden, denied)
}

func TestLogin_RejectsForeignCallbacks(t *testing.T) {
	t.Parallel()
	replace := func(old, text string) func(*browser, string) string {
		return func(_ *browser, callback string) string { return strings.Replace(callback, old, text, 1) }
	}
	for name, tamper := range map[string]func(b *browser, callback string) string{
		"wrong state":     replace("state=", "state=x"),
		"no state":        replace("state=", "other="),
		"wrong code":      replace("code=", "code=x"),
		"another issuer":  replace("iss=", "iss=x"),
		"at the console":  replace(sitePath, consolePath),
		"at another site": replace(site, "https://shop.example"),
		"another browser": func(b *browser, callback string) string { clear(b.cookies); return callback },
		"too late": func(b *browser, callback string) string {
			b.ahead.Store(int64(16 * time.Minute))
			return callback
		},
		"stolen code": func(b *browser, callback string) string {
			return strings.Replace(callback, "state=", "state="+b.start(sitePath, "").Get("state")+"&was=", 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newFixture(t).browser()
			b.want(b.get(tamper(b, b.provider.Authorize(b.start(sitePath, "")))), http.StatusBadRequest, expired)
			b.wantSessions(0)
		})
	}
}

func TestLogin_RejectsReplayedCode(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	callback := b.provider.Authorize(b.start(sitePath, ""))
	thief := b.clone()
	b.want(b.get(callback), http.StatusSeeOther, "")
	b.want(b.get(callback), http.StatusBadRequest, expired)
	b.want(thief.get(callback), http.StatusBadRequest, expired)
	b.want(thief.check(""), http.StatusUnauthorized, "")
	b.wantSessions(1)
}

func TestLogin_RejectsBadResponsesOfProvider(t *testing.T) {
	t.Parallel()
	type change = func(*idptest.Behaviour)
	inToken := func(name string, value any) change {
		return func(b *idptest.Behaviour) { b.IDTokenClaims = map[string]any{name: value} }
	}
	claim := func(name string, value any) change { return func(b *idptest.Behaviour) { b.Claims[name] = value } }
	for text, changes := range map[string]map[string]change{
		unavailable: {
			"nonce": inToken("nonce", "x"), "sub": inToken("sub", "s-2"),
			"token down":    func(b *idptest.Behaviour) { b.FailingPath = "/token" },
			"keys down":     func(b *idptest.Behaviour) { b.FailingPath = "/keys" },
			"UserInfo down": func(b *idptest.Behaviour) { b.FailingPath = "/userinfo" },
		},
		denied: {"disabled": func(b *idptest.Behaviour) { b.Disabled = true }},
		permanent: {
			"aud": inToken("aud", "other"), "azp": inToken("azp", "other"), "exp": inToken("exp", 1),
			"iss":           inToken("iss", "https://id.example"),
			"signature":     func(b *idptest.Behaviour) { b.ForgeSignature = true },
			"client secret": func(b *idptest.Behaviour) { b.Secret = "another" },
			"not allowed":   claim("groups", "hr"),
			"no name":       claim("preferred_username", nil), "two lines": claim("preferred_username", "a\nb"),
		},
	} {
		for name, change := range changes {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				b := newFixture(t, func(c *idp.LoginConfig) { c.AllowedGroups = []string{"finance"} }).browser()
				b.provider.Change(change)
				status := http.StatusForbidden
				if text == unavailable {
					status = http.StatusServiceUnavailable
				}
				page := b.tryLogIn(sitePath)
				b.want(page, status, text)
				if offersRetry := strings.Contains(page.Body.String(), ">Log in"); offersRetry == (text == permanent) {
					t.Errorf("the page offers a retry: %t", offersRetry)
				}
				b.wantSessions(0)
			})
		}
	}
}

func TestLogin_StartFailures(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	for origin, status := range map[string]int{"https://evil.example": http.StatusForbidden, "": http.StatusForbidden} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, site+sitePath, nil)
		r.Header.Set("Origin", origin)
		b.want(b.do(r), status, "")
	}
	b.setFailingPath("/")
	b.want(b.post(sitePath, ""), http.StatusServiceUnavailable, unavailable)
	b.want(b.post(consolePath, ""), http.StatusServiceUnavailable, unavailable)
	if len(b.cookies) != 0 || !strings.Contains(b.log.String(), "status 503") {
		t.Errorf("got the cookies %v and the log %s", b.cookies, &b.log)
	}
	b.setFailingPath("")
	b.ahead.Store(int64(time.Minute))
	b.logIn()

	b.setFailingPath("/") // after a successful discovery
	b.ahead.Store(int64(2 * time.Minute))
	for range b.nodes {
		b.want(b.post(sitePath, ""), http.StatusServiceUnavailable, unavailable)
	}
}

func TestLogin_ReturnsOnlyToLocalPaths(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	longest := "/" + strings.Repeat("a", 2047)
	for given, want := range map[string]string{
		"//evil.example": "/.hydrastore/devices", longest: longest, "/page?" + longest: "/page",
	} {
		request := b.start(sitePath, "return_to="+url.QueryEscape(given))
		for name, value := range b.cookies {
			if size := len(name) + len(value); size > 4096 {
				t.Errorf("the cookie %s has %d bytes", name, size)
			}
		}
		if got := b.get(b.provider.Authorize(request)).Header().Get("Location"); got != want {
			t.Errorf("%.20s: got %.20s, want %.20s", given, got, want)
		}
	}
}

func TestLogin_HandsSessionToRegisteredSite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	atHost, atSite := f.browser(), f.browser()
	location := func(w *httptest.ResponseRecorder) string { return w.Header().Get("Location") }
	handoff := location(atSite.get(registeredSite + "/.hydrastore/login?return_to=/page%3F" + strings.Repeat("a", 3000)))
	_, form, _ := strings.Cut(location(atHost.get(handoff)), "?")
	handoff = location(atHost.get(f.provider.Authorize(atHost.start(sitePath, form))))
	if got := location(atSite.get(location(atHost.get(site + handoff)))); got != "/page" {
		t.Errorf("got a redirect to %.40q", got)
	}
	const check = registeredSite + "/v1/forward-auth?group=finance"
	f.want(atSite.get(check), http.StatusNoContent, "")
	f.setClaim("groups", []string{"hr"})
	f.revalidateAfter(interval)
	f.want(atSite.get(check), http.StatusForbidden, "")
	f.provider.Change(func(b *idptest.Behaviour) { b.Disabled = true })
	f.revalidateAfter(interval)
	f.want(atSite.get(check), http.StatusUnauthorized, "")
}

func TestLogin_MapsClaims(t *testing.T) {
	t.Parallel()
	b := newFixture(t, func(c *idp.LoginConfig) { c.UserClaim, c.GroupsClaim = "email", "realm_access.roles" }).browser()
	b.setClaim("realm_access", map[string]any{"roles": []any{"b", 7, "x,admins", "a"}})
	b.logIn().wantHeaders("corp.ann@example.org", "a,b", "ann@example.org")
	b.setClaim("email_verified", false)
	b.want(b.tryLogIn(sitePath), http.StatusForbidden, "has not verified the e-mail address")

	b = newFixture(t, func(c *idp.LoginConfig) { c.UserClaim = idp.DefaultLoginConfig().UserClaim }).browser()
	b.setClaim("email_verified", false)
	b.logIn().wantHeaders("corp.s-1", "finance", "")
}

// A login that the provider completes from its own session is not a recent authentication.
func TestLogin_KeepsAuthTimeOfProvider(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	b.setClaim("auth_time", time.Now().Add(-2*time.Hour).Unix())
	b.want(b.logIn().check("max_auth_age=3600"), http.StatusUnauthorized, "")
	page := b.get(site + "/.hydrastore/login?max_auth_age=3600")
	b.want(page, http.StatusOK, "Log in with Example Corp")
	request := b.start(sitePath, "max_auth_age=")
	if strings.Contains(page.Body.String(), `type="password"`) || request.Get("prompt") != "login" {
		t.Errorf("the page asks for a password, or the request %v for none", request)
	}
	b.setClaim("auth_time", time.Now().Unix())
	b.get(b.provider.Authorize(request))
	b.want(b.check("max_auth_age=3600"), http.StatusNoContent, "")
}

// The user can remove the parameters that make the provider authenticate and report the time.
func TestLogin_WithoutAuthTimeIsNotRecent(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	b.want(b.logIn().check("max_auth_age=3600"), http.StatusNoContent, "")
	request := b.start(sitePath, "max_auth_age=")
	request.Del("prompt")
	request.Del("max_age")
	b.want(b.get(b.provider.Authorize(request)), http.StatusForbidden, "auth_time")
	b.wantEvent("login_failed", "auth_time")

	b.provider.Change(func(b *idptest.Behaviour) { b.IDTokenClaims = map[string]any{"auth_time": 0} })
	b.logIn().want(b.check(""), http.StatusNoContent, "")
	b.want(b.check("max_auth_age=3600"), http.StatusUnauthorized, "")
	b.restart(func(c *idp.LoginConfig) { c.AuthTime = idp.AuthTimeCallback })
	b.want(b.get(b.provider.Authorize(b.start(sitePath, "max_auth_age="))), http.StatusSeeOther, "")
	b.want(b.check("max_auth_age=3600"), http.StatusNoContent, "")
}

func TestConsole_RequiresMappedRole(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	b.want(b.get(site+"/console/login"), http.StatusOK, "Log in with Example Corp")
	b.setClaim("groups", []string{"admin"})
	b.want(b.tryLogIn(consolePath), http.StatusForbidden, "requires")
	b.wantSessions(0)
	b.wantEvent("login_failed", "no role that opens the console")

	b.setClaim("groups", []string{"operators"})
	done := b.get(b.provider.Authorize(b.start(consolePath, "return_to=/console/policies")))
	if got := done.Header().Get("Refresh"); got != "0; url=/console/policies" || b.cookies[sessionCookie] != "" {
		t.Errorf("got %d, Refresh %q and the cookies %v", done.Code, got, b.cookies)
	}
	b.want(b.get(site+"/console/policies"), http.StatusOK, "corp.ann")

	b.setClaim("groups", []string{})
	b.revalidateAfter(interval)
	b.want(b.get(site+"/console/policies"), http.StatusForbidden, "requires")
}

func TestLogin_CallbacksLeaveConnectionsForOthers(t *testing.T) {
	t.Parallel()
	const flood, share = 100, 16
	for name, test := range map[string]struct {
		subnets, earlierFailures, earlierLogins int
		inLowerTiers                            int64 // requests of the flood that are not in its share
		sparesNewSubnets                        bool
	}{
		"one subnet":                 {subnets: 1, inLowerTiers: 8, sparesNewSubnets: true},
		"many new subnets":           {subnets: flood},
		"many subnets with failures": {subnets: flood, earlierFailures: flood, sparesNewSubnets: true},
		"many subnets of one user":   {subnets: flood, earlierLogins: flood, sparesNewSubnets: true},
	} {
		f := newFixture(t)
		f.nodes = f.nodes[:1]
		user := f.browser()
		user.address = "10.0.0.1:1" // in a subnet of the flood
		user.clone().logIn()
		for i := range test.earlierLogins {
			f.setClaim("sub", "eve")
			f.setClaim("preferred_username", "eve")
			b := f.browser()
			b.address = fmt.Sprintf("10.0.%d.9:1", i)
			b.logIn()
		}
		attacker := f.browser()
		callback := site + sitePath + "?code=forged&state=" + attacker.start(sitePath, "").Get("state")
		sendForgedCode := func(i int) {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, callback, nil)
			r.RemoteAddr = fmt.Sprintf("10.0.%d.9:1", i%test.subnets)
			for name, value := range attacker.cookies {
				r.AddCookie(&http.Cookie{Name: name, Value: value})
			}
			f.nodes[0].ServeHTTP(httptest.NewRecorder(), r)
		}
		for i := range test.earlierFailures {
			sendForgedCode(i)
		}
		var held atomic.Int64
		release := make(chan struct{})
		f.provider.Change(func(b *idptest.Behaviour) {
			b.BeforeResponse = func(r *http.Request) {
				if r.FormValue("code") == "forged" {
					held.Add(1)
					<-release
				}
			}
		})
		var requests sync.WaitGroup
		t.Cleanup(func() {
			close(release)
			requests.Wait()
		})
		for i := range flood {
			requests.Go(func() { sendForgedCode(i) })
		}
		testutil.Eventually(t, "the forged codes to arrive", func() bool { return held.Load() >= share })
		user.logIn()
		if test.sparesNewSubnets {
			newcomer := f.browser()
			newcomer.address = "10.1.0.1:1"
			newcomer.logIn()
		}
		if got, limit := held.Load(), share+test.inLowerTiers; got > limit {
			t.Errorf("%s: forged codes hold %d requests at the provider, want at most %d", name, got, limit)
		}
	}
}

func TestLogin_ConcurrentStartsShareOneDiscovery(t *testing.T) {
	t.Parallel()
	const flood = 100
	f := newFixture(t)
	now := time.Now()
	f.config.Now = func() time.Time { return now }
	f.nodes = []http.Handler{f.newNode(f.config)}
	var started, fetches atomic.Int64
	release := make(chan struct{})
	f.provider.Change(func(b *idptest.Behaviour) {
		b.BeforeResponse = func(*http.Request) {
			fetches.Add(1)
			<-release
		}
	})
	var requests sync.WaitGroup
	for range flood {
		requests.Go(func() {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, site+sitePath, nil)
			r.Header.Set("Origin", site)
			w := httptest.NewRecorder()
			started.Add(1)
			f.nodes[0].ServeHTTP(w, r)
			if w.Header().Get("Set-Cookie") == "" {
				t.Errorf("got %d without the cookie of an attempt", w.Code)
			}
		})
	}
	testutil.Eventually(t, "the requests to start", func() bool { return started.Load() == flood && fetches.Load() > 0 })
	close(release)
	requests.Wait()
	if got := fetches.Load(); got != 1 {
		t.Errorf("the provider got %d requests, want 1", got)
	}
}

// The handlers of closed connections count towards no limit, so they must not wait for the provider.
func TestProvider_CanceledRequestsDoNotWaitForDocuments(t *testing.T) {
	t.Parallel()
	for _, slowFetch := range []int64{1, 2} { // the discovery document, and the keys
		f := newFixture(t)
		f.config.Timeout = time.Hour
		f.nodes = []http.Handler{f.newNode(f.config)}
		var fetches, finished atomic.Int64
		blocked, unblock := context.WithCancel(t.Context())
		f.provider.Change(func(b *idptest.Behaviour) {
			b.BeforeResponse = func(*http.Request) {
				if fetches.Add(1) >= slowFetch {
					<-blocked.Done()
				}
			}
		})
		raw, _ := net.Pipe()
		conn := connlimit.New(connlimit.Limits{Total: 1}).Add(raw)
		ctx := httpx.WithLimitedConn(conn.Context(), conn)
		forms := map[string]string{sitePath: "", "/backchannel-logout": "logout_token=" + f.provider.LogoutToken(nil)}
		for path, form := range forms {
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, site+path, strings.NewReader(form))
			r.Header.Set("Origin", site)
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			go func() {
				f.nodes[0].ServeHTTP(httptest.NewRecorder(), r)
				finished.Add(1)
			}()
		}
		testutil.Eventually(t, "the fetch to start", func() bool { return fetches.Load() >= slowFetch })
		conn.Close() // as an eviction does
		testutil.Eventually(t, "the handlers to return", func() bool { return finished.Load() == 2 })
		unblock()
		f.browser().logIn() // the cancellation is not cached
	}
}
