package console_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// Login and logout work while the browser still has an expired cookie.
func TestLogin_WithExpiredCookie(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	end := func() {
		t.Helper()
		if _, err := h.service.RevokeUserSessions(t.Context(), operator, "root", session.UserSessionFilter{}); err != nil {
			t.Fatal(err)
		}
	}
	b := h.admin()
	end()
	b.post(console.Path+"/end", url.Values{"user": {"ada"}, "return_to": {"/console/user?name=ada"}}).
		wantRedirect(t, loginPage+"?return_to=%2Fconsole%2Fuser%3Fname%3Dada")
	b.post(loginPage, url.Values{"user": {"root"}, "password": {password}}).wantRedirect(t, console.Path)
	b.get("").want(t, http.StatusOK, "Who is logged in")
	end()
	b.post(console.Path+"/logout", nil).wantRedirect(t, loginPage)
	if b.cookie != "" {
		t.Error("the browser keeps the cookie of a session that has ended")
	}
}

// For any name, the link leads to that user, and the form there revokes only that user's sessions.
func TestUserPage_SpecialCharacters(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	names := []string{
		"ann", "anna", "ann%41", "ann+b", "ann b", "ann&user=ada", "ann#x", "ann;x", "ann?name=ada", `ann"'<b>`, "ann\u202e",
		"ann\u200f", "$(ann)", "192.0.2.8", "..", strings.Repeat("ä", 64), strings.Repeat("%", 128),
	}
	keys := map[string]session.Key{}
	for _, name := range names {
		h.addUser(name)
		keys[name] = h.logIn(session.Login{User: name}).Key
	}
	b := h.admin()
	links := map[string]string{}
	for _, n := range b.get("").elements(t, func(n *html.Node) bool { return n.Data == "a" }) {
		links[n.FirstChild.Data] = attribute(n, "href")
	}
	for i, name := range names {
		p := b.get(strings.TrimPrefix(links[name], console.Path))
		wantHeading(t, p, name)
		for _, n := range p.elements(t,
			func(n *html.Node) bool { return errorText(n) == "Revoke all sessions" && n.Data == "a" }) {
			p = b.get(strings.TrimPrefix(attribute(n, "href"), console.Path))
		}
		form := url.Values{}
		for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "input" }) {
			form.Set(attribute(n, "name"), attribute(n, "value"))
		}
		back := b.post(console.Path+"/end", form).Header.Get("Location")
		p = b.get(strings.TrimPrefix(back, console.Path))
		p.want(t, http.StatusOK, "1 session revoked.")
		wantHeading(t, p, name)
		for j, other := range names {
			if h.service.HasSession(keys[other]) != (j > i) {
				t.Errorf("%q was ended, and %q is open: %v", name, other, j <= i)
			}
		}
	}
	b.post(console.Path+"/end", url.Values{"user": {""}}).want(t, http.StatusBadRequest)
	b.post(console.Path+"/end", url.Values{"user": {" ROOT"}}).wantRedirect(t, "/console?ended=0")
	b.get("").want(t, http.StatusOK)
}

func wantHeading(t *testing.T, p pageSpec, name string) {
	t.Helper()
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "h1" }) {
		if got := errorText(n); got != name {
			t.Errorf("got the page of %q, want that of %q", got, name)
		}
	}
}

// One admin's saved change is not lost when another admin was editing.
func TestPolicy_ConcurrentEdit(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	form := url.Values{}
	for _, n := range b.get("/policy?name=default").elements(t, func(n *html.Node) bool {
		return n.Data == "input" && attribute(n, "type") != "checkbox"
	}) {
		form.Set(attribute(n, "name"), attribute(n, "value"))
	}
	hour := time.Hour
	if _, err := h.service.PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{AbsoluteLifetime: &hour}); err != nil {
		t.Fatal(err)
	}
	form.Set("idle_timeout", "10 min")
	for range 2 { // without the script, the form is rendered again
		p := b.get("/policy?" + form.Encode())
		p.want(t, http.StatusOK, "The policy has changed since you opened this page", `href="/console/policy?name=default"`)
		if strings.Contains(p.content(), ">Save") {
			t.Error("the page offers to undo another admin's change")
		}
		for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "name") == "version" }) {
			form.Set("version", attribute(n, "value"))
		}
	}
}

// Clearing a field to retype it does not disable the timeout.
func TestPolicy_RejectsEmptyFields(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	for field, hint := range map[string]string{
		"idle_timeout": "none", "absolute_lifetime": "none", "max_sessions_per_user": "unlimited",
	} {
		p := b.get("/policy?name=default&preview=&max_sessions=5&" + field + "=+")
		p.want(t, http.StatusOK, "&#34;"+hint+"&#34;")
		if strings.Contains(p.content(), ">Save") {
			t.Errorf("%s: an empty field can be saved", field)
		}
	}
	b.post(console.Path+"/policy", url.Values{"name": {"default"}, "version": {"1"}, "idle_timeout": {""}}).
		want(t, http.StatusBadRequest)
}

// An admin can still revoke sessions while the audit log is unreadable.
func TestUserPage_UnreadableAuditLog(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "audit")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	h := newFixture(t, nodetest.Options{AuditFile: filepath.Join(dir, "audit.log")})
	h.logIn(session.Login{User: "ada"})
	b := h.admin()
	rename := func(from, to string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	rename(dir, dir+"-away")
	b.get("/user?name=ada").want(t, http.StatusOK, "Revoke all sessions", "The audit log cannot be read")
	rename(dir+"-away", dir)
	b.get("/user?name=ada").want(t, http.StatusOK, "logged in")
}

// A former admin can no longer see any page, full or partial.
func TestConsole_RoleRemoved(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(h *fixture) error{
		"role": func(h *fixture) error {
			_, err := h.service.UpdateUser(h.t.Context(), operator, "root",
				session.UserChange{Roles: &[]session.Role{session.RoleService}})
			return err
		},
		"account": func(h *fixture) error {
			yes := true
			_, err := h.service.UpdateUser(h.t.Context(), operator, "root", session.UserChange{Disabled: &yes})
			return err
		},
		"time": func(h *fixture) error { return h.service.Log.Advance(31 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newFixture(t, nodetest.Options{})
			h.addUser("other", session.RoleAdmin)
			b := h.admin()
			if err := lose(h); err != nil {
				t.Fatal(err)
			}
			for _, view := range views() {
				for _, p := range []pageSpec{b.get(view), b.part(view, "refresh"), b.part(view, "search")} {
					if p.StatusCode < 300 || strings.Contains(p.text, "ada") {
						t.Errorf("%s: got %d %s", view, p.StatusCode, p.content())
					}
				}
			}
			b.post(console.Path+"/policy", url.Values{"name": {"default"}, "version": {"1"}, "max_sessions": {"1"}})
			policy, err := h.service.GetPolicy(t.Context(), operator, session.DefaultPolicyName)
			if err != nil || policy.MaxSessions != 0 {
				t.Errorf("a former admin has changed a policy: %+v, %v", policy, err)
			}
		})
	}
}

// The console reports that a cluster is closed for migration.
func TestCluster_Closed(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	ada := h.logIn(session.Login{User: "ada"})
	b := h.admin()
	if _, err := h.service.Migrate(t.Context(), operator,
		session.MigrationStep{Kind: session.MigrationClose}); err != nil {
		t.Fatal(err)
	}
	b.get("/cluster").want(t, http.StatusOK, "The cluster is closed", "hydrastore cluster open")
	b.get("").want(t, http.StatusServiceUnavailable, "<code>hydrastore cluster open</code>")
	(&browser{fixture: h}).get("/login").want(t, http.StatusServiceUnavailable, "its sessions are being moved")
	b.post(console.Path+"/end", url.Values{"session": {ada.ID.String()}}).want(t, http.StatusServiceUnavailable)
	b.post(loginPage, url.Values{"user": {"root"}, "password": {password}}).want(t, http.StatusServiceUnavailable)
}

func TestConsole_ChangesNeedRecentLogin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b, ada := h.admin(), h.logIn(session.Login{User: "ada"})
	if err := h.service.Log.Advance(contract.RecentLogin + time.Minute); err != nil {
		t.Fatal(err)
	}
	if p := b.get(""); p.StatusCode != http.StatusOK {
		t.Errorf("a read: got %d", p.StatusCode)
	}
	revoke := url.Values{"session": {ada.ID.String()}}
	to := b.post(console.Path+"/end", revoke).Header.Get("Location")
	if !strings.HasPrefix(to, loginPage) || !h.service.HasSession(ada.Key) {
		t.Fatalf("a revocation led to %q, want the login page and no change", to)
	}
	if p := b.get(strings.TrimPrefix(to, console.Path)); !strings.Contains(p.text, "require a recent login") {
		t.Errorf("the login page gives no reason: %s", p.content())
	}
	b.post(loginPage, url.Values{"user": {"root"}, "password": {password}})
	b.post(console.Path+"/end", revoke)
	if h.service.HasSession(ada.Key) {
		t.Error("the revocation failed after a new login")
	}
}
