//go:build integration

package e2e_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// proxyVariants returns the configurations that are not shipped as such. They lack the example rules.
func proxyVariants() []proxy {
	nginx, envoy := proxies()[0], proxies()[4]
	documented, example, prefix := nginx, nginx, envoy
	documented.name, documented.file, documented.rewrite = "nginx-docs", "nginx.conf", documentedNginx
	example.name, example.file, example.rewrite = "nginx-example", "nginx.conf", exampleNginx
	prefix.name, prefix.file = "envoy-path-prefix", "envoy.yaml"
	prefix.rewrite = func(t *testing.T, shipped string) string {
		t.Helper()
		return mustReplace(t, shipped, "path_override: /v1/forward-auth?status=200&redirect=true\n",
			"path_prefix: /v1/forward-auth\n")
	}
	return []proxy{documented, example, prefix}
}

// documentedNginx returns a configuration that consists of the nginx snippets in the documentation.
func documentedNginx(t *testing.T, _ string) string {
	t.Helper()
	var snippets strings.Builder
	for _, block := range strings.Split(mustReadText(t, "../docs/protect-a-site.md"), "```nginx\n")[1:] {
		text, _, _ := strings.Cut(block, "```")
		snippets.WriteString(text)
	}
	return "error_log stderr; events {}\nhttp { access_log off;\n" + snippets.String() + "}"
}

// exampleNginx returns the configuration of examples/nginx, with its built-in site moved out of the way.
func exampleNginx(t *testing.T, _ string) string {
	t.Helper()
	text := mustReadText(t, "../examples/nginx/nginx.conf")
	text = mustReplace(t, text, "daemon off;\npid nginx.pid;\n", "")
	text = mustReplace(t, text, "listen 127.0.0.1:8000", "listen 127.0.0.1:8081")
	return mustReplace(t, text, "../../deploy/forward-auth/", "")
}

func mustReadText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func mustReplace(t *testing.T, text, old, replacement string) string {
	t.Helper()
	if !strings.Contains(text, old) {
		t.Fatalf("the configuration lacks %q", old)
	}
	return strings.ReplaceAll(text, old, replacement)
}

// The example handshake of RFC 6455, section 1.3.
const (
	webSocketKey    = "dGhlIHNhbXBsZSBub25jZQ=="
	webSocketAccept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
)

// applicationRoutes adds a WebSocket, uploads and a list of the request's headers to a site.
func applicationRoutes(site http.Handler) http.Handler {
	var started sync.Map // the queries of the uploads whose first byte has arrived
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/socket" && r.Header.Get("Upgrade") == "websocket":
			conn, buffered, err := http.NewResponseController(w).Hijack()
			if err != nil {
				return
			}
			defer conn.Close()
			fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
				"Sec-WebSocket-Accept: %s\r\nSeen: %s,%s\r\n\r\n", webSocketAccept, r.Header.Get("Remote-User"),
				r.Header.Get("Cookie"))
			_, _ = io.Copy(conn, buffered)
		case r.URL.Path == "/upload":
			first, _ := io.CopyN(io.Discard, r.Body, 1)
			started.Store(r.URL.RawQuery, true)
			rest, err := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, first+rest, err)
		case r.URL.Path == "/upload-started":
			if _, found := started.Load(r.URL.RawQuery); !found {
				http.NotFound(w, r)
			}
		case r.URL.RawQuery == "headers":
			_ = r.Header.Write(w)
			fmt.Fprintln(w, "Host:", r.Host)
		default:
			site.ServeHTTP(w, r)
		}
	})
}

// rawRequest sends the head of a request on a new connection. It can send what httpConn cannot, such as repeated
// headers and partial bodies.
func rawRequest(t *testing.T, l *httpConn, methodAndPath string, headers ...string) *bufio.ReadWriter {
	t.Helper()
	stream := rawConn(t, l)
	lines := append([]string{methodAndPath + " HTTP/1.1", "Host: " + l.address}, headers...)
	mustSend(t, stream, strings.Join(lines, "\r\n")+"\r\n\r\n")
	return stream
}

func rawConn(t *testing.T, l *httpConn) *bufio.ReadWriter {
	t.Helper()
	conn, err := net.DialTimeout("tcp", l.address, dialTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(2 * waitTimeout)); err != nil {
		t.Fatal(err)
	}
	return bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
}

// wantBufferedForms checks that an unfinished form does not reach a node, which would reject its length at once.
func wantBufferedForms(t *testing.T, l *httpConn) {
	t.Helper()
	const length = 17 << 10
	stream := rawRequest(t, l, "POST "+loginPage, fmt.Sprint("Content-Length: ", length))
	mustSend(t, stream, "x")
	responded := make(chan struct{})
	go func() {
		defer close(responded)
		_, _ = stream.Peek(1)
	}()
	select {
	case <-responded:
		t.Error("the proxy passed on an unfinished form")
		return
	case <-time.After(500 * time.Millisecond):
	}
	mustSend(t, stream, strings.Repeat("x", length-1))
	<-responded
	if got := mustReceive(t, stream).status; got != http.StatusRequestEntityTooLarge {
		t.Errorf("got %d for an oversized form, want 413", got)
	}
}

func mustSend(t *testing.T, stream *bufio.ReadWriter, text string) {
	t.Helper()
	_, _ = stream.WriteString(text) // Flush repeats the error
	if err := stream.Flush(); err != nil {
		t.Fatal(err)
	}
}

func mustReceive(t *testing.T, stream *bufio.ReadWriter) httpResponse {
	t.Helper()
	response, err := http.ReadResponse(stream.Reader, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return httpResponse{status: response.StatusCode, header: response.Header, text: text}
}

// wantApplicationTraffic checks the requests that real applications make beyond plain pages.
func wantApplicationTraffic(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	wantWebSocket(t, l, cookie)
	wantStreamedUploads(t, l, cookie)
	wantSiteHeaders(t, l, cookie)
	wantLongURLs(t, l, cookie)
}

func wantWebSocket(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	open := func(cookies string) *bufio.ReadWriter {
		return rawRequest(t, l, "GET /socket", "Connection: keep-alive, Upgrade", "Upgrade: websocket", "Cookie: "+cookies,
			"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: "+webSocketKey, "Sec-Fetch-Mode: websocket")
	}
	if a := mustReceive(t, open("a=1")); a.status != http.StatusUnauthorized {
		t.Errorf("a WebSocket without a session: got %d", a.status)
	}
	stream := open("a=1; " + cookie)
	a := mustReceive(t, stream)
	if seen := a.header.Get("Seen"); a.status != http.StatusSwitchingProtocols || seen != "%C5%82ukasz,a=1" {
		t.Errorf("a WebSocket: got %d, and the site saw %q", a.status, seen)
		return
	}
	const frame = "\x81\x82\x00\x00\x00\x00hi"
	mustSend(t, stream, frame)
	if echo, err := stream.Peek(len(frame)); err != nil || string(echo) != frame {
		t.Errorf("a WebSocket: got the echo %q, %v", echo, err)
	}

	a = mustReceive(t, rawRequest(t, l, "GET /?headers", "Cookie: "+cookie, "Connection: Upgrade, HTTP2-Settings",
		"Upgrade: h2c", "HTTP2-Settings: AAMAAABk"))
	if a.status != http.StatusOK && a.status != http.StatusForbidden { // a proxy may reject the upgrade itself
		t.Errorf("an upgrade to HTTP/2: got %d, want the site's response or 403", a.status)
	}
	if seen := string(a.text); strings.Contains(seen, "h2c") {
		t.Errorf("the site was offered an upgrade to HTTP/2:\n%s", seen)
	}
}

// wantStreamedUploads checks that the site receives the beginning of a large body before the client sends the rest.
func wantStreamedUploads(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	part := strings.Repeat("x", 2<<20)
	chunk := fmt.Sprintf("%x\r\n%s\r\n", len(part), part)
	for framing, parts := range map[string][2]string{
		fmt.Sprint("Content-Length: ", 2*len(part)): {part, part},
		"Transfer-Encoding: chunked":                {chunk, chunk + "0\r\n\r\n"},
	} {
		id := url.QueryEscape(t.Name() + framing)
		stream := rawRequest(t, l, "PUT /upload?"+id, "Cookie: "+cookie, framing)
		mustSend(t, stream, parts[0])
		testutil.Eventually(t, "the beginning of the upload", func() error {
			_, err := l.expect(http.StatusOK,
				request{method: http.MethodGet, path: "/upload-started?" + id, headers: spoofedHeaders("Cookie", cookie)})
			return err
		})
		mustSend(t, stream, parts[1])
		if a, want := mustReceive(t, stream), fmt.Sprint(2*len(part), nil); string(a.text) != want {
			t.Errorf("%s: got %d %.200s, want %s", framing, a.status, a.text, want)
		}
	}
	a := mustReceive(t, rawRequest(t, l, "PUT /upload", "Accept: */*", "Content-Length: 1000000000"))
	if a.status != http.StatusUnauthorized {
		t.Errorf("an upload without a session: got %d, want 401 before the body", a.status)
	}
}

// wantSiteHeaders checks that the site gets its own credentials, and neither Hydrastore's nor a forged identity.
func wantSiteHeaders(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	for _, token := range []string{strings.Repeat("a1", 16), strings.Repeat("a1", 32), strings.Repeat("z", 25)} {
		a := mustReceive(t, rawRequest(t, l, "GET /?headers", "Authorization: Bearer "+token, "Cookie: a=1",
			"Cookie: __Host-hydrastore-new=2; "+cookie, "Cookie: b=3", "Remote-Email: forged", "Remote_Email: forged",
			"Remote-User: forged", "Remote-User: forged"))
		seen := string(a.text)
		if !strings.Contains(seen, "Authorization: Bearer "+token+"\r\n") ||
			!strings.Contains(seen, "Cookie: a=1; b=3\r\n") || strings.Contains(seen, "__Host-") ||
			strings.Contains(seen, "forged") || strings.Contains(seen, "{") {
			t.Errorf("got %d, and the site saw:\n%s", a.status, seen)
		}
	}
	stream := rawConn(t, l)
	mustSend(t, stream, "GET http://"+l.address+"/?headers HTTP/1.1\r\nHost: other.example\r\nCookie: "+cookie+"\r\n\r\n")
	if a := mustReceive(t, stream); a.status == http.StatusOK && strings.Contains(string(a.text), "other.example") {
		t.Errorf("the site got a host name that the check did not:\n%s", a.text)
	}
}

// dashboardURL has about 6,000 bytes of state, in the notation that dashboards use.
var dashboardURL = "/app?state=" + strings.Repeat("(columns:!(host,level),sort:[time,desc]),", 150)

func wantLongURLs(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	for requested, want := range map[string]string{
		dashboardURL: dashboardURL,
		"/app?q=" + strings.Repeat("%C5%82", 1300): "/app",
		"/" + strings.Repeat("a", 7900):            "/",
		"/app?optional=true&role=user":             "/app?optional=true&role=user",
	} {
		if got := pageAfterLogin(t, l, request{method: http.MethodGet, path: requested}); got != want {
			t.Errorf("%.40s: the login returns to %.40s (%d bytes), want %d bytes", requested, got, len(got), len(want))
		}
		headers := spoofedHeaders("Cookie", "a="+strings.Repeat("1", 4000)+"; "+cookie,
			"Referer", "http://"+l.address+dashboardURL[:4000])
		if a, err := l.do(request{method: http.MethodGet, path: requested, headers: headers}); a.status != http.StatusOK {
			t.Errorf("%.40s with a session: got %d, %.200v", requested, a.status, err)
		}
	}
	save := request{method: http.MethodPost, path: "/save", body: url.Values{"text": {"a"}},
		headers: spoofedHeaders("Referer", "http://"+l.address+"/edit?id=7", "Sec-Fetch-Site", "same-origin")}
	if got := pageAfterLogin(t, l, save); got != "/edit?id=7" {
		t.Errorf("after a POST, the login returns to %q", got)
	}
}

// pageAfterLogin sends r without a session, logs in like a browser, and returns the target of the final redirect.
func pageAfterLogin(t *testing.T, l *httpConn, r request) string {
	t.Helper()
	a, err := l.expect(http.StatusFound, r)
	if err != nil {
		t.Fatalf("%.40s: got %d, want 302", r.path, a.status)
	}
	login, err := url.Parse(a.header.Get("Location"))
	if err != nil {
		t.Fatal(err)
	}
	a, err = l.expect(http.StatusSeeOther, request{
		method: http.MethodPost, path: login.RequestURI(), headers: map[string]string{"Sec-Fetch-Site": "same-origin"},
		body: url.Values{"user": {"łukasz"}, "password": {servicePassword}, "return_to": {login.Query().Get("return_to")}},
	})
	if err != nil {
		t.Fatalf("%.40s: the login got %d, want 303", r.path, a.status)
	}
	return a.header.Get("Location")
}

// wantExampleRules checks the restricted and public paths and the CORS origin of a shipped configuration.
func wantExampleRules(t *testing.T, l *httpConn, cookie string) {
	t.Helper()
	fetch := func(path, cookies string) httpResponse {
		return mustReceive(t, rawRequest(t, l, "GET "+path, "Cookie: "+cookies, "Sec-Fetch-Mode: cors",
			"Remote-User: forged", "Remote_User: forged", "Remote-Groups: forged", "Remote-Email: forged",
			"X-Forwarded-Uri: /public-example/"))
	}
	for _, test := range []struct {
		path, cookies    string
		user, siteCookie bool // whether the site gets them
	}{
		{"/public-example/a", "a=1", false, true},
		{"/public-example/a", "a=1; " + cookie, true, true},
		{"/public-example/a", cookie + "; a=1; " + cookie, false, true},
		{"/public-example/a", "__Host-session=expired", false, false},
		{"/robots.txt", "a=1; " + cookie, false, false},
	} {
		a := fetch(test.path+"?headers", test.cookies)
		seen := string(a.text)
		if a.status != http.StatusOK || strings.Contains(seen, "forged") || strings.Contains(seen, "__Host-") ||
			strings.Contains(seen, "Remote-User: %C5%82ukasz\r\n") != test.user ||
			strings.Contains(seen, "Cookie: a=1\r\n") != test.siteCookie {
			t.Errorf("%+v: got %d, and the site saw:\n%s", test, a.status, seen)
		}
	}
	for _, path := range []string{
		"/public-example/../secret", "/public-example/..;/secret", "/public-example/%2e%2e/secret",
		"/public-example/..%2fsecret", "/public-example/%252e%252e/secret", `/public-example/a\..\..\secret`,
		"/PUBLIC-EXAMPLE/secret", "/secret?/public-example/", "/secret/../robots.txt", "/robots.txt/../secret",
	} {
		if a := fetch(path, "a=1"); a.status == http.StatusOK && strings.Contains(string(a.text), "secret") {
			t.Errorf("%s without a session reached the site: %s", path, a.text)
		}
	}
	for _, path := range []string{"/admin-example/", "//admin-example/", "/a/../admin-example/", "/%61dmin-example/"} {
		if a := fetch(path, cookie); a.status != http.StatusForbidden {
			t.Errorf("%s as a user: got %d, want 403", path, a.status)
		}
	}
	wantPreflights(t, l)
}

func wantPreflights(t *testing.T, l *httpConn) {
	t.Helper()
	const origin, method = "Origin: https://app.example", "Access-Control-Request-Method: PUT"
	a := mustReceive(t, rawRequest(t, l, "OPTIONS /secret", origin, method, "Sec-Fetch-Mode: cors",
		"Access-Control-Request-Headers: content-type"))
	if a.status/100 != 2 || len(a.text) != 0 || a.header.Get("Access-Control-Allow-Origin") != "https://app.example" ||
		a.header.Get("Access-Control-Allow-Credentials") != "true" ||
		!strings.Contains(a.header.Get("Access-Control-Allow-Methods"), "PUT") ||
		!strings.Contains(a.header.Get("Access-Control-Allow-Headers"), "Content-Type") {
		t.Errorf("a preflight: got %d %v %s", a.status, a.header, a.text)
	}
	for _, lines := range [][]string{
		{"OPTIONS /secret", "Origin: https://app.example.org", method},
		{"OPTIONS /secret", origin},
		{"GET /secret", origin, method, "X-Forwarded-Method: OPTIONS"},
	} {
		a := mustReceive(t, rawRequest(t, l, lines[0], append(lines[1:], "Sec-Fetch-Mode: cors")...))
		if a.status != http.StatusUnauthorized {
			t.Errorf("%q: got %d, want 401", lines, a.status)
		}
	}
}

// Behind a proxy that the nodes do not trust, browsers stay on the site and learn why they cannot log in.
func TestForwardAuth_ReportsUntrustedProxy(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	c := startCluster(t, 1, func(i int, settings fields) {
		withCookie(i, settings)
		delete(settings["api"].(fields), "trusted_proxies")
	})
	behind := site(t)
	for _, p := range proxies() {
		t.Run(p.name, func(t *testing.T) {
			l := startProxy(t, c, p, behind)
			testutil.Eventually(t, "the error page", func() error {
				a, err := l.expect(http.StatusForbidden, request{method: http.MethodGet, path: loginPage})
				if err == nil && !strings.Contains(string(a.text), "api.trusted_proxies") {
					err = fmt.Errorf("got %s", a.text)
				}
				return err
			})
			wantLoginPage(t, l, "")
		})
	}
}
