package idp_test

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	site           = "https://login.example"
	registeredSite = "https://tracker.example" // gets its sessions from site
	sitePath       = "/.hydrastore/oidc/corp"
	consolePath    = "/console/oidc/corp"
	sessionCookie  = "__Host-sid"

	interval  = time.Minute
	maxOutage = 20 * time.Minute // below the default idle timeout
)

var operator = contract.Call{Operator: true}

// fixture is a provider and two nodes that share a service. Requests alternate between the nodes.
type fixture struct {
	*testing.T
	provider  *idptest.Provider
	service   *nodetest.Server
	config    idp.Config
	providers *idp.Providers // of the last node
	nodes     []http.Handler
	auditFile string
	requests  int
	ahead     atomic.Int64 // of the nodes' wall clock, in nanoseconds
	log       bytes.Buffer
}

func newFixture(t *testing.T, changes ...func(*idp.LoginConfig)) *fixture {
	t.Helper()
	auditFile := filepath.Join(t.TempDir(), "audit.log")
	service := nodetest.New(t, nodetest.Options{AuditFile: auditFile})
	f := &fixture{T: t, auditFile: auditFile, provider: idptest.Start(t), service: service}
	login := idp.DefaultLoginConfig()
	login.Name, login.Title, login.UserClaim = "corp", "Example Corp", "preferred_username"
	login.ClientSecret = func() string { return idptest.ClientSecret }
	login.GroupRoles = map[string][]session.Role{"operators": {session.RoleAdmin}}
	for _, change := range changes {
		change(&login)
	}
	login.AllowAllUsers = len(login.AllowedGroups)+len(login.AllowedDomains)+len(login.AllowedUsers) == 0
	f.config = idp.Config{
		Issuers: []idp.Issuer{{URL: f.provider.URL, ClientID: idptest.ClientID, Login: &login}}, Timeout: time.Minute,
		RevalidationInterval: interval, MaxOutage: maxOutage, Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
		Now:             func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) },
		ReportRejection: service.ReportRejectedLogin,
	}
	f.restart(func(*idp.LoginConfig) {})
	t.Cleanup(func() {
		if text := f.log.String(); strings.Contains(text, idptest.RefreshTokenPrefix) || strings.Contains(text, "eyJ") {
			t.Errorf("the log contains a token: %s", text)
		}
	})
	return f
}

// restart replaces the nodes, after a change to their configuration.
func (f *fixture) restart(change func(*idp.LoginConfig)) {
	f.Helper()
	change(f.config.Issuers[0].Login)
	f.must(f.config.Issuers[0].Validate())
	f.nodes = []http.Handler{f.newNode(f.config), f.newNode(f.config)}
}

func (f *fixture) newNode(c idp.Config) http.Handler {
	var err error
	f.providers, err = idp.New(f.Context(), c)
	f.must(err)
	sitePages, err := pages.New(pages.Config{
		Prefix: pages.DefaultPrefix, Providers: f.providers.Clients(), LoginHost: site, Sites: []string{registeredSite},
		OwnLoginSites: []string{"https://shop.example"},
	}, f.service)
	f.must(err)
	adminPages, err := console.New(f.service, f.providers.Clients()...)
	f.must(err)
	config := api.DefaultConfig()
	config.Logger, config.CookieName = c.Logger, "sid"
	config.Protocols = []protocol.Protocol{sitePages, adminPages, backchannel.New(f.providers, f.service)}
	server, err := api.New(config, f.service)
	f.must(err)
	return server.Handler(false)
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) setClaim(name string, value any) {
	f.provider.Change(func(b *idptest.Behaviour) { b.Claims[name] = value })
}

func (f *fixture) setResponse(path string, r idptest.Response) {
	f.provider.Change(func(b *idptest.Behaviour) { b.Responses = map[string]idptest.Response{path: r} })
}

// wantEvent waits until the newest event of a kind in the audit log has a description with text.
func (f *fixture) wantEvent(kind session.EventKind, text string) {
	f.Helper()
	testutil.Eventually(f.T, "the event "+string(kind), func() error {
		page, err := f.service.History(f.Context(), operator, session.HistoryQuery{})
		at := slices.IndexFunc(page.Events, func(e session.HistoryEvent) bool { return e.Kind == kind })
		if err == nil && (at < 0 || !strings.Contains(page.Events[at].Description, text)) {
			err = fmt.Errorf("got %+v, want %q", page.Events, text)
		}
		return err
	})
}

func (f *fixture) wantUnconfirmed(want int) {
	f.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.service.Sessions.Collectors()...)
	families, err := registry.Gather()
	f.must(err)
	got := -1
	for _, family := range families {
		if family.GetName() == "hydrastore_unconfirmed_sessions" {
			got = int(family.GetMetric()[0].GetGauge().GetValue())
		}
	}
	if got != want {
		f.Errorf("got %d unconfirmed sessions, want %d", got, want)
	}
}

func (f *fixture) setFailingPath(path string) {
	f.provider.Change(func(b *idptest.Behaviour) { b.FailingPath = path })
}

// revalidateAfter advances the log's time, and revalidates the sessions that are then due.
func (f *fixture) revalidateAfter(d time.Duration) (count int) {
	f.Helper()
	f.must(f.service.Log.Advance(d))
	for {
		n := f.providers.RevalidateDue(f.Context(), f.service)
		count += n
		if n == 0 {
			return count
		}
	}
}

func (f *fixture) wantSessions(want int) {
	f.Helper()
	if got := f.service.SessionCount(); got != want {
		f.Errorf("got %d sessions, want %d", got, want)
	}
}

// browser keeps cookies by name.
type browser struct {
	*fixture
	cookies map[string]string
	address string // "" = that of httptest
}

func (f *fixture) browser() *browser { return &browser{fixture: f, cookies: map[string]string{}} }

func (b *browser) clone() *browser {
	return &browser{fixture: b.fixture, cookies: maps.Clone(b.cookies), address: b.address}
}

// get is a navigation that another site has caused.
func (b *browser) get(address string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, address, nil)
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	return b.do(r)
}

func (b *browser) post(path, form string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(b.Context(), http.MethodPost, site+path, strings.NewReader(form))
	r.Header.Set("Origin", site)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return b.do(r)
}

func (b *browser) do(r *http.Request) *httptest.ResponseRecorder {
	for name, value := range b.cookies {
		r.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	r.RemoteAddr = cmp.Or(b.address, r.RemoteAddr)
	w := httptest.NewRecorder()
	b.requests++
	b.nodes[b.requests%len(b.nodes)].ServeHTTP(w, r)
	for _, line := range w.Header()["Set-Cookie"] {
		cookie, err := http.ParseSetCookie(line)
		b.must(err)
		b.cookies[cookie.Name] = cookie.Value
		if cookie.MaxAge < 0 {
			delete(b.cookies, cookie.Name)
		}
	}
	return w
}

// start submits a login button, and returns the authorization request.
func (b *browser) start(path, form string) url.Values {
	b.Helper()
	w := b.post(path, form)
	to, err := url.Parse(w.Header().Get("Location") + strings.TrimPrefix(w.Header().Get("Refresh"), "0; url="))
	if err != nil || !strings.HasPrefix(to.String(), b.provider.URL+"/authorize?") {
		b.Fatalf("got %d to %q, %v", w.Code, to, err)
	}
	return to.Query()
}

func (b *browser) tryLogIn(path string) *httptest.ResponseRecorder {
	b.Helper()
	return b.get(b.provider.Authorize(b.start(path, "")))
}

func (b *browser) logIn() *browser {
	b.Helper()
	b.want(b.tryLogIn(sitePath), http.StatusSeeOther, "")
	return b
}

func (b *browser) check(query string) *httptest.ResponseRecorder {
	return b.get(site + "/v1/forward-auth?" + query)
}

func (f *fixture) want(w *httptest.ResponseRecorder, status int, text string) {
	f.Helper()
	if _, shown, _ := strings.Cut(w.Body.String(), "</style>"); w.Code != status || !strings.Contains(shown, text) {
		f.Errorf("got %d %.900s, want %d and %q", w.Code, shown, status, text)
	}
}

func (b *browser) wantHeaders(user, groups, email string) {
	b.Helper()
	h := b.check("").Header()
	got := [3]string{h.Get("Remote-User"), h.Get("Remote-Groups"), h.Get("Remote-Email")}
	if want := [3]string{user, groups, email}; got != want {
		b.Errorf("got %q, want %q", got, want)
	}
}
