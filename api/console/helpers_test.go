package console_test

import (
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
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	password   = "correct horse battery staple"
	cookieName = "__Secure-hydrastore-console"
	loginPage  = console.Path + "/login"
)

var operator = session.Call{Operator: true}

// house is an API that has the console before a service in memory, with the admin root and the user ada.
type house struct {
	t       testing.TB
	service *nodetest.Server
	handler http.Handler
}

func newHouse(t testing.TB, o nodetest.Options) *house {
	t.Helper()
	return newHouseOver(t, o, func(s *nodetest.Server) nodetest.Service { return s })
}

// newHouseOver is newHouse with a service that over puts before the one in memory, for the console alone.
func newHouseOver(t testing.TB, o nodetest.Options, over func(*nodetest.Server) nodetest.Service) *house {
	t.Helper()
	h := &house{t: t, service: nodetest.New(t, o)}
	shown, err := console.New(over(h.service))
	if err != nil {
		t.Fatal(err)
	}
	config := api.DefaultConfig()
	config.Logger, config.Protocols = slog.New(slog.DiscardHandler), []protocol.Protocol{shown}
	server, err := api.New(config, h.service)
	if err != nil {
		t.Fatal(err)
	}
	h.handler = server.Handler(false)
	h.addUser("root", session.RoleAdmin)
	h.addUser("ada")
	return h
}

func (h *house) addUser(name string, roles ...session.Role) {
	h.t.Helper()
	user := session.NewUser{Name: name, Password: password, Roles: roles}
	if _, err := h.service.CreateUser(h.t.Context(), operator, user); err != nil {
		h.t.Fatal(err)
	}
}

// logIn gives a user a session that is not the console's.
func (h *house) logIn(l session.Login) session.Issued {
	h.t.Helper()
	l.Vouched = true
	if !l.ClientAddress.IsValid() {
		l.ClientAddress = netip.MustParseAddr("192.0.2.7")
	}
	issued, err := h.service.Login(h.t.Context(), operator, l)
	if err != nil {
		h.t.Fatal(err)
	}
	return issued
}

// browser keeps the console's cookie as browsers do.
type browser struct {
	*house
	cookie string
}

// admin is a browser in which root is logged in.
func (h *house) admin() *browser {
	h.t.Helper()
	b := &browser{house: h}
	p := b.post(loginPage, url.Values{"user": {"root"}, "password": {password}})
	if p.StatusCode != http.StatusSeeOther || b.cookie == "" {
		h.t.Fatalf("log in: got %d %s", p.StatusCode, p.shown())
	}
	return b
}

// page is an answer as its reader has it.
type page struct {
	*http.Response
	text string
}

func (b *browser) get(address string) page {
	b.t.Helper()
	return b.do(httptest.NewRequest(http.MethodGet, console.Path+address, nil))
}

// part asks for what changes on a page, as the script does.
func (b *browser) part(address, why string) page {
	b.t.Helper()
	r := httptest.NewRequest(http.MethodGet, console.Path+address, nil)
	r.Header.Set("Console-Part", why)
	return b.do(r)
}

// post sends a form as a page of the same host does.
func (b *browser) post(address string, form url.Values) page {
	b.t.Helper()
	r := httptest.NewRequest(http.MethodPost, address, strings.NewReader(form.Encode()))
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	return b.do(r)
}

func (b *browser) do(r *http.Request) page {
	b.t.Helper()
	if r.Method == http.MethodPost {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if b.cookie != "" {
		r.AddCookie(&http.Cookie{Name: cookieName, Value: b.cookie})
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	p := page{w.Result(), w.Body.String()}
	for _, c := range p.Cookies() {
		if b.cookie = c.Value; c.MaxAge < 0 {
			b.cookie = ""
		}
		if c.Name != cookieName || c.Path != console.Path || !c.HttpOnly || !c.Secure ||
			c.SameSite != http.SameSiteStrictMode {
			b.t.Errorf("got the cookie %v", c)
		}
	}
	if p.Header.Get("Cache-Control") != "no-store" {
		b.t.Errorf("%s %s: a cache may keep the answer", r.Method, r.URL)
	}
	return p
}

// shown is the page without its style and script.
func (p page) shown() string {
	shown, _, _ := strings.Cut(p.text, "<script>")
	if _, body, found := strings.Cut(shown, "</style>"); found {
		return body
	}
	return shown
}

func (p page) want(t testing.TB, status int, parts ...string) {
	t.Helper()
	if p.StatusCode != status {
		t.Errorf("got the status %d, want %d", p.StatusCode, status)
	}
	for _, part := range parts {
		if !strings.Contains(p.shown(), part) {
			t.Errorf("got a page without %q:\n%s", part, p.shown())
		}
	}
}

// wantRedirect wants that the browser goes on to an address.
func (p page) wantRedirect(t testing.TB, to string) {
	t.Helper()
	if got := p.Header.Get("Location"); p.StatusCode != http.StatusSeeOther || got != to {
		t.Errorf("got %d to %q, want 303 to %q", p.StatusCode, got, to)
	}
}

// elements lists those of the page that the function wants.
func (p page) elements(t testing.TB, want func(*html.Node) bool) (found []*html.Node) {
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
			b.WriteString(c.Data)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// people are those whom a list names, in its order.
func (p page) people(t testing.TB) (names []string) {
	t.Helper()
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "td" && attribute(n, "class") == "who" }) {
		names = append(names, textOf(n))
	}
	return names
}
