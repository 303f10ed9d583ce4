package console_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	password   = "correct horse battery staple"
	cookieName = "__Host-hydrastore-console"
	loginPage  = console.Path + "/login"
)

var operator = contract.Call{Operator: true}

// fixture is an API with the console, backed by an in-memory service with the admin root and the user ada.
type fixture struct {
	t       testing.TB
	service *nodetest.Server
	log     bytes.Buffer // of the server, at all levels
	handler http.Handler
}

func newFixture(t testing.TB, o nodetest.Options) *fixture {
	t.Helper()
	return newWrappedFixture(t, o, func(s *nodetest.Server) console.Service { return s })
}

// newWrappedFixture is newFixture with the console's service wrapped by wrap.
func newWrappedFixture(t testing.TB, o nodetest.Options, wrap func(*nodetest.Server) console.Service) *fixture {
	t.Helper()
	h := &fixture{t: t, service: nodetest.New(t, o)}
	view, err := console.New(wrap(h.service))
	if err != nil {
		t.Fatal(err)
	}
	config := api.DefaultConfig()
	config.Logger = slog.New(slog.NewTextHandler(&h.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	config.Protocols, config.RedisPort = []protocol.Protocol{view}, 8703
	server, err := api.New(config, h.service)
	if err != nil {
		t.Fatal(err)
	}
	h.handler = server.Handler(false)
	h.addUser("root", session.RoleAdmin)
	h.addUser("ada")
	return h
}

func (h *fixture) addUser(name string, roles ...session.Role) {
	h.t.Helper()
	user := session.NewUser{Name: name, Password: password, Roles: roles}
	if _, err := h.service.CreateUser(h.t.Context(), operator, user); err != nil {
		h.t.Fatal(err)
	}
}

// logIn creates a session outside the console.
func (h *fixture) logIn(l session.Login) session.IssuedSession {
	h.t.Helper()
	l.Trusted = true
	if !l.ClientAddress.IsValid() {
		l.ClientAddress = netip.MustParseAddr("192.0.2.7")
	}
	issued, err := h.service.Login(h.t.Context(), operator, l)
	if err != nil {
		h.t.Fatal(err)
	}
	return issued
}

// browser stores the console cookie like a browser.
type browser struct {
	*fixture
	cookie string
}

// admin returns a browser in which root is logged in.
func (h *fixture) admin() *browser {
	h.t.Helper()
	return h.browserOf("root")
}

// browserOf returns a browser in which a user is logged in.
func (h *fixture) browserOf(user string) *browser {
	h.t.Helper()
	b := &browser{fixture: h}
	p := b.post(loginPage, url.Values{"user": {user}, "password": {password}})
	if p.StatusCode != http.StatusSeeOther || b.cookie == "" {
		h.t.Fatalf("log in: got %d %s", p.StatusCode, p.content())
	}
	return b
}

// pageSpec is a response and its body.
type pageSpec struct {
	*http.Response
	text string
}

func (b *browser) get(address string) pageSpec {
	b.t.Helper()
	return b.do(httptest.NewRequest(http.MethodGet, console.Path+address, nil))
}

// part requests the dynamic part of a page, like the script.
func (b *browser) part(address, why string) pageSpec {
	b.t.Helper()
	r := httptest.NewRequest(http.MethodGet, console.Path+address, nil)
	r.Header.Set("Console-Part", why)
	return b.do(r)
}

// post submits a same-origin form.
func (b *browser) post(address string, form url.Values) pageSpec {
	b.t.Helper()
	r := httptest.NewRequest(http.MethodPost, address, strings.NewReader(form.Encode()))
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	return b.do(r)
}

func (b *browser) do(r *http.Request) pageSpec {
	b.t.Helper()
	if r.Method == http.MethodPost {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if b.cookie != "" {
		r.AddCookie(&http.Cookie{Name: cookieName, Value: b.cookie})
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	p := pageSpec{w.Result(), w.Body.String()}
	for _, c := range p.Cookies() {
		b.cookie = c.Value
		if c.MaxAge < 0 {
			b.cookie = ""
		}
		if c.Name != cookieName || c.Path != "/" || !c.HttpOnly || !c.Secure ||
			c.SameSite != http.SameSiteStrictMode {
			b.t.Errorf("got the cookie %v", c)
		}
	}
	if p.Header.Get("Cache-Control") != "no-store" {
		b.t.Errorf("%s %s: the response is cacheable", r.Method, r.URL)
	}
	return p
}

// content returns the page without its style and script.
func (p pageSpec) content() string {
	view, _, _ := strings.Cut(p.text, "<script>")
	if _, body, found := strings.Cut(view, "</style>"); found {
		return body
	}
	return view
}

func (p pageSpec) want(t testing.TB, status int, parts ...string) {
	t.Helper()
	if p.StatusCode != status {
		t.Errorf("got the status %d, want %d", p.StatusCode, status)
	}
	for _, part := range parts {
		if !strings.Contains(p.content(), part) {
			t.Errorf("got a page without %q:\n%s", part, p.content())
		}
	}
}

// wantRedirect checks that the response redirects to the given URL.
func (p pageSpec) wantRedirect(t testing.TB, to string) {
	t.Helper()
	if got := p.Header.Get("Location"); p.StatusCode != http.StatusSeeOther || got != to {
		t.Errorf("got %d to %q, want 303 to %q", p.StatusCode, got, to)
	}
}

// elements returns the page's elements that match want.
func (p pageSpec) elements(t testing.TB, want func(*html.Node) bool) (found []*html.Node) {
	t.Helper()
	root, err := html.Parse(strings.NewReader(p.text))
	if err != nil {
		t.Fatal(err)
	}
	for n := range root.Descendants() {
		if n.Type == html.ElementNode && want(n) {
			found = append(found, n)
		}
	}
	return found
}

func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func errorText(n *html.Node) string {
	var b strings.Builder
	for c := range n.Descendants() {
		if c.Type == html.TextNode {
			b.WriteString(c.Data)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// userNames returns the listed user names in order.
func (p pageSpec) userNames(t testing.TB) (names []string) {
	t.Helper()
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "td" && attribute(n, "class") == "who" }) {
		names = append(names, errorText(n))
	}
	return names
}
