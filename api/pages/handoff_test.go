package pages_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	loginHost  = "https://login.example.com"
	wiki       = "https://wiki.example.com"
	shop       = "https://shop.example.org"
	ownLogin   = "https://own.example"
	redeemPath = "/.hydrastore/redeem"
)

// newSingleSignOnFixture has a login host, two registered sites, a site with its own login, and a policy that allows
// one session per user.
func newSingleSignOnFixture(t *testing.T, directories ...auth.Authenticator) *fixture {
	t.Helper()
	t.Parallel()
	h := &fixture{t: t, service: nodetest.New(t, nodetest.Options{Authenticators: directories})}
	settings := pages.Config{
		Prefix: pages.DefaultPrefix, LoginHost: loginHost, Sites: []string{wiki, shop}, OwnLoginSites: []string{ownLogin},
	}
	shown, err := pages.New(settings, h.service)
	if err != nil {
		t.Fatal(err)
	}
	config := api.DefaultConfig()
	config.Logger, config.CookieName, config.Protocols = slog.New(slog.DiscardHandler), "sid", []protocol.Protocol{shown}
	if config.AllowsSite, err = settings.SiteFilter(); err != nil {
		t.Fatal(err)
	}
	server, err := api.New(config, h.service)
	if err != nil {
		t.Fatal(err)
	}
	h.handler = server.Handler(false)
	h.changePolicy(session.PolicyChange{LimitsChange: session.LimitsChange{SingleSession: new(true)}})
	h.addUser("ada")
	h.addUser("eve")
	return h
}

func (h *fixture) changePolicy(ch session.PolicyChange) {
	h.t.Helper()
	if _, err := h.service.PatchPolicy(h.t.Context(), operator, session.DefaultPolicyName, ch); err != nil {
		h.t.Fatal(err)
	}
}

func (h *fixture) advance(d time.Duration) {
	h.t.Helper()
	if err := h.service.FlushTouches(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
	if err := h.service.Log.Advance(d); err != nil {
		h.t.Fatal(err)
	}
}

// multiHostBrowser keeps the cookies of each host, and follows redirects between the pages.
type multiHostBrowser struct {
	*fixture
	jar     http.CookieJar
	address *url.URL // of the last request, or the target of its redirect
}

func (h *fixture) multiHostBrowser() *multiHostBrowser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		h.t.Fatal(err)
	}
	return &multiHostBrowser{fixture: h, jar: jar, address: &url.URL{}}
}

// send sends one request: a same-origin POST if form is not nil, and otherwise a cross-site GET.
func (b *multiHostBrowser) send(address string, form url.Values) page {
	b.t.Helper()
	r := httptest.NewRequest(http.MethodGet, address, nil)
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	if form != nil {
		r = httptest.NewRequest(http.MethodPost, address, strings.NewReader(form.Encode()))
		r.Header.Set("Sec-Fetch-Site", "same-origin")
	}
	for _, c := range b.jar.Cookies(r.URL) {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	p := page{w.Result(), w.Body.String()}
	b.jar.SetCookies(r.URL, p.Cookies())
	var err error
	if b.address, err = r.URL.Parse(p.Header.Get("Location")); err != nil {
		b.t.Fatal(err)
	}
	return p
}

// navigate is send that follows redirects until one leaves the pages or leads to the path stopAt.
func (b *multiHostBrowser) navigate(address string, form url.Values, stopAt string) page {
	b.t.Helper()
	p := b.send(address, form)
	for p.StatusCode == http.StatusSeeOther && strings.HasPrefix(b.address.Path, pages.DefaultPrefix) &&
		b.address.Path != stopAt {
		p = b.send(b.address.String(), nil)
	}
	return p
}

// submitLogin submits the login form of p with its hidden fields.
func (b *multiHostBrowser) submitLogin(p page, user, stopAt string) page {
	b.t.Helper()
	if !strings.HasPrefix(b.address.String(), loginHost+loginPage) {
		b.t.Fatalf("the browser is at %s, want the login page of the login host", b.address)
	}
	form := login(user, password)
	for _, n := range p.elements(b.t, func(n *html.Node) bool { return attribute(n, "type") == "hidden" }) {
		form.Set(attribute(n, "name"), attribute(n, "value"))
	}
	return b.navigate(loginHost+loginPage, form, stopAt)
}

func (b *multiHostBrowser) logInAt(site, user, stopAt string) {
	b.t.Helper()
	b.submitLogin(b.navigate(site+loginPage+"?return_to=%2Fpage%3Fa%3Db", nil, ""), user, stopAt)
}

// wantUser checks whom forward auth reports at a site; "" = nobody.
func (b *multiHostBrowser) wantUser(site, query, want string) {
	b.t.Helper()
	if got := b.send(site+"/v1/forward-auth"+query, nil).Header.Get("Remote-User"); got != want {
		b.t.Errorf("%s%s: got the user %q, want %q", site, query, got, want)
	}
}

func (b *multiHostBrowser) wantAddress(want string) {
	b.t.Helper()
	if b.address.String() != want {
		b.t.Errorf("the browser is at %s, want %s", b.address, want)
	}
}

func TestHandoff_OneLoginOneDeviceOneLogout(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", "")
	b.wantAddress(wiki + "/page?a=b")
	b.wantUser(shop, "", "")
	b.navigate(shop+loginPage, nil, "")
	b.wantAddress(shop + "/")
	b.wantUser(wiki, "", "ada")
	b.wantUser(shop, "", "ada")

	p := b.navigate(shop+devicesPage, nil, "")
	b.wantAddress(loginHost + devicesPage)
	if names, _ := listed(t, p); len(names) != 1 {
		t.Errorf("got the devices %q, want one", names)
	}
	b.send(shop+logoutPage, url.Values{}).want(t, http.StatusOK, "You are logged out")
	b.wantUser(wiki, "", "")
	if n := b.service.SessionCount(); n != 0 {
		t.Errorf("%d sessions are left", n)
	}
}

func TestHandoff_UseOfAnySiteKeepsAllAlive(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", "")
	b.navigate(shop+loginPage, nil, "")
	for _, pause := range []time.Duration{10, 10, 25, 25} { // both queued and immediate touches
		b.advance(pause * time.Minute)
		b.wantUser(wiki, "", "ada")
	}
	b.wantUser(shop, "", "ada")
	b.advance(policyfield.DefaultIdleTimeout + 2*time.Minute)
	b.wantUser(wiki, "", "")
}

func TestHandoff_CodeIsBoundAndSingleUse(t *testing.T) {
	h := newSingleSignOnFixture(t)
	const rejected = "began in another browser"
	eve, victim := h.multiHostBrowser(), h.multiHostBrowser()
	eve.logInAt(wiki, "eve", redeemPath)
	redeem, verifier := eve.address, eve.jar.Cookies(eve.address)

	victim.send(redeem.String(), nil).want(t, http.StatusForbidden, rejected)
	victim.send(wiki+loginPage, nil) // it now has a verifier of its own
	victim.send(redeem.String(), nil).want(t, http.StatusForbidden, rejected)
	victim.wantUser(wiki, "", "")

	atShop := *redeem
	atShop.Host = strings.TrimPrefix(shop, "https://")
	eve.jar.SetCookies(&atShop, verifier)
	eve.send(atShop.String(), nil).want(t, http.StatusForbidden, rejected)

	eve.send(redeem.String(), nil)
	eve.wantUser(wiki, "", "eve")
	victim.jar.SetCookies(redeem, verifier)
	victim.send(redeem.String(), nil).want(t, http.StatusForbidden, rejected)
}

func TestHandoff_EmbeddedOnesLeaveKeyRateToNavigations(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", "")
	handoff := loginHost + "/.hydrastore/handoff?site=wiki.example.com&challenge=" + contract.SiteChallenge("v")
	statusAs := func(destination string) int {
		r := httptest.NewRequest(http.MethodGet, handoff, nil)
		r.Header.Set("Sec-Fetch-Dest", destination)
		for _, c := range b.jar.Cookies(r.URL) {
			r.AddCookie(c)
		}
		w := httptest.NewRecorder()
		b.handler.ServeHTTP(w, r)
		return w.Code
	}
	for range 1000 {
		statusAs("image")
	}
	for destination, want := range map[string]int{"iframe": http.StatusTooManyRequests, "document": http.StatusSeeOther} {
		if got := statusAs(destination); got != want {
			t.Errorf("as %s: got %d, want %d", destination, got, want)
		}
	}
}

func TestRequestSlots_OfEmbeddedRequestsAreSeparate(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "").browser()
	b.logIn("ada")
	kinds := map[string]bool{}
	b.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
		return contract.TakeRequestSlot(ctx, func(kind string) (func(), error) {
			kinds[kind] = true
			return func() {}, nil
		})
	})
	for _, destination := range []string{"document", "image", "iframe"} {
		r := httptest.NewRequest(http.MethodGet, devicesPage, nil)
		r.Header.Set("Sec-Fetch-Dest", destination)
		b.do(r).want(t, http.StatusOK)
	}
	if len(kinds) != 2 {
		t.Errorf("got the kinds of slots %v, want one for navigations and one for the rest", kinds)
	}
}

func TestHandoff_CodeExpires(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", redeemPath)
	b.advance(contract.SiteCodeLifetime + time.Second)
	b.send(b.address.String(), nil).want(t, http.StatusForbidden, "This login has expired")
}

func TestHandoff_RedirectsOnlyToRegisteredSites(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", "")
	handoff := "/.hydrastore/handoff?challenge=" + contract.SiteChallenge("v") + "&site="
	for _, address := range []string{
		loginHost + handoff + "evil.example", loginHost + handoff + "wiki.example.com.evil.example",
		loginHost + handoff + "wiki.example.com:444", loginHost + handoff + "login.example.com", loginHost + handoff,
		wiki + handoff + "shop.example.org",
	} {
		b.send(address, nil).want(t, http.StatusForbidden, "api.pages.sites")
	}
	for _, to := range []string{"https://evil.example/", "//evil.example", `/\evil.example`} {
		b.send(wiki+redeemPath+"?return_to="+url.QueryEscape(to), nil).wantRedirect(t, "/")
	}
}

func TestHandoff_PasswordOnlyAtLoginHostOrOwnLoginSite(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.send(wiki+loginPage, login("ada", password))
	if n := b.service.SessionCount(); n != 0 {
		t.Errorf("a registered site accepted a password: %d sessions", n)
	}
	b.send(ownLogin+loginPage, login("ada", password))
	b.wantUser(ownLogin, "", "ada")
	b.navigate(loginHost+loginPage, login("ada", password), "")
	b.wantAddress(loginHost + devicesPage)
}

func TestHandoff_RejectsUnlistedHost(t *testing.T) {
	const unlisted = "https://unlisted.example"
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.send(unlisted+loginPage, nil).want(t, http.StatusForbidden, "api.pages.sites")
	b.send(unlisted+loginPage, login("ada", password)).want(t, http.StatusForbidden, "api.pages.sites")
	if n := b.service.SessionCount(); n != 0 {
		t.Errorf("an unlisted host accepted a password: %d sessions", n)
	}
	for _, query := range []string{"", "?optional=true"} {
		if got := b.send(unlisted+"/v1/forward-auth"+query, nil).StatusCode; got != http.StatusForbidden {
			t.Errorf("the check%s: got %d, want 403", query, got)
		}
	}
}

func TestHandoff_ReauthenticationReachesOnlyTheRequestingSite(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", "")
	b.advance(10 * time.Minute)
	b.navigate(shop+loginPage, nil, "")
	const recent = "?max_auth_age=300"
	b.wantUser(shop, recent, "")
	p := b.navigate(wiki+loginPage+recent, nil, "")
	p.want(t, http.StatusOK, "Log in again")
	b.submitLogin(p, "ada", "")
	b.wantUser(wiki, recent, "ada")
	b.wantUser(shop, recent, "")
	if n := b.service.SessionCount(); n != 3 {
		t.Errorf("got %d sessions, want the parent and one for each site", n)
	}
}

// A proxy takes a response with oversized headers for a failure of the node.
func TestHandoff_RepeatsNoUnboundedInput(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	long := "300." + strings.Repeat("0", 200)
	b.jar.SetCookies(&url.URL{Scheme: "https", Host: "wiki.example.com"},
		[]*http.Cookie{{Name: protocol.HandoffCookie, Value: long}})
	p := b.send(wiki+loginPage+"?max_auth_age="+long, nil)
	if got := b.address.Query().Get("max_auth_age"); got != "300" {
		t.Errorf("the redirect has a max_auth_age of %q, want 300", got)
	}
	if got := p.Header.Get("Set-Cookie"); got == "" || strings.Contains(got, long) {
		t.Errorf("got the cookie %q, want a new verifier", got)
	}
}

func TestHandoff_ExpiredGroupsNeedThePassword(t *testing.T) {
	b := newSingleSignOnFixture(t, &fakeDirectory{groups: []string{"finance"}}).multiHostBrowser()
	b.logInAt(wiki, "zoe", "")
	b.wantUser(wiki, "?group=finance", "zoe")
	b.wantUser(wiki, "?group=ops", "")
	b.advance(11 * time.Minute)
	b.wantUser(wiki, "", "")
	p := b.navigate(wiki+loginPage+"?max_auth_age=0", nil, "")
	p.want(t, http.StatusOK, "<h1>Log in</h1>")
	b.submitLogin(p, "zoe", "")
	b.wantUser(wiki, "?group=finance", "zoe")
}

// Any page can make a browser request codes.
func TestHandoff_UnusedCodesDisplaceOnlyEachOther(t *testing.T) {
	b := newSingleSignOnFixture(t).multiHostBrowser()
	b.logInAt(wiki, "ada", "")
	for range contract.MaxDelegatedSessions + 5 {
		b.navigate(shop+loginPage, nil, redeemPath)
	}
	b.send(b.address.String(), nil)
	b.wantUser(shop, "", "ada")
	b.wantUser(wiki, "", "ada")
}

func TestHandoff_DeviceBinding(t *testing.T) {
	h := newSingleSignOnFixture(t)
	h.changePolicy(session.PolicyChange{DeviceBound: new(session.DeviceOffer)})
	p := h.multiHostBrowser().send(loginHost+loginPage, login("ada", password))
	if got := p.Header.Get("Secure-Session-Registration"); p.StatusCode != http.StatusSeeOther || got != "" {
		t.Errorf("offer: got %d and the registration %q, want 303 and none", p.StatusCode, got)
	}
	h.changePolicy(session.PolicyChange{DeviceBound: new(session.DeviceRequire)})
	b := h.multiHostBrowser()
	b.submitLogin(b.navigate(wiki+loginPage, nil, ""), "ada", "").want(t, http.StatusForbidden)
}

func TestConfig_RejectsInvalidSites(t *testing.T) {
	t.Parallel()
	for _, sites := range [][]string{
		nil, {"wiki.example.com"}, {"http://wiki.example.com"}, {"https://a*.example.com"}, {wiki + "/path"},
		{"https://user@wiki.example.com"}, {wiki, wiki + ":8443"}, {loginHost},
	} {
		if err := (pages.Config{LoginHost: loginHost, Sites: sites}).ValidateSites(); err == nil {
			t.Errorf("%q is accepted", sites)
		}
	}
	for _, c := range []pages.Config{
		{OwnLoginSites: []string{ownLogin}},
		{LoginHost: loginHost, Sites: []string{wiki}, OwnLoginSites: []string{wiki}},
	} {
		if err := c.ValidateSites(); err == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}
