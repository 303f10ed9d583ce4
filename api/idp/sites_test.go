package idp_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// newSiteFixture returns a browser at one site that has site keys, and logs in only through the provider.
func newSiteFixture(t *testing.T) *browser {
	t.Helper()
	f := newFixture(t)
	sitePages, err := pages.New(pages.Config{
		Prefix: pages.DefaultPrefix, Providers: f.providers.Clients(), LoginProvider: "corp", SiteKeys: true,
	}, f.service)
	f.must(err)
	config := api.DefaultConfig()
	config.Logger, config.CookieName = slog.New(slog.DiscardHandler), "sid"
	config.SiteKeys = true
	config.Protocols = []protocol.Protocol{sitePages, backchannel.New(f.providers, f.service)}
	server, err := api.New(config, f.service)
	f.must(err)
	f.nodes = []http.Handler{server.Handler(false)}
	return f.browser()
}

// createSiteKey returns a function that checks a request with a new key.
func (b *browser) createSiteKey() func(query string) *httptest.ResponseRecorder {
	b.Helper()
	page := b.post("/.hydrastore/devices", "label=git")
	b.want(page, http.StatusOK, "The key is suspended")
	key := regexp.MustCompile(`hs_[\w-]+`).FindString(page.Body.String())
	return func(query string) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, site+"/v1/forward-auth?"+query, nil)
		r.SetBasicAuth("corp.ann", key)
		return b.browser().do(r)
	}
}

func TestLoginProvider_SkipsPasswordForm(t *testing.T) {
	t.Parallel()
	b := newSiteFixture(t)
	to, err := url.Parse(b.get(site + "/.hydrastore/login?return_to=/page").Header().Get("Location"))
	b.must(err)
	if got := to.Query().Get("redirect_uri"); got != site+sitePath {
		t.Fatalf("got a redirect to %s", to)
	}
	if got := b.get(b.provider.Authorize(to.Query())).Header().Get("Location"); got != "/page" {
		t.Errorf("got a redirect to %q", got)
	}
	const password = "correct horse battery staple"
	_, err = b.service.CreateUser(t.Context(), operator, session.NewUser{Name: "ada", Password: password})
	b.must(err)
	b.want(b.post("/.hydrastore/login", "user=ada&password="+url.QueryEscape(password)), http.StatusForbidden, "")
	b.want(b.post("/.hydrastore/setup", "user=ada&password="+url.QueryEscape(password)), http.StatusForbidden, "")

	b.provider.Change(func(b *idptest.Behaviour) { b.Disabled = true })
	failed := b.tryLogIn(sitePath)
	if page := failed.Body.String(); failed.Code != http.StatusForbidden || strings.Contains(page, `type="password"`) {
		t.Errorf("got %d and the page %s", failed.Code, page)
	}
}

func TestSite_GetsDisplayName(t *testing.T) {
	t.Parallel()
	b := newSiteFixture(t)
	b.want(b.get(site+"/.hydrastore/user"), http.StatusUnauthorized, "")
	b.setClaim("name", "Zoë O'Neill")
	if got := b.logIn().check("").Header().Get("Remote-Name"); got != "Zoë O'Neill" {
		t.Errorf("got the name %q", got)
	}
	const want = `{"user":"corp.ann","name":"Zoë O'Neill","email":"ann@example.org","groups":["finance"]}`
	if got := b.get(site + "/.hydrastore/user").Body.String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if page := b.get(site + "/.hydrastore/devices").Body.String(); strings.Contains(page, "hange your password") ||
		strings.Contains(page, "Change password") {
		t.Errorf("the page offers to change a password: %s", page)
	}
}

func TestSiteKey_FollowsProvider(t *testing.T) {
	t.Parallel()
	b := newSiteFixture(t)
	b.must(b.service.Log.Advance(time.Since(b.service.Now()))) // the log checks the expiry of the logout token
	check := b.logIn().createSiteKey()
	b.want(check("group=finance"), http.StatusNoContent, "")
	b.want(b.browser().post(backchannel.Path, "logout_token="+b.provider.LogoutToken(nil)), http.StatusOK, "")
	b.want(check(""), http.StatusForbidden, "")

	b.logIn().setClaim("groups", []string{"hr"})
	b.revalidateAfter(interval)
	b.want(check("group=hr"), http.StatusNoContent, "")
	b.want(check("group=finance"), http.StatusForbidden, "")

	b.provider.Change(func(b *idptest.Behaviour) { b.Disabled = true })
	b.revalidateAfter(interval)
	b.want(check(""), http.StatusForbidden, "")
}

func TestSiteKey_IsSuspendedWithoutConfirmation(t *testing.T) {
	t.Parallel()
	b := newSiteFixture(t)
	check := b.logIn().createSiteKey()
	b.must(b.service.Log.Advance(contract.SiteKeyGrace - time.Minute))
	b.want(b.check(""), http.StatusUnauthorized, "")
	b.want(check(""), http.StatusNoContent, "")
	b.must(b.service.Log.Advance(time.Minute))
	b.want(check(""), http.StatusForbidden, "")
	b.logIn().want(check(""), http.StatusNoContent, "")

	_, err := b.service.UpdateUser(t.Context(), operator, "corp.ann", session.UserChange{Disabled: new(true)})
	b.must(err)
	b.want(check(""), http.StatusUnauthorized, "")
}
