package pages_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestLogin_RedirectsBack(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	for returnTo, want := range map[string]string{
		"":                                  "/",
		"/secret?a=b&c=%20":                 "/secret?a=b&c=%20",
		"https://evil.example/":             "/",
		"//evil.example":                    "/",
		`/\evil.example`:                    "/",
		"/\t/evil.example":                  "/",
		"javascript:alert(1)":               "/",
		"/a\r\nSet-Cookie: x=y":             "/",
		"/" + strings.Repeat("a", 7000):     "/",
		"/.hydrastore/devices":              "/.hydrastore/devices",
		"/%5cevil.example/..//other/%2f%2f": "/%5cevil.example/..//other/%2f%2f",
	} {
		form := login("ada", password)
		form.Set("return_to", returnTo)
		b.post(loginPage, form).wantRedirect(t, want)
		if !b.service.HasSession(b.key()) {
			t.Errorf("%q: the cookie opens nothing", returnTo)
		}
	}
}

// nginx substitutes the login page for another page, whose URL the browser keeps.
func TestLogin_ReturnsToReferer(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	for referer, want := range map[string]string{
		"https://site.example/secret?a=b":          "/secret?a=b",
		"https://site.example":                     "/",
		"https://site.example/.hydrastore/login":   "/",
		"https://site.example//evil.example/":      "/",
		"https://site.example/.hydrastore/logout?": "/",
		"::": "/",
	} {
		r := httptest.NewRequest(http.MethodPost, loginPage, strings.NewReader(login("ada", password).Encode()))
		r.Header.Set("Sec-Fetch-Site", "same-origin")
		r.Header.Set("Referer", referer)
		b.do(r).wantRedirect(t, want)
	}
}

// Another site can force neither a login nor a logout.
func TestForms_RejectCrossOrigin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	h.addUser("eve")
	key, live := b.key(), h.service.SessionCount()
	for _, headers := range []map[string]string{
		nil,
		{"Sec-Fetch-Site": "cross-site"},
		{"Sec-Fetch-Site": "same-site"},
		{"Sec-Fetch-Site": "none"},
		{"Sec-Fetch-Site": "cross-site", "Origin": "https://example.com"},
		{"Origin": "https://evil.example"},
		{"Origin": "null"},
		{"Origin": "http://example.com"},
	} {
		for address, form := range map[string]url.Values{
			loginPage: login("eve", password), logoutPage: {}, devicesPage: {"others": {""}},
		} {
			r := httptest.NewRequest(http.MethodPost, address, strings.NewReader(form.Encode()))
			for name, value := range headers {
				r.Header.Set(name, value)
			}
			b.do(r).want(t, http.StatusForbidden, `role="alert"`, "came from another site")
		}
	}
	if b.key() != key || h.service.SessionCount() != live || !h.service.HasSession(key) {
		t.Error("another site has changed something")
	}
}

// The response does not reveal whether the user exists.
func TestLogin_FailuresAreIndistinguishable(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	want := b.post(loginPage, login("ada", "wrong"))
	want.want(t, http.StatusUnauthorized, `role="alert"`, "The name or password is incorrect.", `value="ada"`)
	for _, name := range []string{"bob", "eve@example.com", "a/b", strings.Repeat("x", 300), `"><script>`, ""} {
		got := b.post(loginPage, login(name, "wrong"))
		if problems := alerts(t, got); len(problems) != 1 || problems[0] != alerts(t, want)[0] {
			t.Errorf("%q: got %q, want %q", name, problems, alerts(t, want))
		}
		if strings.Contains(got.text, "<script") {
			t.Errorf("%q: got a script: %s", name, got.text)
		}
	}
	got := b.post(loginPage, login("bob", "wrong"))
	if got.StatusCode != want.StatusCode || strings.ReplaceAll(got.text, "bob", "ada") != want.text {
		t.Errorf("got for an unknown user %d %s\nwant %d %s", got.StatusCode, got.text, want.StatusCode, want.text)
	}
}

func TestLogin_ShowsThrottleDelay(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	for range 100 {
		p := b.post(loginPage, login("ada", "wrong"))
		if p.StatusCode != http.StatusTooManyRequests {
			continue
		}
		p.want(t, http.StatusTooManyRequests, "Too many failed attempts. Wait 30 seconds, then try again.")
		if p.Header.Get("Retry-After") == "" {
			t.Error("there is no Retry-After")
		}
		return
	}
	t.Error("100 wrong passwords were taken")
}

// With max_auth_age, the page asks only for the password, and the session is kept.
func TestReauthenticate(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	before, err := h.service.Peek(t.Context(), b.call())
	if err != nil {
		t.Fatal(err)
	}
	if err := h.service.Log.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	b.get(loginPage+"?max_auth_age=30&return_to=/safe").want(t, http.StatusOK, "Log in again", "ada", "/safe")
	form := url.Values{"max_auth_age": {""}, "password": {"wrong"}, "return_to": {"/safe"}}
	b.post(loginPage, form).want(t, http.StatusUnauthorized, "Log in again", "is incorrect", "/safe")
	if _, err := h.service.Rotate(t.Context(), b.call()); err != nil { // meanwhile, by the site
		t.Fatal(err)
	}
	form.Set("password", password)
	b.post(loginPage, form).wantRedirect(t, "/safe")
	after, err := h.service.Peek(t.Context(), b.call())
	if err != nil || after.ID != before.ID || !after.AuthTime.After(before.AuthTime) {
		t.Errorf("got the session %v, proved at %v, %v, want %v, proved after %v",
			after.ID, after.AuthTime, err, before.ID, before.AuthTime)
	}
}

// A user who was logged out meanwhile gets the full login form.
func TestReauthenticate_WithoutSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	if _, err := h.service.Logout(t.Context(), b.call()); err != nil {
		t.Fatal(err)
	}
	for _, p := range []page{
		b.get(loginPage + "?max_auth_age=30"),
		b.post(loginPage, url.Values{"max_auth_age": {""}, "password": {password}}),
	} {
		p.want(t, http.StatusOK, "<h1>Log in</h1>")
		if got := alerts(t, p); len(got) != 0 || strings.Contains(p.text, "max_auth_age") {
			t.Errorf("got %q, want a regular login", got)
		}
	}
}

// The browser's previous session is revoked, whichever user it belonged to.
func TestLogin_ReplacesSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	h.addUser("root", session.RoleAdmin)
	h.addUser("bob")
	anonymous, err := h.service.Login(
		t.Context(), contract.Call{Key: h.service.AddUser(t, "robot", password, session.RoleAdmin)},
		session.Login{Anonymous: true, Trusted: true, Site: "example.com"},
	)
	if err != nil {
		t.Fatal(err)
	}
	b := h.browser()
	b.cookie = anonymous.Key.Reveal()
	b.get(loginPage).want(t, http.StatusOK, "<h1>Log in</h1>")
	for _, name := range []string{"root", "ada", "ada", "bob", "root"} {
		before := b.key()
		b.logIn(name)
		if h.service.HasSession(before) {
			t.Errorf("the session before that of %s goes on", name)
		}
	}
	b.get(loginPage+"?return_to=/x").want(t, http.StatusOK, "You are logged in", "root", `href="/x"`)
}

func TestLogout(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	key := b.key()
	b.get(logoutPage).want(t, http.StatusOK, "Log out?", "ada")
	if !h.service.HasSession(key) {
		t.Error("a link logs out")
	}
	b.post(logoutPage, nil).want(t, http.StatusOK, "You are logged out")
	if b.cookie != "" || h.service.HasSession(key) {
		t.Error("the session goes on")
	}
	b.post(logoutPage, nil).want(t, http.StatusOK, "You are logged out")
}

func TestLogout_WhileCopyOfKeyHoldsRequestSlots(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	for _, method := range []string{http.MethodGet, http.MethodGet, http.MethodPost, http.MethodPost} {
		ctx, _ := contract.WithRequestSlot(t.Context(), method)
		_, _ = h.service.Peek(ctx, contract.Call{Key: b.key()}) // it takes the slot before it checks the audience
	}
	b.get(logoutPage).want(t, http.StatusOK, "Log out?", "ada")
	b.post(logoutPage, nil).want(t, http.StatusOK, "You are logged out")
}

// The page reports the outage before the user types a password, and does not treat the user as logged out.
func TestPages_NoQuorum(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	lost := session.Errorf(session.CodeNoQuorum, "no majority")
	h.service.SetReady(lost)
	check := func(p page) {
		t.Helper()
		p.want(t, http.StatusServiceUnavailable, "temporarily unavailable")
		if p.Header.Get("Retry-After") == "" {
			t.Error("there is no Retry-After")
		}
	}
	check(b.get(loginPage))
	there := h.browser().get(loginPage + "?return_to=/x?a=1")
	check(there)
	there.want(t, http.StatusServiceUnavailable, loginPage+"?return_to=%2fx%3fa%3d1")
	h.service.SetHook(func(context.Context, string, contract.Call) error { return lost })
	check(b.get(devicesPage))
	check(b.post(logoutPage, nil))
	check(b.post(loginPage, login("ada", password)))
	if b.cookie == "" {
		t.Error("the browser has lost its cookie")
	}
}

// ingress-nginx passes the requested page as an absolute URL in rd.
func TestLogin_AcceptsRedirectParameterOfIngressNginx(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	for rd, want := range map[string]string{
		"https://site.example/secret?a=b":     "/secret?a=b",
		"https://evil.example/":               "/",
		"https://site.example//evil.example/": "",
		"javascript:alert(1)":                 "",
		"::":                                  "",
	} {
		got := ""
		for _, input := range b.get(loginPage+"?rd="+url.QueryEscape(rd)).elements(t, func(n *html.Node) bool {
			return attribute(n, "name") == "return_to"
		}) {
			got = attribute(input, "value")
		}
		if got != want {
			t.Errorf("%s: the form returns to %q, want %q", rd, got, want)
		}
	}
}

func TestLogin_ReportsSetupErrorsBeforePassword(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	const form, plainHTTP = `type="password"`, "over plain HTTP"
	for _, test := range []struct{ origin, header, value, want string }{
		{"http://site.example", "Accept", "text/html", plainHTTP},
		{"https://site.example", "X-Forwarded-Proto", "http", plainHTTP},
		{"https://site.example", "X-Forwarded-For", "198.51.100.7", "api.trusted_proxies"},
		{"https://site.example", "Accept", "text/html", form},
		{"http://site.example", "X-Forwarded-Proto", "https", form},
		{"http://site.example", "Sec-Fetch-Site", "none", form},
		{"http://localhost:8080", "Accept", "text/html", form},
	} {
		r := httptest.NewRequest(http.MethodGet, test.origin+loginPage, nil)
		r.Header.Set("Upgrade-Insecure-Requests", "1")
		r.Header.Set(test.header, test.value)
		if p := b.do(r); !strings.Contains(p.text, test.want) || strings.Contains(p.text, form) != (test.want == form) {
			_, shown, _ := strings.Cut(p.text, "</style>")
			t.Errorf("%+v: got %s", test, shown)
		}
	}
}
