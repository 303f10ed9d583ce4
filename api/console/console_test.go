package console_test

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// views returns all pages that require an admin.
func views() []string {
	return []string{
		"", "?q=a", "?cursor=AAAAAAAAAAE", "/user?name=ada", "/end?user=ada", "/activity", "/applications", "/policies",
		"/policy?name=default", "/policy?name=default&preview=&idle_timeout=1+min", "/cluster",
		"?authenticated=on", "/users", "/users?q=a", "/groups", "/group?name=ops", "/audit", "/audit?q=ada&event=login",
		"/user/add", "/user/edit?name=ada", "/user/password?name=root", "/user/delete?name=ada", "/group/add",
		"/group/remove?name=ops&user=ada", "/application/add", "/policy/add",
	}
}

// Other users see nothing, and a login attempt gives them no session.
func TestConsole_RequiresAdmin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	loggedOut := &browser{fixture: h}
	issued, err := h.service.Login(t.Context(), contract.Call{Audience: session.AudienceConsole},
		session.Login{User: "ada", Password: password})
	if err != nil {
		t.Fatal(err)
	}
	user := &browser{fixture: h, cookie: issued.Key.Reveal()}
	for _, view := range views() {
		loggedOut.get(view).wantRedirect(t, loginPage+"?return_to="+url.QueryEscape(console.Path+view))
		user.get(view).want(t, http.StatusForbidden, "requires the role admin")
		loggedOut.part(view, "refresh").want(t, http.StatusUnauthorized)
		user.part(view, "refresh").want(t, http.StatusForbidden, "requires the role admin")
	}
	before := h.service.SessionCount()
	loggedOut.post(loginPage, url.Values{"user": {"ada"}, "password": {password}}).
		want(t, http.StatusForbidden, "requires the role admin")
	loggedOut.post(loginPage, url.Values{"user": {"root"}, "password": {"wrong"}}).
		want(t, http.StatusUnauthorized, "The name or password is incorrect.", `value="root"`)
	if h.service.SessionCount() != before || loggedOut.cookie != "" {
		t.Error("a rejected login created a session")
	}
	for _, path := range []string{"/end", "/policy"} {
		user.post(console.Path+path, url.Values{"user": {"root"}, "name": {"default"}, "version": {"1"}}).
			want(t, http.StatusForbidden)
	}
}

// A login redirects to the requested console page, and nowhere else.
func TestLogin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	for to, want := range map[string]string{
		"": "/console", "/console/user?name=ada": "/console/user?name=ada", "/console/": "/console",
		"//192.0.2.1/console": "/console", "/consoles": "/console", "/console/../v1": "/console",
		"https://x/console": "/console",
	} {
		b := &browser{fixture: h}
		b.post(loginPage, url.Values{"user": {"root"}, "password": {password}, "return_to": {to}}).wantRedirect(t, want)
	}
	b := h.admin()
	key, _ := session.ParseKey(b.cookie)
	b.get("").want(t, http.StatusOK, "Who is logged in", "this console")
	b.get("/").wantRedirect(t, "/console")
	b.get("/logout").wantRedirect(t, "/console") // a GET does not log out
	b.post(console.Path+"/logout", nil).wantRedirect(t, loginPage)
	if h.service.HasSession(key) || b.cookie != "" {
		t.Error("the session survived the logout")
	}
}

// An admin session that is revoked elsewhere no longer opens the console.
func TestConsole_RejectsRevokedSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	b.part("", "refresh").want(t, http.StatusOK)
	if _, err := h.service.RevokeUserSessions(t.Context(), operator, "root", session.UserSessionFilter{}); err != nil {
		t.Fatal(err)
	}
	b.part("", "refresh").want(t, http.StatusUnauthorized)
	b.get("").wantRedirect(t, loginPage+"?return_to=%2Fconsole")
}

// An unattended page refreshes itself, but the admin's session still expires.
func TestRefresh_DoesNotTouchSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	for range 4 {
		if err := h.service.Log.Advance(10 * time.Minute); err != nil {
			t.Fatal(err)
		}
		for _, view := range views() {
			b.part(view, "refresh")
		}
	}
	b.get("").wantRedirect(t, loginPage+"?return_to=%2Fconsole")
}

func TestForms_RejectCrossOrigin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	ada := h.logIn(session.Login{User: "ada"})
	for _, site := range []string{"", "cross-site", "same-site", "none"} {
		for path, form := range map[string]url.Values{
			"/end":         {"session": {ada.ID.String()}},
			"/logout":      {},
			"/user/delete": {"name": {"ada"}},
			"/policy":      {"name": {"default"}, "version": {"1"}, "idle_timeout": {"1 s"}},
			"/login":       {"user": {"root"}, "password": {password}},
		} {
			r := httptest.NewRequest(http.MethodPost, console.Path+path, strings.NewReader(form.Encode()))
			if site != "" {
				r.Header.Set("Sec-Fetch-Site", site)
			}
			p := b.do(r)
			p.want(t, http.StatusForbidden, "Nothing was changed")
			if len(p.Cookies()) > 0 {
				t.Errorf("%s %s: got a cookie", site, path)
			}
		}
	}
	if !h.service.HasSession(ada.Key) {
		t.Error("another site's form has ended a session")
	}
}

// User input never becomes markup.
func TestPages_EscapeUserInput(t *testing.T) {
	t.Parallel()
	const evil = `"'><script>alert(1)<img src=x onerror=alert(1)>`
	h := newFixture(t, nodetest.Options{AuditFile: filepath.Join(t.TempDir(), "audit.log")})
	info := session.UserInfo{Email: `"'><img>@example.org`, Groups: []string{evil}}
	if _, err := h.service.CreateUser(t.Context(), operator, session.NewUser{Name: evil, UserInfo: info}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.service.CreateApplication(t.Context(), operator, session.Application{Name: evil + "2"}); err != nil {
		t.Fatal(err)
	}
	issued := h.logIn(session.Login{User: evil, UserAgent: evil, Label: evil,
		Attributes: session.Attributes{"a": []byte(`"` + "<script>" + `"`)}})
	b := h.admin()
	name := url.QueryEscape(evil)
	for _, view := range []string{
		"", "?q=" + name, "?application=" + name, "/user?name=" + name, "/end?user=" + name,
		"/end?session=" + issued.ID.String() + "&return_to=" + name, "/login?user=" + name + "&return_to=" + name,
		"/policy?name=default&preview=&idle_timeout=" + name, "/policy?name=" + name,
		"/users", "/users?q=x" + name, "/groups", "/group?name=" + name, "/session?id=" + issued.ID.String(), "/audit",
		"/audit?q=" + name, "/user/edit?name=" + name, "/group/remove?user=" + name + "&name=" + name, "?done=" + name,
		"/application?name=" + name + "2", "/application/edit?name=" + name + "2",
	} {
		p := b.get(view)
		wantSafe(t, view, p)
		for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "img" }) {
			t.Errorf("%s: got %v", view, n.Attr)
		}
	}
}

// A screen reader can identify every element of every page.
func TestPages_Accessible(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	ada := h.logIn(session.Login{User: "ada"})
	b := h.admin()
	b.post(console.Path+"/application/add", url.Values{"name": {"shop"}})
	for _, view := range append(views(), "/login", "/user?name=unknown", "/policy?name=unknown", "/application?name=shop",
		"/session?id="+ada.ID.String()) {
		p := b.get(view)
		wantSafe(t, view, p)
		wantAccessible(t, view, p)
	}
}

// wantSafe checks that a page's Content-Security-Policy allows only its style and script.
func wantSafe(t *testing.T, name string, p pageSpec) {
	t.Helper()
	policy := strings.Split(p.Header.Get("Content-Security-Policy"), "; ")
	for _, part := range []string{
		"default-src 'none'", "frame-ancestors 'none'", "base-uri 'none'", "form-action 'self'",
		"style-src " + cspHash(p, "<style>", "</style>"), "script-src " + cspHash(p, "<script>", "</script>"),
	} {
		if !slices.Contains(policy, part) {
			t.Errorf("%s: got the policy %q, want %q in it", name, policy, part)
		}
	}
	if scripts := p.elements(t, func(n *html.Node) bool { return n.Data == "script" }); len(scripts) != 1 {
		t.Errorf("%s: got %d scripts, want the console's own", name, len(scripts))
	}
	for _, n := range p.elements(t, func(*html.Node) bool { return true }) {
		for _, a := range n.Attr {
			if a.Key == "style" || strings.HasPrefix(a.Key, "on") {
				t.Errorf("%s: <%s %s=%q> needs more than the policy allows", name, n.Data, a.Key, a.Val)
			}
		}
	}
}

func cspHash(p pageSpec, begin, end string) string {
	_, rest, _ := strings.Cut(p.text, begin)
	text, _, _ := strings.Cut(rest, end)
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

func wantAccessible(t *testing.T, name string, p pageSpec) {
	t.Helper()
	count := func(tag string) int {
		return len(p.elements(t, func(n *html.Node) bool { return n.Data == tag && n.Namespace == "" && errorText(n) != "" }))
	}
	if count("h1") != 1 || count("title") != 1 || count("main") != 1 {
		t.Errorf("%s: got %d headings, %d titles and %d main parts, want one of each",
			name, count("h1"), count("title"), count("main"))
	}
	labels, ids := map[string]bool{}, map[string]bool{}
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "label" && errorText(n) != "" }) {
		labels[attribute(n, "for")] = true
	}
	for _, n := range p.elements(t, func(*html.Node) bool { return true }) {
		id := attribute(n, "id")
		if id != "" && ids[id] {
			t.Errorf("%s: the id %s occurs twice", name, id)
		}
		ids[id] = true
		inLabel := n.Parent != nil && n.Parent.Data == "label" && errorText(n.Parent) != ""
		switch {
		case (n.Data == "input" || n.Data == "select") && attribute(n, "type") != "hidden" && !labels[id] && !inLabel,
			(n.Data == "button" || n.Data == "a" || n.Data == "th") && errorText(n) == "":
			t.Errorf("%s: <%s %v> has no accessible name", name, n.Data, n.Attr)
		}
	}
}

// The console cannot bind its cookie, and reports that instead of expiring within a minute.
func TestLogin_RejectsDeviceBoundPolicy(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	require := session.DeviceRequire
	if _, err := h.service.PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{DeviceBound: &require}); err != nil {
		t.Fatal(err)
	}
	b := &browser{fixture: h}
	b.post(loginPage, url.Values{"user": {"root"}, "password": {password}}).
		want(t, http.StatusForbidden, "bound to a device", "Give this admin another policy.")
	if h.service.SessionCount() != 0 || b.cookie != "" {
		t.Error("a session was left over")
	}
}

func TestLogin_ReportsSetupErrors(t *testing.T) {
	t.Parallel()
	b := &browser{fixture: newFixture(t, nodetest.Options{})}
	for header, want := range map[string]string{
		"Upgrade-Insecure-Requests": "over plain HTTP", "X-Forwarded-For": "api.trusted_proxies",
	} {
		r := httptest.NewRequest(http.MethodGet, loginPage, nil)
		r.RemoteAddr = "203.0.113.9:1234"
		r.Header.Set(header, "1")
		b.do(r).want(t, http.StatusOK, want)
	}
}
