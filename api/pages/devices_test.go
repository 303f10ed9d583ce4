package pages_test

import (
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// listed returns the session names on a page and the values of their buttons.
func listed(t *testing.T, p page) (names, ids []string) {
	t.Helper()
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "h3" }) {
		names = append(names, textOf(n))
	}
	for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "name") == "end" }) {
		ids = append(ids, attribute(n, "value"))
	}
	return names, ids
}

// addShopSession gives a user a session of an application that uses the Redis protocol.
func (h *fixture) addShopSession(user string) {
	h.t.Helper()
	made, err := h.service.CreateApplication(h.t.Context(), operator,
		session.Application{Name: "shop", Realm: session.ClusterRealm})
	if err != nil {
		h.t.Fatal(err)
	}
	nodetest.SaveSession(h.t, h.service, made.Key, "a", user)
}

func TestDevices(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	h.addUser("bob")
	desk, phone, bob := h.browser(), h.browser(), h.browser()
	phone.agent = iphone
	bob.logIn("bob")
	phone.logIn("ada")
	h.addShopSession("ada")
	if err := h.service.Log.Advance(5 * time.Minute); err != nil {
		t.Fatal(err)
	}
	desk.get(devicesPage).wantRedirect(t, loginPage+"?return_to=%2F.hydrastore%2Fdevices")
	desk.logIn("ada")
	p := desk.get(devicesPage)
	p.want(t, http.StatusOK, "This device", "used 5 minutes ago", "192.0.2.1")
	names, ids := listed(t, p)
	if want := []string{"Firefox on Linux", "Safari on iPhone", "shop"}; !slices.Equal(names, want) || len(ids) != 2 {
		t.Fatalf("got the devices %q with %d buttons, want %q with 2", names, len(ids), want)
	}

	bob.post(devicesPage, url.Values{"end": ids[:1]}).wantRedirect(t, devicesPage+"?ended")
	if !h.service.HasSession(phone.key()) {
		t.Error("bob has ended a session of ada's")
	}
	desk.post(devicesPage, url.Values{"end": ids[:1]}).wantRedirect(t, devicesPage+"?ended")
	if h.service.HasSession(phone.key()) || !h.service.HasSession(desk.key()) {
		t.Error("another session was ended than the one that was chosen")
	}
	phone.logIn("ada")
	desk.post(devicesPage, url.Values{"others": {""}}).wantRedirect(t, devicesPage+"?ended")
	p = desk.get(devicesPage + "?ended")
	p.want(t, http.StatusOK, `role="status"`)
	if names, _ = listed(t, p); !slices.Equal(names, []string{"Firefox on Linux"}) {
		t.Errorf("after ending all others: got %q", names)
	}
	if !h.service.HasSession(bob.key()) {
		t.Error("bob was logged out, too")
	}
}

// A User-Agent is summarized or omitted, never shown verbatim.
func TestDevices_DescribesUserAgents(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	const chrome = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) " +
		"Chrome/140.0.0.0 Safari/537.36"
	for agent, want := range map[string]string{
		firefox:                     "Firefox on Linux",
		iphone:                      "Safari on iPhone",
		chrome:                      "Chrome on Windows",
		chrome + " Edg/140.0.0.0":   "Edge on Windows",
		"curl/8.5.0":                "curl",
		"":                          "Unknown device",
		"<b>Your bank</b>":          "Unknown device",
		"Your bank: call 555 (now)": "Unknown device",
	} {
		b := h.browser()
		b.agent = agent
		b.logIn("ada")
		if names, _ := listed(t, b.get(devicesPage)); len(names) == 0 || names[0] != want {
			t.Errorf("%q: got %q, want %q", agent, names, want)
		}
	}
}

func TestDevices_ListsProgramsSeparately(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	allowed := true
	if _, err := h.service.PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{PermanentAllowed: &allowed}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.service.Login(t.Context(), contract.Call{UserAgent: "backup/1.0"},
		session.Login{User: "ada", Password: password, Permanent: true}); err != nil {
		t.Fatal(err)
	}
	b := h.browser()
	b.logIn("ada")
	p := b.get(devicesPage)
	p.want(t, http.StatusOK, "<h2>Programs</h2>")
	names, ids := listed(t, p)
	if want := []string{"Firefox on Linux", "backup"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
	b.post(devicesPage, url.Values{"others": {""}})
	b.get(devicesPage).want(t, http.StatusOK, "backup") // a program's key must be revoked individually
	b.post(devicesPage, url.Values{"end": ids})
	if names, _ := listed(t, b.get(devicesPage)); len(names) != 1 {
		t.Errorf("got %q after ending the program's", names)
	}
}

func TestDevices_RevocationNeedsRecentLogin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	desk, phone := h.browser(), h.browser()
	desk.logIn("ada")
	phone.logIn("ada")
	if err := h.service.Log.Advance(contract.RecentLogin + time.Minute); err != nil {
		t.Fatal(err)
	}
	desk.post(devicesPage, url.Values{"others": {""}}).
		wantRedirect(t, loginPage+"?max_auth_age=900&return_to="+url.QueryEscape(devicesPage))
	if !h.service.HasSession(phone.key()) {
		t.Fatal("the other session has ended")
	}
	desk.post(loginPage, url.Values{"max_auth_age": {""}, "password": {password}})
	desk.post(devicesPage, url.Values{"others": {""}})
	if h.service.HasSession(phone.key()) {
		t.Error("the other session is active after the password was entered again")
	}
}
