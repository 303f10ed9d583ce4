package pages_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	password    = "correct horse battery staple"
	loginPage   = "/.hydrastore/login"
	logoutPage  = "/.hydrastore/logout"
	devicesPage = "/.hydrastore/devices"

	firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
	iphone  = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) " +
		"Version/18.5 Mobile/15E148 Safari/604.1"
)

var operator = contract.Call{Operator: true}

// fixture is an API with the pages, backed by an in-memory service with the user ada.
type fixture struct {
	t       *testing.T
	service *nodetest.Server
	handler http.Handler
}

func newFixture(t *testing.T, dir string) *fixture {
	t.Helper()
	return newFixtureFor(t, dir, nodetest.New(t, nodetest.Options{}))
}

func newFixtureFor(t *testing.T, dir string, service *nodetest.Server) *fixture {
	t.Helper()
	return newFixtureWith(t, pages.Config{Dir: dir}, service)
}

func newFixtureWith(t *testing.T, c pages.Config, service *nodetest.Server) *fixture {
	t.Helper()
	h := &fixture{t: t, service: service}
	c.Prefix = pages.DefaultPrefix
	shown, err := pages.New(c, h.service)
	if err != nil {
		t.Fatal(err)
	}
	config := api.DefaultConfig()
	config.Logger = slog.New(slog.DiscardHandler)
	config.SiteKeys = c.SiteKeys
	config.CookieName, config.Protocols = "sid", []protocol.Protocol{shown}
	server, err := api.New(config, h.service)
	if err != nil {
		t.Fatal(err)
	}
	h.handler = server.Handler(false)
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

// browser stores the session cookie like a browser.
type browser struct {
	*fixture
	agent  string
	cookie string
}

func (h *fixture) browser() *browser { return &browser{fixture: h, agent: firefox} }

// page is a response and its body.
type page struct {
	*http.Response
	text string
}

func (b *browser) get(address string) page {
	b.t.Helper()
	return b.do(httptest.NewRequest(http.MethodGet, address, nil))
}

// post submits a same-origin form.
func (b *browser) post(address string, form url.Values) page {
	b.t.Helper()
	r := httptest.NewRequest(http.MethodPost, address, strings.NewReader(form.Encode()))
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	return b.do(r)
}

func (b *browser) do(r *http.Request) page {
	b.t.Helper()
	r.Header.Set("User-Agent", b.agent)
	if r.Method == http.MethodPost {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if b.cookie != "" {
		r.AddCookie(&http.Cookie{Name: "__Host-sid", Value: b.cookie})
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	p := page{w.Result(), w.Body.String()}
	for _, c := range p.Cookies() {
		b.cookie = c.Value
		if c.MaxAge < 0 {
			b.cookie = ""
		}
	}
	if p.Header.Get("Cache-Control") != "no-store" {
		b.t.Errorf("%s %s: the response is cacheable", r.Method, r.URL)
	}
	return p
}

func login(name, password string) url.Values {
	return url.Values{"user": {name}, "password": {password}}
}

func (b *browser) logIn(name string) {
	b.t.Helper()
	if p := b.post(loginPage, login(name, password)); p.StatusCode != http.StatusSeeOther || b.cookie == "" {
		b.t.Fatalf("log in: got %d %s", p.StatusCode, p.text)
	}
}

// key returns the key in the cookie, or the zero key.
func (b *browser) key() session.Key {
	key, err := session.ParseKey(b.cookie)
	if err != nil {
		return session.Key{}
	}
	return key
}

// call returns a call with the key in the cookie, at the default host of test requests.
func (b *browser) call() contract.Call {
	return contract.Call{Key: b.key(), Audience: session.SiteAudience("example.com")}
}

func (p page) want(t *testing.T, status int, parts ...string) {
	t.Helper()
	if p.StatusCode != status {
		t.Errorf("got the status %d, want %d", p.StatusCode, status)
	}
	for _, part := range parts {
		if !strings.Contains(p.text, part) {
			_, shown, _ := strings.Cut(p.text, "</style>")
			t.Errorf("got a page without %q:\n%s", part, shown)
		}
	}
}

// wantRedirect checks that the response redirects to the given URL.
func (p page) wantRedirect(t *testing.T, to string) {
	t.Helper()
	if got := p.Header.Get("Location"); p.StatusCode != http.StatusSeeOther || got != to {
		t.Errorf("got %d to %q, want 303 to %q", p.StatusCode, got, to)
	}
}

// elements returns the page's elements that match want.
func (p page) elements(t *testing.T, want func(*html.Node) bool) (found []*html.Node) {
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

func textOf(n *html.Node) string {
	var b strings.Builder
	for c := range n.Descendants() {
		if c.Type == html.TextNode {
			fmt.Fprint(&b, c.Data)
		}
	}
	return strings.TrimSpace(b.String())
}
