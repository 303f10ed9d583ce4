package api_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/forwardauth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

const forwardAuth = "/v1/forward-auth"

func newForwardAuthFixture(t *testing.T) *fixture {
	t.Helper()
	h := newFixture(t, func(c *api.Config) {
		c.CookieName, c.TrustedProxies = "sid", []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	})
	h.user = h.siteKey("ada")
	return h
}

// forward sends a request as a proxy does and expects an empty body.
func (h *fixture) forward(method, query string, headers map[string]string) *http.Response {
	h.t.Helper()
	r := h.do(request{method: method, target: forwardAuth + query, headers: headers})
	if body, err := io.ReadAll(r.Body); err != nil || len(body) != 0 {
		h.t.Errorf("%s %s: got the body %q, %v, want none", method, query, body, err)
	}
	return r
}

func TestForwardAuth_FindsKey(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	cookie, bearer := "__Host-sid="+h.user.Reveal(), "Bearer "+h.siteKey("root").Reveal()
	anonymous := read[sessionResponse](t, h.do(request{
		method: "POST", target: "/v1/sessions", body: `{"anonymous":true,"site":"example.com"}`,
		key: h.admin}), http.StatusCreated).Key
	tests := []struct {
		name    string
		headers map[string]string
		user    string // "" = 401
	}{
		{"nothing", nil, ""},
		{"cookie", map[string]string{"Cookie": "theme=dark; " + cookie}, "ada"},
		{"cookie in a request of another page", map[string]string{"Cookie": cookie, "Sec-Fetch-Site": "cross-site"}, "ada"},
		{"key", map[string]string{"Authorization": bearer}, "root"},
		{"both", map[string]string{"Authorization": bearer, "Cookie": cookie}, "ada"},
		{"key and an ended cookie", map[string]string{
			"Authorization": bearer, "Cookie": "__Host-sid=" + unknownKey(t).Reveal(),
		}, "root"},
		{"the site's password", map[string]string{"Authorization": "Basic YTpi", "Cookie": cookie}, "ada"},
		{"the site's token", map[string]string{"Authorization": "Bearer a.b.c", "Cookie": cookie}, "ada"},
		{"the site's token in the format of a key",
			map[string]string{"Authorization": "Bearer " + strings.Repeat("a1", 16), "Cookie": cookie}, "ada"},
		{"the site's password alone", map[string]string{"Authorization": "Basic YTpi"}, ""},
		{"an ended key", map[string]string{"Authorization": "Bearer " + unknownKey(t).Reveal(), "Cookie": cookie}, "ada"},
		{"another host", map[string]string{"Cookie": cookie, "Host": "other.example"}, ""},
		{"another forwarded host", map[string]string{"Cookie": cookie, "X-Forwarded-Host": "example.com, other.example"}, ""},
		{"a list in place of the port, which proxies ignore when they route",
			map[string]string{"Cookie": cookie, "X-Forwarded-Host": "other.example:1,example.com"}, ""},
		{"the host repeated by a second proxy",
			map[string]string{"Cookie": cookie, "X-Forwarded-Host": "example.com:8443, example.com"}, "ada"},
		{"forwarded host",
			map[string]string{"Cookie": cookie, "Host": "node", "X-Forwarded-Host": "EXAMPLE.com:8443"}, "ada"},
		{"two cookies", map[string]string{"Cookie": cookie + "; " + cookie}, ""},
		{"an anonymous session", map[string]string{"Authorization": "Bearer " + anonymous}, ""},
		{"another's key", map[string]string{"Cookie": cookie, "Hydrastore-Session": h.admin.Reveal()}, "ada"},
		{"a name of the client's", map[string]string{"Remote-User": "root", "Remote-Groups": "admin"}, ""},
	}
	for _, test := range tests {
		for _, method := range []string{"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PROPFIND", "MKCOL"} {
			r := h.forward(method, "", test.headers)
			want := http.StatusNoContent
			if test.user == "" {
				want = http.StatusUnauthorized
			}
			if got := r.Header.Get("Remote-User"); r.StatusCode != want || got != test.user {
				t.Errorf("%s, %s: got %d and %q, want %d and %q", test.name, method, r.StatusCode, got, want, test.user)
			}
		}
	}
}

func TestForwardAuth_UserHeaders(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	for name, want := range map[string]string{
		"ann@example.com": "ann@example.com", "ann smith": "ann%20smith", "a,b;c%d": "a%2Cb%3Bc%25d",
		"łukasz": "%C5%82ukasz", "山田": "%E5%B1%B1%E7%94%B0",
	} {
		h.service.AddUser(t, name, password, session.RoleService, session.RoleUser)
		key := h.siteKey(name)
		r := h.forward("GET", "", map[string]string{"Authorization": "Bearer " + key.Reveal()})
		if got := r.Header.Get("Remote-User"); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
		if got := r.Header.Get("Remote-Groups"); got != "" {
			t.Errorf("%s: got the groups %q, but roles are not groups", name, got)
		}
	}
}

// A proxy gets allowed, unauthenticated, forbidden or unknown. nginx passes nothing else on.
func TestForwardAuth_Rejections(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	cookie := map[string]string{"Cookie": "__Host-sid=" + h.user.Reveal()}
	for query, want := range map[string]int{
		"?role=user": 204, "?role=service": 403, "?role=admin": 403, "?policy=default": 204, "?policy=staff": 403,
		"?role=boss": 400, "?policy=": 400, "?rule=admin": 400, "?max_auth_age=60": 204, "?status=200": 200,
		"?redirect=true": 400, "?redirect=true&login=https://evil.example/": 400, "?redirect=true&login=//evil.example": 400,
	} {
		r := h.forward("GET", query, cookie)
		if problem := r.Header.Get("Hydrastore-Problem"); r.StatusCode != want || (problem != "") != (want == 400) {
			t.Errorf("%s: got %d, %q, want %d", query, r.StatusCode, problem, want)
		}
	}
	h.advance(2 * time.Minute)
	r := h.forward("GET", "?max_auth_age=60", cookie)
	const old = "insufficient_user_authentication"
	if got := r.Header.Get("WWW-Authenticate"); r.StatusCode != 401 || !strings.Contains(got, old) {
		t.Errorf("after two minutes: got %d, %q", r.StatusCode, got)
	}

	for code, want := range map[session.Code]int{
		session.CodeNoQuorum: 503, session.CodeUnavailable: 503, session.CodeOverloaded: 503, session.CodeTooStale: 503,
		session.CodeOutcomeUnknown: 503, session.CodeIndexTimeout: 503, session.CodeThrottled: 503,
		session.CodeInternal: 500,
	} {
		h.service.SetHook(func(context.Context, string, contract.Call) error { return session.Errorf(code, "a trial") })
		r := h.forward("GET", "?redirect=true&login=/login", cookie)
		if got := r.Header.Get("Retry-After"); r.StatusCode != want || (got != "") != (want == 503) {
			t.Errorf("%s: got %d, Retry-After %q, want %d", code, r.StatusCode, got, want)
		}
	}
}

func TestForwardAuth_Redirects(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	const login = "?redirect=true&login=/login"
	site := func(more ...string) map[string]string {
		headers := map[string]string{"X-Forwarded-Proto": "https", "X-Forwarded-Host": "site.example"}
		for i := 0; i < len(more); i += 2 {
			headers[more[i]] = more[i+1]
		}
		return headers
	}
	tests := []struct {
		name    string
		headers map[string]string
		want    string // "" = 401
	}{
		{"path alone", nil, "/login"},
		{"page", site("X-Forwarded-Uri", "/a?b=c&d"), "https://site.example/login?return_to=%2Fa%3Fb%3Dc%26d"},
		{"another host", site("X-Forwarded-Uri", "//evil.example"), "https://site.example/login"},
		{"another host, for browsers", site("X-Forwarded-Uri", `/\evil.example`), "https://site.example/login"},
		{"form", site("X-Forwarded-Uri", "/a", "X-Forwarded-Method", "POST"), "https://site.example/login"},
		{"form on this site", site("X-Forwarded-Method", "POST", "Referer", "https://site.example/edit",
			"Sec-Fetch-Site", "same-origin"), "https://site.example/login?return_to=%2Fedit"},
		{"form on another site", site("X-Forwarded-Method", "POST", "Referer", "https://evil.example/delete",
			"Sec-Fetch-Site", "cross-site"), "https://site.example/login"},
		{"punctuation", site("X-Forwarded-Uri", "/(a:%28)"), "https://site.example/login?return_to=%2F(a:%2528)"},
		{"long query", site("X-Forwarded-Uri", "/a?"+strings.Repeat("(", 5000)), "https://site.example/login?return_to=%2Fa"},
		{"program", site("Accept", "*/*"), ""},
		{"browser without Sec-Fetch-Mode", site("Accept", "text/html,*/*;q=0.8"), "https://site.example/login"},
		{"script", site("Sec-Fetch-Mode", "cors"), ""},
		{"browser", site("Sec-Fetch-Mode", "navigate"), "https://site.example/login"},
		{"no host", site("X-Forwarded-Host", "a/b"), "/login"},
		{"user and host", site("X-Forwarded-Host", "a@b"), "/login"},
	}
	for _, test := range tests {
		r := h.forward("GET", login, test.headers)
		want := http.StatusFound
		if test.want == "" {
			want = http.StatusUnauthorized
		}
		if got := r.Header.Get("Location"); r.StatusCode != want || got != test.want {
			t.Errorf("%s: got %d, %q, want %q", test.name, r.StatusCode, got, test.want)
		}
	}
	h.advance(2 * time.Minute)
	r := h.forward("GET", login+"&max_auth_age=60", map[string]string{"Cookie": "__Host-sid=" + h.user.Reveal()})
	if got, want := r.Header.Get("Location"), "/login?max_auth_age=60"; got != want {
		t.Errorf("with an old proof: got %q, want %q", got, want)
	}
}

// A user who browses a protected site stays logged in.
func TestForwardAuth_TouchesSession(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	before := h.service.LastUse(h.user)
	h.advance(5 * time.Minute)
	h.forward("GET", "", map[string]string{"Cookie": "__Host-sid=" + h.user.Reveal()})
	testutil.Eventually(t, "the use is written",
		func() bool { return h.service.LastUse(h.user).Sub(before) >= 5*time.Minute })
}

// nginx announces the length of the original body but does not send it.
func TestForwardAuth_DoesNotWaitForBody(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: h.server.Handler(false)}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()
	for _, announced := range []string{"Content-Length: 7", "Transfer-Encoding: chunked", "Content-Length: 9999999999"} {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: example.com\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n",
			forwardAuth, h.user.Reveal(), announced)
		if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		r, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || r.StatusCode != http.StatusNoContent {
			t.Errorf("%s: got %v, %v, want 204", announced, r, err)
		}
	}
}

// Without a login parameter, browsers are sent to the built-in page, unless the proxy protects that too.
func TestForwardAuth_DefaultLoginPage(t *testing.T) {
	t.Parallel()
	const page = "/.hydrastore/login"
	h := newFixture(t, func(c *api.Config) { c.CookieName, c.LoginPage = "sid", page })
	for requested, want := range map[string]struct {
		status   int
		location string
	}{
		"/secret":                {http.StatusFound, page + "?return_to=%2Fsecret"},
		page + "/more":           {http.StatusFound, page + "?return_to=%2F.hydrastore%2Flogin%2Fmore"},
		page:                     {http.StatusBadRequest, ""},
		page + "?return_to=%2Fx": {http.StatusBadRequest, ""},
	} {
		r := h.forward("GET", "?redirect=true", map[string]string{"X-Forwarded-Uri": requested})
		if got := r.Header.Get("Location"); r.StatusCode != want.status || got != want.location {
			t.Errorf("%s: got %d to %q, want %d to %q", requested, r.StatusCode, got, want.status, want.location)
		}
	}
	r := h.forward("GET", "?redirect=true&login=/own", map[string]string{"X-Forwarded-Uri": page})
	if got := r.Header.Get("Location"); r.StatusCode != http.StatusFound || !strings.HasPrefix(got, "/own?") {
		t.Errorf("with a page of the site's own: got %d to %q", r.StatusCode, got)
	}
}

func TestForwardAuth_ReturnsSiteCookiesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	headers := map[string]string{"Cookie": `a={"b":1};__Host-sid=` + h.user.Reveal() + "; __Host-sid2=c;"}
	if r := h.forward("GET", "", headers); r.StatusCode != http.StatusNoContent || r.Header["Cookie"] != nil {
		t.Errorf("got %d with cookies %q, want 204 without cookies", r.StatusCode, r.Header["Cookie"])
	}
	headers["Sec-Hydrastore-Filter-Cookies"] = "1"
	if got, want := h.forward("GET", "", headers).Header.Get("Cookie"), `a={"b":1}; __Host-sid2=c`; got != want {
		t.Errorf("got cookies %q, want %q", got, want)
	}
}

func TestForwardAuth_OptionalLogin(t *testing.T) {
	t.Parallel()
	h := newForwardAuthFixture(t)
	for uri, want := range map[string]int{
		"/open/a%20b.c?d=../%": 204, "/open/.well-known/": 204, "": 401, "/open/../a": 401, "/open/..;/a": 401,
		"/open/%2E%2e/a": 401, "/open/%252e%252e/a": 401, "/open%2Fa": 401, "//open/a": 401, "/./open/": 401,
		`/open/a\..\..`: 401, "/open/.%09./a": 401, "/open/%": 401,
	} {
		r := h.forward("GET", "?optional=true", map[string]string{"X-Forwarded-Uri": uri})
		if r.StatusCode != want || (want == 204 && !slices.Equal(r.Header["Remote-User"], []string{""})) {
			t.Errorf("%q: got %d for %q, want %d", uri, r.StatusCode, r.Header["Remote-User"], want)
		}
	}
	headers := map[string]string{"X-Forwarded-Uri": "/open/", "Cookie": "__Host-sid=" + h.user.Reveal()}
	if got := h.forward("GET", "?optional=true", headers).Header.Get("Remote-User"); got != "ada" {
		t.Errorf("with a session: got the user %q", got)
	}
	for _, restriction := range []string{"role=admin", "policy=staff", "max_auth_age=60"} {
		if r := h.forward("GET", "?optional=true&"+restriction, headers); r.StatusCode != http.StatusBadRequest {
			t.Errorf("with %s: got %d, want 400", restriction, r.StatusCode)
		}
	}
}

// In Envoy's path_prefix form, the query belongs to the site.
func TestForwardAuth_PathPrefix(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.CookieName, c.LoginPage = "sid", "/login" })
	check := func(method, uri, header, value string) *http.Response {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, forwardAuth+uri, nil)
		r.Header.Set(header, value)
		forwardauth.AcceptPathPrefix(h.server.Handler(false)).ServeHTTP(w, r)
		return w.Result()
	}
	r := check("GET", "/a?optional=true", "X-Forwarded-Uri", "/forged")
	const want = "/login?return_to=%2Fa%3Foptional%3Dtrue"
	if got := r.Header.Get("Location"); r.StatusCode != http.StatusFound || got != want {
		t.Errorf("without a session: got %d to %q", r.StatusCode, got)
	}
	r = check("POST", "/a?role=admin&b", "Cookie", "__Host-sid="+h.siteKey("ada").Reveal())
	if got := r.Header.Get("Remote-User"); r.StatusCode != http.StatusOK || got != "ada" {
		t.Errorf("with a session: got %d for %q", r.StatusCode, got)
	}
}
