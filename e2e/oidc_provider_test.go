//go:build integration

package e2e_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// startOIDCProvider starts the npm package oidc-provider, and returns a connection to it.
func startOIDCProvider(t *testing.T, address string, client fields) *httpConn {
	t.Helper()
	script, err := filepath.Abs("testdata/oidc-provider/provider.mjs")
	if err != nil {
		t.Fatal(err)
	}
	client["client_id"], client["client_secret"] = idptest.ClientID, idptest.ClientSecret
	registration, err := json.Marshal(client)
	if err != nil {
		t.Fatal(err)
	}
	startProcess(t, t.TempDir(), "oidc-provider", environment(), testutil.RequireProgram(t, "node"), script,
		oidcProviderModule(), "http://"+address, string(registration))
	conn := newHTTPConn(address)
	t.Cleanup(conn.close)
	testutil.Eventually(t, "the provider to respond", func() error {
		_, err := conn.expect(http.StatusOK, request{method: http.MethodGet, path: "/.well-known/openid-configuration"})
		return err
	})
	return conn
}

func oidcProviderModule() string {
	return testutil.ToolPath("oidc-provider", "node_modules", "oidc-provider", "lib", "index.js")
}

// In Chromium, through nginx, with a certified provider on another site.
func TestOIDC_RealProvider(t *testing.T) {
	t.Parallel()
	_, err := os.Stat(oidcProviderModule())
	testutil.RequireExternal(t, err)
	address := testutil.ReserveAddress(t)
	issuer := "http://" + address
	c := startCluster(t, 3, withProvider(t, issuer))
	host := "http://" + startProxy(t, c, proxies()[0], site(t)).address
	console := "http://" + strings.Replace(c.nodes[0].api, "127.0.0.1", "localhost", 1) + "/console"
	provider := startOIDCProvider(t, address, fields{
		"redirect_uris":                       []string{host + oidcPath, console + "/oidc/corp"},
		"post_logout_redirect_uris":           []string{host + "/.hydrastore/logout"},
		"backchannel_logout_uri":              "http://" + c.nodes[1].api + "/backchannel-logout",
		"backchannel_logout_session_required": true,
	})
	setGroups := func(user string, groups json.RawMessage) {
		t.Helper()
		r := request{method: http.MethodPut, path: "/users/" + user, body: groups}
		if _, err := provider.expect(http.StatusNoContent, r); err != nil {
			t.Fatal(err)
		}
	}
	// The nodes started before the provider, and have cached that failure for a few seconds.
	for _, n := range c.nodes {
		conn := newHTTPConn(n.api)
		t.Cleanup(conn.close)
		testutil.Eventually(t, "discovery", func() error {
			_, err := conn.expect(http.StatusSeeOther, request{
				method: http.MethodPost, path: oidcPath, body: url.Values{},
				headers: map[string]string{"Origin": "http://" + n.api},
			})
			return err
		})
	}
	b, page := startBrowser(t), host+"/secret?a=b"
	click := func(selector string) { t.Helper(); b.do(chromedp.Click(chromedp.CSS(selector))) }
	const providerButton = `form[action$="/oidc/corp"] button`
	logInAtProvider := func(user string) {
		t.Helper()
		click(providerButton)
		b.do(chromedp.SendKeys(chromedp.CSS("[name=login]"), user), chromedp.SendKeys(chromedp.CSS("[name=password]"), "x"))
		click("button")
		click(`input[value=consent] ~ button`)
	}
	reloadUntil := func(part string) {
		t.Helper()
		testutil.Eventually(t, "a page with "+part, func() bool {
			b.do(chromedp.Navigate(page))
			shown, err := chromedp.Run(b.ctx, chromedp.Text(chromedp.CSS("body")))
			return err == nil && strings.Contains(shown, part)
		})
	}

	setGroups("ann", json.RawMessage(`["finance","operators"]`))
	b.do(chromedp.Navigate(page))
	b.wantReadable("pages-provider")
	logInAtProvider("ann")
	b.wantPage(page, `users ["corp.ann"], groups ["finance,operators"], emails ["ann@example.org"]`)
	b.do(chromedp.Navigate(console + "/policies"))
	b.wantReadable("console-provider")
	click(providerButton) // the provider has a session
	b.wantPage(console+"/policies", "corp.ann")

	setGroups("ann", json.RawMessage(`["hr"]`))
	reloadUntil(`groups ["hr"]`)
	b.do(chromedp.Navigate(issuer + "/session/end"))
	click("button[name=logout]")
	b.wantPage(issuer+"/session/end/success", "Sign-out Success")
	if _, err := provider.expect(http.StatusNoContent, request{method: http.MethodGet, path: "/logouts"}); err != nil {
		t.Errorf("no logout token was accepted: %v", err)
	}
	reloadUntil("Log in with Example Corp")

	logInAtProvider("bob")
	b.wantPage(page, `users ["corp.bob"]`)
	setGroups("bob", json.RawMessage("null"))
	reloadUntil("Log in with Example Corp")

	callback := host + oidcPath + "?code=1&state=2"
	b.do(chromedp.Navigate(callback))
	b.wantPage(callback, "This login has expired")
	b.wantReadable("pages-provider-expired")

	b = startBrowser(t) // with a time limit of its own
	b.do(chromedp.Navigate(page))
	logInAtProvider("eve")
	b.wantPage(page, `users ["corp.eve"]`)
	b.do(chromedp.Navigate(host + "/.hydrastore/logout?return_to=/goodbye"))
	click("button")
	click("button[name=logout]") // at the provider
	b.wantPage(host+"/.hydrastore/login?return_to=%2Fgoodbye", "Log in with Example Corp")
	click(providerButton)
	b.do(chromedp.SendKeys(chromedp.CSS("[name=login]"), "eve")) // the provider asks again
}
