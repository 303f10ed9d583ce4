package pages_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const factorsPage = "/.hydrastore/second-factors"

func newFactorsFixture(t *testing.T) *fixture {
	t.Helper()
	return newFixtureWith(t, pages.Config{RememberMe: time.Hour},
		nodetest.New(t, nodetest.Options{Passphrase: "a test passphrase"}))
}

// answer returns the hidden fields of a prompt, and a code.
func (p page) answer(t *testing.T, code string) url.Values {
	t.Helper()
	wantAccessible(t, "prompt", p)
	form := url.Values{"code": {code}}
	for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "type") == "hidden" }) {
		form.Set(attribute(n, "name"), attribute(n, "value"))
	}
	return form
}

// codes returns the TOTP secret or the recovery codes that a page shows.
func (p page) codes(t *testing.T) (texts []string) {
	t.Helper()
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "code" }) {
		texts = append(texts, textOf(n))
	}
	if len(texts) == 0 {
		t.Fatalf("got a page without codes: %d %s", p.StatusCode, p.text)
	}
	return texts
}

func TestFactorsPage_EnrollsAndRemovesApp(t *testing.T) {
	t.Parallel()
	h := newFactorsFixture(t)
	b := h.browser()
	b.logIn("ada")
	prompt := b.get(factorsPage + "?add")
	secret := prompt.codes(t)[0]
	wrong := b.post(factorsPage, prompt.answer(t, "wrong"))
	wrong.want(t, http.StatusUnauthorized, "incorrect or already used", secret)
	recovery := b.post(factorsPage, wrong.answer(t, nodetest.TOTPCode(secret, h.service.Now()))).codes(t)
	list := b.get(factorsPage)
	list.want(t, http.StatusOK, "Authenticator app", "Unused codes: 10.")
	wantSafe(t, "list", list)
	wantAccessible(t, "list", list)

	if err := h.service.Log.Advance(contract.RecentLogin + time.Second); err != nil {
		t.Fatal(err)
	}
	remove := url.Values{"remove": {contract.FactorTOTP}}
	again := loginPage + "?max_auth_age=900&return_to=" + url.QueryEscape(factorsPage)
	b.post(factorsPage, remove).wantRedirect(t, again)
	prompt = b.post(again, url.Values{"password": {password}, "max_auth_age": {""}, "return_to": {factorsPage}})
	prompt.want(t, http.StatusOK, "Confirm your login")
	b.post(again, prompt.answer(t, recovery[0])).wantRedirect(t, factorsPage)
	b.get(factorsPage).want(t, http.StatusOK, "Unused codes: 9.")
	b.post(factorsPage, remove).wantRedirect(t, factorsPage)
	h.browser().logIn("ada")
}

func TestLogin_EnrollsRequiredFactor(t *testing.T) {
	t.Parallel()
	h := newFactorsFixture(t)
	h.changePolicy(session.PolicyChange{SecondFactorRequired: new(true)})
	b, form := h.browser(), login("ada", password)
	form.Set("return_to", "/wiki")
	form.Set("remember", "on")
	prompt, racing := b.post(loginPage, form), b.post(loginPage, form)
	if b.cookie != "" || strings.Contains(prompt.text, password) {
		t.Fatal("the prompt sets a cookie or contains the password")
	}
	secret := prompt.codes(t)[0]
	recovery := b.post(loginPage, prompt.answer(t, nodetest.TOTPCode(secret, h.service.Now())))
	recovery.want(t, http.StatusOK, "Save your recovery codes", `href="/wiki"`)
	if got := recovery.Cookies(); len(got) != 1 || got[0].MaxAge <= 0 {
		t.Errorf("got the cookies %v, want one that is remembered", got)
	}
	h.browser().post(loginPage, racing.answer(t, nodetest.TOTPCode(racing.codes(t)[0], h.service.Now()))).
		want(t, http.StatusUnauthorized, "has expired")
	b.post(factorsPage, url.Values{"remove": {contract.FactorTOTP}}).
		want(t, http.StatusForbidden, "a second factor is required")

	b = h.browser()
	prompt = b.post(loginPage, form)
	if strings.Contains(prompt.text, secret) || strings.Contains(prompt.text, "QR code") {
		t.Error("the password alone shows an enrollment")
	}
	b.post(loginPage, prompt.answer(t, recovery.codes(t)[0])).wantRedirect(t, "/wiki")
}

func TestFactorsPage_ExplainsMissingPassphrase(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	b := h.browser()
	b.logIn("ada")
	b.get(factorsPage+"?add").want(t, http.StatusForbidden, "encryption.passphrase")
	h.changePolicy(session.PolicyChange{SecondFactorRequired: new(true)})
	h.browser().post(loginPage, login("ada", password)).want(t, http.StatusForbidden, "encryption.passphrase")
}
