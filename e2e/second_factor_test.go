//go:build integration

package e2e_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// A user enrolls a passkey at one node, and logs in with it at another. After an admin's reset the password suffices.
func TestPasskey_BrowserLogin(t *testing.T) {
	t.Parallel()
	testutil.RequireProgram(t, "chromium")
	c := startCluster(t, 3, func(i int, settings fields) {
		withCookie(i, settings)
		settings["api"].(fields)["pages"] = fields{"remember_me": "168h"}
		settings["encryption"].(fields)["passphrase"] = "a passphrase for tests"
	})
	admin, b := c.admin(), startBrowser(t)
	c.must(0, http.StatusCreated, newUser(admin, "ann", servicePassword, "user"))
	// An IP address cannot have passkeys.
	host := func(i int) string { return "http://" + strings.Replace(c.nodes[i].api, "127.0.0.1", "localhost", 1) }
	click := func(selector string) { b.do(chromedp.Click(chromedp.CSS(selector))) }
	const factors = "/.hydrastore/second-factors"
	const login = loginPage + "?return_to=%2F.hydrastore%2Fsecond-factors"
	logInAt := func(i int) {
		b.do(chromedp.Navigate(host(i) + "/.hydrastore/logout"))
		click("button")
		b.wantPage(host(i)+"/.hydrastore/logout", "You are logged out")
		b.do(chromedp.Navigate(host(i) + factors))
		b.logIn("ann", servicePassword)
	}

	b.do(chromedp.Navigate(host(0) + factors))
	b.wantReadable("pages-remember")
	_, err := chromedp.Call(b.ctx, webauthn.Enable, webauthn.EnableParams{})
	if err != nil {
		t.Fatal(err)
	}
	key, err := chromedp.Call(b.ctx, webauthn.AddVirtualAuthenticator, webauthn.AddVirtualAuthenticatorParams{
		Options: &webauthn.VirtualAuthenticatorOptions{
			Protocol: webauthn.AuthenticatorProtocolCtap2, Transport: webauthn.AuthenticatorTransportInternal,
			HasResidentKey: true, HasUserVerification: true, IsUserVerified: true, AutomaticPresenceSimulation: true,
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	link := c.must(0, http.StatusOK, request{
		method: http.MethodPost, path: "/v1/users/ann/setup_link", key: admin, body: fields{"second_factor": true},
	})
	setup := host(0) + link.body.URL
	b.do(chromedp.Navigate(setup))
	b.wantPage(setup, "Enter your password first")
	b.do(chromedp.SendKeys(chromedp.CSS("#password"), servicePassword))
	click("button")
	b.wantPage(host(0)+"/.hydrastore/setup", "Create a passkey")
	b.wantReadable("pages-enroll")
	b.do(chromedp.SendKeys(chromedp.CSS("#label"), "laptop"))
	click("#use-passkey")
	b.wantPage(host(0)+loginPage, "Save your recovery codes")
	b.wantReadable("pages-recovery")
	b.do(chromedp.Navigate(host(0) + "/.hydrastore/password"))
	b.wantReadable("pages-password")

	logInAt(1)
	b.wantPage(host(1)+login, "Use a passkey")
	b.wantReadable("pages-prompt")
	click("#use-passkey")
	b.wantPage(host(1)+factors, "Passkey: laptop")
	b.wantReadable("pages-factors")

	forge := webauthn.SetResponseOverrideBitsParams{AuthenticatorID: key.AuthenticatorID, IsBogusSignature: new(true)}
	if _, err := chromedp.Call(b.ctx, webauthn.SetResponseOverrideBits, forge); err != nil {
		t.Fatal(err)
	}
	logInAt(2)
	b.wantPage(host(2)+login, "Use a passkey")
	click("#use-passkey")
	b.wantPage(host(2)+login, "That was incorrect")

	c.must(0, http.StatusNoContent, request{method: http.MethodDelete, path: "/v1/users/ann/second_factors", key: admin})
	b.do(chromedp.Navigate(host(2) + factors))
	b.logIn("ann", servicePassword)
	b.wantPage(host(2)+factors, "Your password alone")
}
