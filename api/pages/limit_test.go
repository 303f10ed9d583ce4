package pages_test

import (
	"net/http"
	"slices"
	"testing"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/session"
)

// If the policy rejects a login at its limit, the user picks a session to revoke and is logged in.
func TestLogin_ChooseSessionAtLimit(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	limit := 2
	if _, err := h.service.PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{LimitsChange: session.LimitsChange{MaxSessionsPerUser: &limit}}); err != nil {
		t.Fatal(err)
	}
	h.addUser("bob")
	phone, desk, next, bob := h.browser(), h.browser(), h.browser(), h.browser()
	phone.agent = iphone
	phone.logIn("ada")
	desk.logIn("ada")
	bob.logIn("bob")
	if _, err := h.service.Delegate(t.Context(), phone.call(),
		session.DelegationRequest{Label: "backup script"}); err != nil {
		// not counted by limits, so revoking it does not help
		t.Fatal(err)
	}

	next.post(loginPage, login("ada", "wrong")).want(t, http.StatusUnauthorized, "is incorrect")
	form := login("ada", password)
	form.Set("return_to", "/x")
	p := next.post(loginPage, form)
	p.want(t, http.StatusConflict, "maximum number of devices", "Safari on iPhone", "Firefox on Linux", `value="/x"`)
	wantAccessible(t, "choice", p)
	choices := map[string]string{}
	for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "type") == "radio" }) {
		of := attribute(n, "id")
		label := p.elements(t, func(n *html.Node) bool { return n.Data == "label" && attribute(n, "for") == of })
		choices[textOf(label[0])[:len("Safari")]] = attribute(n, "value")
	}
	if len(choices) != 2 {
		t.Fatalf("got the choices %v, want the two sessions", choices)
	}

	for _, choice := range []string{"", "nonsense", h.idOf(bob)} { // none of these frees a slot
		form.Set("end", choice)
		next.post(loginPage, form).want(t, http.StatusConflict, "maximum number of devices")
	}
	form.Set("end", choices["Safari"])
	form.Set("password", "wrong")
	next.post(loginPage, form).want(t, http.StatusUnauthorized, "is incorrect")
	if !h.service.HasSession(phone.key()) || !h.service.HasSession(bob.key()) {
		t.Error("a rejected login revoked a session")
	}
	form.Set("password", password)
	next.post(loginPage, form).wantRedirect(t, "/x")
	got := []bool{h.service.HasSession(phone.key()), h.service.HasSession(desk.key()), h.service.HasSession(next.key())}
	if !slices.Equal(got, []bool{false, true, true}) {
		t.Errorf("phone, desk and the new session live: %v, want the phone alone to be logged out", got)
	}
}

// idOf returns the ID of a browser's session.
func (h *fixture) idOf(b *browser) string {
	h.t.Helper()
	checked, err := h.service.Peek(h.t.Context(), b.call())
	if err != nil {
		h.t.Fatal(err)
	}
	return checked.ID.String()
}
