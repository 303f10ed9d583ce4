//go:build integration

package e2e_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// proxy is a reverse proxy that protects a site with its files from deploy/forward-auth.
type proxy struct {
	name    string
	program func(*testing.T) string
	args    []string
	// rewrite, if set, replaces the text of the named file.
	file    string
	rewrite func(t *testing.T, shipped string) string
	// caFile, if set, applies the changes of docs/tls.md with this CA.
	caFile string
}

// loginPage is Hydrastore's built-in login page.
const loginPage = "/.hydrastore/login"

// nginxSingleProcess prevents worker processes, which would outlive the test.
const nginxSingleProcess = "daemon off; master_process off; pid nginx.pid;"

func proxies() []proxy {
	of := func(program string) func(*testing.T) string {
		return func(t *testing.T) string { t.Helper(); return testutil.RequireProgram(t, program) }
	}
	return []proxy{
		{name: "nginx", program: of("nginx"), args: []string{"-p", ".", "-c", "nginx.conf", "-g", nginxSingleProcess}},
		{
			name: "caddy", program: of(testutil.ToolPath("caddy", "bin", "caddy")),
			args: []string{"run", "--config", "Caddyfile"},
		},
		{name: "haproxy", program: of("haproxy"), args: []string{"-db", "-f", "haproxy.cfg"}},
		{name: "traefik", program: packaged("bin/traefik"), args: []string{"--configFile=traefik.yaml"}},
		{
			name: "envoy", program: packaged("lib/python3*/site-packages/envoy/_bin/envoy"),
			args: []string{"-c", "envoy.yaml", "--use-dynamic-base-id"}, // others may run on this machine
		},
	}
}

// packaged finds a program that scripts/ci-deps has installed with testdata/proxies/requirements.txt.
func packaged(pattern string) func(*testing.T) string {
	return func(t *testing.T) string {
		t.Helper()
		found, err := filepath.Glob(testutil.ToolPath("proxies", "venv", pattern))
		if err != nil {
			t.Fatal(err)
		}
		if len(found) == 0 {
			return testutil.RequireProgram(t, filepath.Base(pattern))
		}
		return testutil.RequireProgram(t, found[0])
	}
}

// site is the upstream behind the proxies. It echoes what it receives.
func site(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		cgi := http.Header{} // CGI does not distinguish underscores from hyphens
		for name, values := range r.Header {
			for _, value := range values {
				if value != "" { // some proxies send an empty header, others none
					cgi.Add(strings.ReplaceAll(name, "_", "-"), value)
				}
			}
		}
		fmt.Fprintf(w, "%s %s %q %v, users %q, groups %q, emails %q, cookies: %s", r.Method, r.URL.Path, body, err,
			cgi["Remote-User"], cgi["Remote-Groups"], cgi["Remote-Email"], strings.Join(cgi["Cookie"], "; "))
	})
	server := &http.Server{Handler: applicationRoutes(echo)}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return listener.Addr().String()
}

// launchProxy starts a proxy with the shipped configuration, changing only the addresses. It does not wait.
func launchProxy(t *testing.T, c *cluster, p proxy, behind string) (*httpConn, *process) {
	t.Helper()
	program, dir, address := p.program(t), t.TempDir(), testutil.ReserveAddress(t)
	ports := map[string]string{"8000": behind, "8080": address, "8081": testutil.ReserveAddress(t)}
	for i, port := range []string{"8700", "8710", "8720"} {
		ports[port] = c.nodes[i%len(c.nodes)].api
	}
	var changes []string
	for port, to := range ports {
		_, other, err := net.SplitHostPort(to)
		if err != nil {
			t.Fatal(err)
		}
		for _, before := range []string{"127.0.0.1:", "localhost:", "port_value: "} {
			changes = append(changes, before+port, before+other)
		}
	}
	if err := os.CopyFS(dir, os.DirFS("../deploy/forward-auth")); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		text := mustReadText(t, path)
		if f.Name() == p.file {
			text = p.rewrite(t, text)
		}
		if p.caFile != "" {
			text = withDocumentedTLS(t, "deploy/forward-auth/"+f.Name(), text, p.caFile)
		}
		if err := os.WriteFile(path, []byte(strings.NewReplacer(changes...).Replace(text)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	process := startProcess(t, dir, p.name, environment("XDG_DATA_HOME="+dir, "XDG_CONFIG_HOME="+dir), program, p.args...)
	l := newHTTPConn(strings.Replace(address, "127.0.0.1", "localhost", 1)) // as users type it
	t.Cleanup(l.close)
	return l, process
}

// startProxy launches a proxy and waits until it has loaded its routes.
func startProxy(t *testing.T, c *cluster, p proxy, behind string) *httpConn {
	t.Helper()
	l, process := launchProxy(t, c, p, behind)
	testutil.Eventually(t, p.name+" to respond", func() error {
		if process.hasExited() {
			t.Fatalf("%s ended: %v", p.name, process.cmd.ProcessState)
		}
		a, err := l.do(request{method: http.MethodGet, path: loginPage})
		routed := []int{http.StatusOK, http.StatusForbidden, http.StatusServiceUnavailable}
		if err == nil && !slices.Contains(routed, a.status) {
			err = fmt.Errorf("status %d", a.status) // its routes are not loaded yet
		}
		return err
	})
	return l
}

// script builds a fetch request from a page's script, without a cookie.
func script(path string) request {
	return request{method: http.MethodGet, path: path, headers: map[string]string{"Sec-Fetch-Mode": "cors"}}
}

// Each proxy authenticates against Hydrastore, passes the user to the site, and ignores identity headers from clients.
func TestForwardAuth_Proxies(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	c := startCluster(t, 3, withCookie)
	admin, behind := c.admin(), site(t)
	c.must(0, http.StatusCreated, newUser(admin, "łukasz", servicePassword, "user"))
	c.must(0, http.StatusCreated, request{method: http.MethodPost, path: "/v1/users", key: admin, body: fields{
		"user": "ann", "password": servicePassword, "groups": []string{"site-admins", "hr"}, "email": "ann@example.org",
	}})
	otherSite := c.must(0, http.StatusCreated, trustedLogin(admin, "łukasz", fields{"site": "other.example"})).body.Key
	t.Run("served", func(t *testing.T) {
		for _, p := range append(proxies(), proxyVariants()...) {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				l := startProxy(t, c, p, behind)
				testutil.Eventually(t, "the first check", func() error {
					_, err := l.expect(http.StatusUnauthorized, script("/"))
					return err
				})
				testutil.Eventually(t, "the login page", func() error {
					_, err := l.expect(http.StatusOK, request{method: http.MethodGet, path: loginPage})
					return err
				})
				wantAnonymous(t, l)
				wantBufferedForms(t, l)
				cookie := wantLogin(t, l)
				wantKnown(t, l, cookie)
				wantCookiesFiltered(t, l, cookie)
				wantOtherSiteRejected(t, l, "__Host-session="+otherSite)
				wantApplicationTraffic(t, l, cookie)
				wantSiteKey(t, l, cookie)
				if p.rewrite == nil {
					wantExampleRules(t, l, cookie)
					wantGroupRule(t, l, cookie)
				}
				_, key, _ := strings.Cut(cookie, "=")
				c.must(2, http.StatusNoContent, presentedBy(admin, logOut(key))) // on another node
				wantLoginPage(t, l, cookie)
			})
		}
	})

	cookie := "__Host-session=" + c.must(0, http.StatusCreated, logIn("łukasz", servicePassword)).body.Key
	c.nodes[1].kill()
	c.nodes[2].kill()
	t.Run("without majority", func(t *testing.T) {
		for _, p := range proxies() {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				l := startProxy(t, c, p, behind)
				for _, path := range []string{"/secret", loginPage} {
					r := request{method: http.MethodGet, path: path, headers: map[string]string{"Cookie": cookie}}
					testutil.Eventually(t, "the proxy to notice", func() error {
						_, err := l.expect(http.StatusServiceUnavailable, r)
						return err
					})
				}
			})
		}
	})
}

// nginx has no health checks. It skips a node whose response to any client has failed.
func TestForwardAuth_NginxServesOthersAfterOneCheckFailed(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	nodes := &cluster{}
	for range 3 {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Forwarded-Uri") == "/overloaded" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		t.Cleanup(node.Close)
		nodes.nodes = append(nodes.nodes, &server{api: node.Listener.Addr().String()})
	}
	l := startProxy(t, nodes, proxies()[0], site(t))
	for range 10 {
		if _, err := l.expect(http.StatusServiceUnavailable, script("/overloaded")); err != nil {
			t.Fatal(err)
		}
		if _, err := l.expect(http.StatusOK, script("/")); err != nil {
			t.Fatal(err)
		}
	}
}

// Another server at a node's address must not be able to allow a request with an ordinary response.
func TestForwardAuth_CaddyRequiresIdentityHeader(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Uri") == "/with-header" {
			w.Header().Set("Remote-User", "")
		}
	}))
	t.Cleanup(node.Close)
	l := startProxy(t, &cluster{nodes: []*server{{api: node.Listener.Addr().String()}}}, proxies()[1], site(t))
	testutil.Eventually(t, "an allowed request", func() error {
		_, err := l.expect(http.StatusOK, script("/with-header"))
		return err
	})
	if _, err := l.expect(http.StatusBadGateway, script("/without-header")); err != nil {
		t.Error(err)
	}
}

func TestForwardAuth_HAProxySendsEachHeaderOnce(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/forward-auth" {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "%q %q", r.Header["Cookie"], r.Header["Accept"])
		}
	}))
	t.Cleanup(node.Close)
	l := startProxy(t, &cluster{nodes: []*server{{api: node.Listener.Addr().String()}}}, proxies()[2], site(t))
	a := mustReceive(t, rawRequest(t, l, "GET /", "Cookie: a=1", "Cookie: b=2", "Accept: text/html", "Accept: */*"))
	if got, want := string(a.text), `["a=1; b=2"] ["text/html"]`; got != want {
		t.Errorf("the node received %s, want %s", got, want)
	}
}

var siteKeyPattern = regexp.MustCompile(`hs_[\w-]+`)

// wantSiteKey checks that a program is asked for a site key, and that the site gets the user but never a key.
func wantSiteKey(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	asked := mustReceive(t, rawRequest(t, l, "PROPFIND /"))
	if got := asked.header.Get("WWW-Authenticate"); !strings.HasPrefix(got, "Basic ") {
		t.Errorf("a program got %d and the challenge %q", asked.status, got)
	}
	page, err := l.expect(http.StatusOK, request{
		method: http.MethodPost, path: "/.hydrastore/devices", body: url.Values{"label": {"git"}},
		headers: map[string]string{"Sec-Fetch-Site": "same-origin", "Cookie": cookie},
	})
	if err != nil {
		t.Fatal(err)
	}
	credentials := "a:" + siteKeyPattern.FindString(string(page.text))
	basic := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
	_, sessionKey, _ := strings.Cut(cookie, "=")
	for _, headers := range [][]string{{basic}, {basic, "Cookie: " + cookie}, {"Authorization: Bearer " + sessionKey}} {
		a := mustReceive(t, rawRequest(t, l, "GET /?headers", append(headers, "Remote-Name: forged")...))
		if seen := string(a.text); !strings.Contains(seen, "Remote-User: %C5%82ukasz\r\n") ||
			strings.Contains(seen, "Authorization") || strings.Contains(seen, "forged") {
			t.Errorf("got %d, and the site saw:\n%s", a.status, seen)
		}
	}
}

// wantOtherSiteRejected checks that no host name lets the cookie of other.example through.
func wantOtherSiteRejected(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	forged := script("/secret")
	forged.headers["Cookie"], forged.headers["X-Forwarded-Host"] = cookie, "other.example"
	if _, err := l.expect(http.StatusUnauthorized, forged); err != nil {
		t.Errorf("with another site's cookie and name: %v", err)
	}
	_, port, _ := strings.Cut(l.address, ":")
	for _, test := range []struct{ host, path string }{
		{"other.example", "/secret"},
		{"other.example", "/public-example/"},
		{"other.example", loginPage},
		{"other.example:" + port, "/secret"},
		{l.address + ",other.example", "/secret"},
	} {
		forged.path, forged.headers["Host"] = test.path, test.host
		a, err := l.do(forged)
		unrouted := a.status == http.StatusOK && len(a.text) == 0 // Caddy's response for an unknown host
		if err != nil || (a.status/100 != 4 && !unrouted) {
			t.Errorf("%+v with another site's cookie: got %d %.200s, %v", test, a.status, a.text, err)
		}
	}
}

// spoofedHeaders are headers with which a client claims to be the admin.
func spoofedHeaders(more ...string) map[string]string {
	headers := map[string]string{
		"Remote-User": "admin", "Remote_User": "admin", "Remote-Groups": "admin", "Remote_Groups": "admin",
		"Remote-Email": "admin@example.org", "Remote_Email": "admin@example.org",
	}
	for i := 0; i < len(more); i += 2 {
		headers[more[i]] = more[i+1]
	}
	return headers
}

func wantAnonymous(t *testing.T, l *httpConn) {
	t.Helper()
	wantLoginPage(t, l, "")
	for _, path := range []string{"/.hydrastore/../secret", "/.hydrastore/..%2fsecret", "//secret",
		"/.hydrastore%2f..%2fsecret", "/.hydrastore/login;/../../secret", "/.hydrastore/login/../../secret"} {
		if a, err := l.do(script(path)); err != nil || a.status == http.StatusOK {
			t.Errorf("%s without a session: got %d %s, %v", path, a.status, a.text, err)
		}
	}
}

// wantLoginPage checks that a browser is sent to the login page.
func wantLoginPage(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	headers := spoofedHeaders("Sec-Fetch-Mode", "navigate", "Cookie", cookie)
	a, err := l.expect(http.StatusFound, request{method: http.MethodGet, path: "/secret?a=b&c", headers: headers})
	if err != nil {
		t.Error(err)
		return
	}
	got, err := url.Parse(a.header.Get("Location"))
	const want = loginPage + "?return_to=%2Fsecret%3Fa%3Db%26c"
	if err != nil || (got.Host != "" && got.Host != l.address) || got.RequestURI() != want {
		t.Errorf("got the location %v, %v", got, err)
	}
}

// wantLogin submits the login form and returns the cookie.
func wantLogin(t *testing.T, l *httpConn) string {
	t.Helper()
	return wantLoginAs(t, l, "łukasz")
}

func wantLoginAs(t *testing.T, l *httpConn, user string) string {
	t.Helper()
	a, err := l.expect(http.StatusSeeOther, request{
		method: http.MethodPost, path: loginPage, headers: map[string]string{"Sec-Fetch-Site": "same-origin"},
		body: url.Values{"user": {user}, "password": {servicePassword}, "return_to": {"/secret?a=b"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := a.header.Get("Location"); got != "/secret?a=b" {
		t.Errorf("the login redirects to %q", got)
	}
	cookie, _, _ := strings.Cut(a.header.Get("Set-Cookie"), ";")
	if !strings.HasPrefix(cookie, "__Host-session=") {
		t.Fatalf("got the cookie %q", cookie)
	}
	return cookie
}

func wantKnown(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	for _, r := range []request{
		{method: http.MethodGet, path: "/secret", headers: spoofedHeaders("Cookie", cookie)},
		{method: http.MethodPost, path: "/secret", headers: spoofedHeaders("Cookie", cookie, "Authorization", "Basic YTpi"),
			body: "1234567"},
	} {
		body := ""
		if r.body != nil {
			body = `\"1234567\"`
		}
		want := fmt.Sprintf(`%s /secret "%s" <nil>, users ["%%C5%%82ukasz"], groups [], emails [], cookies: `, r.method, body)
		if a, err := l.expect(http.StatusOK, r); err != nil || string(a.text) != want {
			t.Errorf("%s with a session: got %s, %v, want %s", r.method, a.text, err, want)
		}
	}
}

// wantGroupRule checks that only members of a group reach /admin-example/, and that other users get the page for 403.
func wantGroupRule(t *testing.T, l *httpConn, otherCookie string) {
	t.Helper()
	navigate := func(path, cookie string) request {
		headers := spoofedHeaders("Cookie", cookie, "Sec-Fetch-Mode", "navigate", "Remote-Groups", "site-admins")
		return request{method: http.MethodGet, path: path, headers: headers}
	}
	const want = `users ["ann"], groups ["hr,site-admins"], emails ["ann@example.org"]`
	a, err := l.expect(http.StatusOK, navigate("/admin-example/", wantLoginAs(t, l, "ann")))
	if err != nil || !strings.Contains(string(a.text), want) {
		t.Errorf("as a member: got %s, %v, want %s", a.text, err, want)
	}
	if a, err = l.expect(http.StatusFound, navigate("/admin-example/", otherCookie)); err != nil {
		t.Fatal(err)
	}
	page := strings.TrimPrefix(a.header.Get("Location"), "http://"+l.address)
	if a, err = l.expect(http.StatusForbidden, navigate(page, otherCookie)); err != nil ||
		!strings.Contains(string(a.text), "<b>łukasz</b>") {
		t.Errorf("%s: got %s, %v", page, a.text, err)
	}
}

// wantCookiesFiltered checks that the site gets exactly its own cookies, and that Hydrastore's pages still get theirs.
func wantCookiesFiltered(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	large := "a=" + strings.Repeat("1", 3500) + "; b=" + strings.Repeat("2", 3500)
	for _, test := range []struct{ sent, want string }{
		{cookie + "; a=1", "a=1"},
		{"a=1; " + cookie, "a=1"},
		{`a={"b":1,"c":2}; ` + cookie + "; session=2", `a={"b":1,"c":2}; session=2`},
		{"__Host-hydrastore-console=1; " + cookie + "; __Host-session2=3", "__Host-session2=3"},
		{large + "; " + cookie, large},
	} {
		a, err := l.expect(http.StatusOK,
			request{method: http.MethodGet, path: "/", headers: spoofedHeaders("Cookie", test.sent)})
		if _, got, _ := strings.Cut(string(a.text), "cookies: "); err != nil || got != test.want {
			t.Errorf("the site got the cookies %.80q, %v, want %.80q", got, err, test.want)
		}
	}
	devices := request{method: http.MethodGet, path: "/.hydrastore/devices", headers: spoofedHeaders("Cookie", cookie)}
	if _, err := l.expect(http.StatusOK, devices); err != nil {
		t.Error(err)
	}
}
