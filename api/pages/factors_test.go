package pages_test

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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
	b.get(factorsPage+"?add").want(t, http.StatusForbidden, "needs a setup link")
	form := b.get(h.setupLink("ada", session.SetupSteps{SecondFactor: true})).setupForm(t, password)
	prompt := b.post(nodetest.SetupPage, form)
	first := nodetest.TOTPCode(prompt.codes(t)[0], h.service.Now())
	recovery := b.post(loginPage, prompt.answer(t, first)).codes(t)

	prompt = b.get(factorsPage + "?add")
	secret := prompt.codes(t)[0]
	wrong := b.post(factorsPage, prompt.answer(t, "wrong"))
	wrong.want(t, http.StatusUnauthorized, "incorrect or already used", secret)
	b.post(factorsPage, wrong.answer(t, nodetest.TOTPCode(secret, h.service.Now()))).wantRedirect(t, factorsPage)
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
	b.post(loginPage, form).want(t, http.StatusUnauthorized, "Ask your administrator for a setup link")
	form.Set("link", nodetest.SetupToken(t, h.service, "ada", session.SetupSteps{SecondFactor: true}).Token)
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

// setupLink returns the path and query of a new link.
func (h *fixture) setupLink(user string, steps session.SetupSteps) string {
	h.t.Helper()
	link, err := h.service.IssueSetupLink(h.t.Context(), contract.Call{Operator: true}, user, steps)
	if err != nil {
		h.t.Fatal(err)
	}
	return link.URL
}

// setupForm returns the form of the setup page, with typed in its password fields.
func (p page) setupForm(t *testing.T, typed string) url.Values {
	t.Helper()
	wantSafe(t, "setup", p)
	wantAccessible(t, "setup", p)
	form := url.Values{}
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "input" }) {
		form.Set(attribute(n, "name"), cmp.Or(attribute(n, "value"), typed))
	}
	return form
}

func TestSetupPage_SetsPasswordOnce(t *testing.T) {
	t.Parallel()
	const chosen = "a password that ada chose"
	h := newFixture(t, "")
	b, link := h.browser(), h.setupLink("ada", session.SetupSteps{Password: true})
	b.post(nodetest.SetupPage, b.get(link).setupForm(t, "Winter2026!")).want(t, http.StatusBadRequest, "most common")
	form := b.get(link).setupForm(t, chosen)
	form.Set("repeated", "something else")
	b.post(nodetest.SetupPage, form).want(t, http.StatusBadRequest, "differ")
	form.Set("repeated", chosen)
	b.post(nodetest.SetupPage, form).wantRedirect(t, "/")

	b.get(link).want(t, http.StatusForbidden, "already used")
	b.post(nodetest.SetupPage, form).want(t, http.StatusForbidden, "already used")
	h.browser().post(loginPage, login("ada", password)).want(t, http.StatusUnauthorized, "incorrect")
	h.browser().post(loginPage, login("ada", chosen)).wantRedirect(t, "/")
}

func TestSetupPage_EnrollsRequiredFactorAfterPassword(t *testing.T) {
	t.Parallel()
	h := newFactorsFixture(t)
	h.changePolicy(session.PolicyChange{SecondFactorRequired: new(true)})
	b := h.browser()
	form := b.get(h.setupLink("ada", session.SetupSteps{Password: true})).setupForm(t, "a password that ada chose")
	prompt := b.post(nodetest.SetupPage, form)
	b.post(loginPage, prompt.answer(t, nodetest.TOTPCode(prompt.codes(t)[0], h.service.Now()))).
		want(t, http.StatusOK, "Save your recovery codes")
}

func TestReauthenticate_KeyInGraceUsesCodeOnce(t *testing.T) {
	t.Parallel()
	h := newFactorsFixture(t)
	codes := nodetest.EnrollTOTP(t, h.service, "ada", password).RecoveryCodes
	b := h.browser()
	b.post(loginPage, b.post(loginPage, login("ada", password)).answer(t, codes[0])).wantRedirect(t, "/")
	prompt := b.post(loginPage, url.Values{"max_auth_age": {""}, "password": {password}, "return_to": {"/safe"}})
	if _, err := h.service.Rotate(t.Context(), b.call()); err != nil { // meanwhile, by the site
		t.Fatal(err)
	}
	b.post(loginPage, prompt.answer(t, codes[1])).wantRedirect(t, "/safe")
}

func TestLogin_ShowsRecoveryCodesIfShedAfterEnrollment(t *testing.T) {
	t.Parallel()
	h := newFactorsFixture(t)
	b, form := h.browser(), login("ada", password)
	form.Set("return_to", "/wiki")
	form.Set("link", nodetest.SetupToken(t, h.service, "ada", session.SetupSteps{SecondFactor: true}).Token)
	prompt := b.post(loginPage, form)
	stop := h.service.Log.ShedCommands(func(c *fsmpb.Command) bool { return c.GetCreateSession() != nil })
	recovery := b.post(loginPage, prompt.answer(t, nodetest.TOTPCode(prompt.codes(t)[0], h.service.Now())))
	recovery.want(t, http.StatusOK, "the login failed", loginPage+"?return_to=%2Fwiki")
	if b.cookie != "" {
		t.Error("the failed login has set a cookie")
	}
	stop()
	b.post(loginPage, b.post(loginPage, form).answer(t, recovery.codes(t)[0])).wantRedirect(t, "/wiki")
}

func TestSetupPage_ContinuesIfLoginIsShed(t *testing.T) {
	t.Parallel()
	const chosen = "a password that ada chose"
	h := newFactorsFixture(t)
	h.changePolicy(session.PolicyChange{SecondFactorRequired: new(true)})
	b := h.browser()
	form := b.get(h.setupLink("ada", session.SetupSteps{Password: true})).setupForm(t, chosen)
	stop := h.service.Log.ShedCommands(func(c *fsmpb.Command) bool { return c.GetTakeAttempt() != nil })
	failed := b.post(nodetest.SetupPage, form)
	failed.want(t, http.StatusServiceUnavailable, "Your password is set")
	stop()
	b.post(nodetest.SetupPage, failed.setupForm(t, chosen)).want(t, http.StatusOK, "QR code")
}
