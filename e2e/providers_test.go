//go:build integration

package e2e_test

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

var allProviders = flag.Bool("all-providers", false, "also test the providers that scripts/test-providers installs")

// The user at every provider. Her password is userPassword.
const providerUser, providerEmail = "ann", "ann@example.org"

// product is a provider's software, and a row of docs/tested-providers.md.
type product struct {
	id, title string
	inCI      bool   // scripts/ci-deps installs it
	replayed  bool   // by the fake, which has no logins of its own to end
	settings  fields // that it needs in oidc.issuers
	// start starts the provider at p.upstream, with the user and the client.
	start func(t *testing.T, p *providerRun) adapter
}

// adapter operates a running provider.
type adapter struct {
	// answers are the values for the provider's forms, by the names of their controls.
	answers map[string]string
	// interact replaces the forms of a provider that has none, and returns the next page; nil = use the forms.
	interact func(b *formBrowser, at webPage) webPage
	logOut   func(b *formBrowser) // nil = the provider has no logout
	disable  func(t *testing.T)
	// hidesBackchannel means that the provider sends logout tokens, although its discovery document does not say so.
	hidesBackchannel bool
}

// providerRun is a provider and a node, each behind a proxy.
type providerRun struct {
	product
	adapter
	origin, upstream       string // of the provider's proxy, and the address behind it
	issuer                 string // initially origin
	clientID, clientSecret string
	site                   string // origin of the node's proxy
	relay                  *providerRelay
	cluster                *cluster
	discovery              fields
	user                   string // her name in Hydrastore, after the first login
}

func (p *providerRun) redirectURIs() []string {
	return []string{p.site + oidcPath, p.site + "/console/oidc/corp"}
}

func (p *providerRun) logoutURI() string { return p.site + "/.hydrastore/logout" }

func (p *providerRun) backchannelURI() string {
	return strings.Replace(p.site, "localhost", "127.0.0.1", 1) + backchannelPath
}

// providerColumns are the checks. Each begins without sessions, and returns its cell. The last one disables the user.
var providerColumns = []struct {
	title string
	check func(*providerRun, *testing.T) string
}{
	{"login", (*providerRun).checkLogin},
	{"e-mail", (*providerRun).checkEmail},
	{"console change", (*providerRun).checkConsoleChange},
	{"second device", (*providerRun).checkSecondDevice},
	{"slow refresh", (*providerRun).checkSlowRefresh},
	{"wrong secret", (*providerRun).checkWrongSecret},
	{"logout there", (*providerRun).checkLogoutThere},
	{"logout here", (*providerRun).checkLogoutHere},
	{"disabled user", (*providerRun).checkDisabledUser},
}

func TestProviders_MatchTable(t *testing.T) {
	t.Parallel()
	for _, product := range products() {
		if !product.inCI && !*allProviders {
			continue
		}
		t.Run(product.id, func(t *testing.T) {
			t.Parallel()
			p := startProviderRun(t, product)
			var cells []string
			for _, column := range providerColumns {
				cell := "**fails**"
				t.Run(column.title, func(t *testing.T) {
					p.revokeSessions(t)
					cell = column.check(p, t)
				})
				cells = append(cells, cell)
			}
			wantProviderRow(t, product, cells)
		})
	}
}

func startProviderRun(t *testing.T, product product) *providerRun {
	t.Helper()
	front, site := httptest.NewUnstartedServer(nil), httptest.NewUnstartedServer(nil)
	t.Cleanup(front.Close)
	t.Cleanup(site.Close)
	p := &providerRun{
		product: product, origin: "http://" + front.Listener.Addr().String(), upstream: testutil.ReserveAddress(t),
		clientID: idptest.ClientID, clientSecret: idptest.ClientSecret, relay: new(providerRelay),
		// Cookies ignore ports, so the site needs another host than the provider.
		site: "http://" + strings.Replace(site.Listener.Addr().String(), "127.0.0.1", "localhost", 1),
	}
	p.issuer = p.origin
	front.Config.Handler = p.relay.toProvider(p.upstream)
	front.Start()
	p.adapter = product.start(t, p)
	newFormBrowser(t, p).callJSON(http.MethodGet, p.discoveryURL(), nil, &p.discovery)
	p.issuer = fmt.Sprint(p.discovery["issuer"])

	secretFile := filepath.Join(t.TempDir(), "client-secret")
	if err := os.WriteFile(secretFile, []byte(p.clientSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	item := fields{
		"issuer": p.issuer, "client_id": p.clientID, "client_secret_file": secretFile, "name": "corp",
		"allow_all_users": true, "user_roles": []string{providerUser + "=admin", providerEmail + "=admin"},
	}
	if product.settings["preset"] == nil {
		item["user_claim"] = "preferred_username"
	}
	maps.Copy(item, product.settings)
	p.cluster = startCluster(t, 1, func(i int, settings fields) {
		withCookie(i, settings)
		settings["api"].(fields)["console"] = true
		settings["oidc"] = fields{"revalidation_interval": "1s", "issuers": []fields{item}}
	})
	site.Config.Handler = p.relay.toNode(p.cluster.nodes[0].api)
	site.Start()
	return p
}

func (p *providerRun) discoveryURL() string { return p.issuer + "/.well-known/openid-configuration" }

// awaitResponse waits until a starting provider serves a URL.
func (p *providerRun) awaitResponse(t *testing.T, server *process, address string) {
	t.Helper()
	const startTimeout = 10 * time.Minute // Keycloak needs minutes on a busy machine
	b := newFormBrowser(t, p)
	for deadline := time.Now().Add(startTimeout); ; time.Sleep(250 * time.Millisecond) {
		status, _, err := b.send(http.MethodGet, address, "")
		if status == http.StatusOK {
			return
		}
		if server.hasExited() || time.Now().After(deadline) {
			t.Fatalf("%s has not started: status %d, %v", p.id, status, err)
		}
	}
}

// revokeSessions ends the sessions of earlier checks, whose refreshes would be counted.
func (p *providerRun) revokeSessions(t *testing.T) {
	t.Helper()
	p.relay.reset()
	if p.user == "" {
		return
	}
	socket := filepath.Join(p.cluster.nodes[0].dir, "operator.sock")
	revoked := command{args: []string{"session", "revoke", "--of-user", p.user, "--socket", socket}}.run(t)
	if revoked.code != 0 {
		t.Fatal(revoked.stderr)
	}
}

// awaitRefreshes waits until b's session has ended or n more refreshes have begun.
func (p *providerRun) awaitRefreshes(b *formBrowser, n int64) {
	b.Helper()
	want := p.relay.refreshes.Load() + n
	testutil.Eventually(b.T, "refreshes", func() bool { return p.relay.refreshes.Load() >= want || !b.hasSession() })
}

// awaitRevalidations is awaitRefreshes that reports whether the session has been confirmed. It fails the test if the
// outcome is unknown.
func (p *providerRun) awaitRevalidations(b *formBrowser, n int64) (confirmed bool) {
	b.Helper()
	p.awaitRefreshes(b, n)
	if !b.hasSession() {
		return false
	}
	if p.hasUnconfirmed() {
		b.Fatal("a session is unconfirmed")
	}
	return true
}

func (p *providerRun) hasUnconfirmed() bool {
	return p.cluster.metric(0, "hydrastore_unconfirmed_sessions") > 0
}

// settledRefreshes is how many refreshes of a session must begin, so that one has begun after an event and is recorded.
const settledRefreshes = 3

func (p *providerRun) wantConfirmed(b *formBrowser, refreshes int64) {
	b.Helper()
	if !p.awaitRevalidations(b, refreshes) {
		b.Fatal("the session has ended")
	}
}

func (p *providerRun) checkLogin(t *testing.T) string {
	p.user = newFormBrowser(t, p).logIn().check().header.Get("Remote-User")
	if p.user != "corp."+providerUser && p.user != "corp."+providerEmail {
		t.Fatalf("got the user %q", p.user)
	}
	node := p.cluster.nodes[0]
	probed := command{args: []string{"config", "check", "--probe", node.config}, environ: node.environ}.run(t)
	if probed.code != 0 {
		t.Fatalf("the probe fails: %s%s", probed.stdout, probed.stderr)
	}
	return "yes"
}

func (p *providerRun) checkEmail(t *testing.T) string {
	b := newFormBrowser(t, p).logIn()
	atLogin := b.check().header.Get("Remote-Email")
	p.wantConfirmed(b, 2)
	if later := b.check().header.Get("Remote-Email"); atLogin != providerEmail || later != providerEmail {
		t.Fatalf("got the address %q, and %q after a revalidation", atLogin, later)
	}
	return "yes"
}

func (p *providerRun) checkConsoleChange(t *testing.T) string {
	b := newFormBrowser(t, p)
	b.passProvider(b.post(p.site+"/console/oidc/corp", url.Values{"again": {""}}))
	if added := b.post(p.site+"/console/user/add", url.Values{"user": {"bob"}}); added.url.Query().Get("done") != "added" {
		t.Fatalf("got %s", added)
	}
	return "yes"
}

func (p *providerRun) checkSecondDevice(t *testing.T) string {
	first, second := newFormBrowser(t, p).logIn(), newFormBrowser(t, p).logIn()
	p.wantConfirmed(first, 2*settledRefreshes)
	p.wantConfirmed(second, 0)
	return "yes"
}

func (p *providerRun) checkSlowRefresh(t *testing.T) string {
	b := newFormBrowser(t, p).logIn()
	p.wantConfirmed(b, 1) // by now, no refresh of an earlier session is under way
	p.relay.delayNextRefresh.Store(true)
	p.wantConfirmed(b, settledRefreshes)
	if p.relay.delayNextRefresh.Load() {
		t.Fatal("no refresh was delayed")
	}
	return "yes"
}

func (p *providerRun) checkWrongSecret(t *testing.T) string {
	b := newFormBrowser(t, p).logIn()
	p.relay.wrongSecret.Store(true)
	testutil.Eventually(t, "a failed revalidation", func() bool { return p.hasUnconfirmed() || !b.hasSession() })
	p.relay.wrongSecret.Store(false)
	testutil.Eventually(t, "a confirmation", func() bool { return !p.hasUnconfirmed() })
	p.wantConfirmed(b, 0)
	return "yes"
}

// stillRefreshes is the cell for a change that the provider shows to no client.
const stillRefreshes = "impossible: still refreshes"

func (p *providerRun) wantLogoutToken(b *formBrowser) {
	b.Helper()
	testutil.Eventually(b.T, "a logout token", func() bool { return p.relay.logoutStatus.Load() != 0 })
	if status := p.relay.logoutStatus.Load(); status != http.StatusOK || b.hasSession() {
		b.Fatalf("the logout token got status %d, and the session exists: %t", status, b.hasSession())
	}
}

func (p *providerRun) checkLogoutThere(t *testing.T) string {
	if p.replayed {
		return "not replayed"
	}
	if p.logOut == nil {
		return "impossible: no logout"
	}
	b := newFormBrowser(t, p).logIn()
	p.wantConfirmed(b, 2) // a refresh must not detach the session from the provider's
	sendsToken := p.discovery["backchannel_logout_supported"] == true || p.hidesBackchannel
	p.relay.withoutRefreshes(func() { // so that only a logout token can end the session
		p.logOut(b)
		if sendsToken {
			p.wantLogoutToken(b)
		}
	})
	cell := "at revalidation"
	if sendsToken {
		cell = "at once"
	} else if p.awaitRevalidations(b, settledRefreshes) {
		cell = stillRefreshes
	}
	if !b.isAskedForPassword() {
		t.Fatal("the adapter has not logged the user out")
	}
	return cell
}

func (p *providerRun) checkLogoutHere(t *testing.T) string {
	if p.replayed {
		return "not replayed"
	}
	b := newFormBrowser(t, p).logIn()
	p.wantConfirmed(b, 2) // a refresh may replace the ID token, which is the hint
	var last webPage
	p.relay.withoutRefreshes(func() { last = b.passProvider(b.post(p.logoutURI(), nil)) })
	if last.status != http.StatusOK || b.hasSession() {
		t.Fatalf("got %s, and the session exists: %t", last, b.hasSession())
	}
	if p.discovery["end_session_endpoint"] == nil {
		return "only here: no endpoint"
	}
	if !b.isAskedForPassword() {
		t.Fatal("the user is still logged in at the provider")
	}
	return "yes"
}

func (p *providerRun) checkDisabledUser(t *testing.T) string {
	b := newFormBrowser(t, p).logIn()
	p.disable(t)
	p.awaitRefreshes(b, settledRefreshes)
	if p.relay.refreshStatus.Load() == http.StatusInternalServerError && p.hasUnconfirmed() {
		return "unconfirmed: status 500"
	}
	if p.awaitRevalidations(b, 0) {
		return stillRefreshes
	}
	return "at revalidation"
}
