package console_test

import (
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// fill returns the address and the values of the page's last form as a browser would submit them, after the user has
// entered input.
func (p pageSpec) fill(t testing.TB, input url.Values) (string, url.Values) {
	t.Helper()
	forms := p.elements(t, func(n *html.Node) bool { return n.Data == "form" && attribute(n, "class") != "who" })
	if len(forms) == 0 {
		t.Fatalf("got %d without a form: %s", p.StatusCode, p.content())
	}
	form, values, names := forms[len(forms)-1], url.Values{}, map[string]bool{}
	for n := range form.Descendants() {
		has := func(key string) bool {
			return slices.ContainsFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key })
		}
		names[attribute(n, "name")] = true
		switch {
		case n.Data == "input" && (attribute(n, "type") != "checkbox" || has("checked")):
			values.Add(attribute(n, "name"), attribute(n, "value"))
		case n.Data == "option" && has("selected"):
			values.Add(attribute(n.Parent, "name"), attribute(n, "value"))
		}
	}
	for name := range input {
		if !names[name] {
			t.Fatalf("the form has no field %s: %s", name, p.content())
		}
	}
	maps.Copy(values, input)
	return attribute(form, "action"), values
}

// follow returns the page that a response redirects to, or else the response.
func (b *browser) follow(p pageSpec) pageSpec {
	b.t.Helper()
	if p.StatusCode != http.StatusSeeOther {
		return p
	}
	return b.get(strings.TrimPrefix(p.Header.Get("Location"), console.Path))
}

// click follows the first link with this text.
func (b *browser) click(p pageSpec, text string) pageSpec {
	b.t.Helper()
	links := p.elements(b.t, func(n *html.Node) bool { return n.Data == "a" && errorText(n) == text })
	if len(links) == 0 {
		b.t.Fatalf("got %d without the link %q: %s", p.StatusCode, text, p.content())
	}
	address, _, _ := strings.Cut(attribute(links[0], "href"), "#")
	return b.get(strings.TrimPrefix(address, console.Path))
}

// submit opens a page, follows a link to a form, submits it with the input, and returns the next page.
func (b *browser) submit(address, link string, input url.Values) pageSpec {
	b.t.Helper()
	return b.follow(b.post(b.click(b.get(address), link).fill(b.t, input)))
}

func (h *fixture) user(name string) session.User {
	h.t.Helper()
	found, err := h.service.GetUser(h.t.Context(), operator, name)
	if err != nil {
		h.t.Fatal(err)
	}
	return found.User
}

// wantLogin checks the outcome of a login with a password; "" = success.
func (h *fixture) wantLogin(user, password string, want session.Code) {
	h.t.Helper()
	call := contract.Call{Address: netip.MustParseAddr("192.0.2.99")}
	_, err := h.service.Login(h.t.Context(), call, session.Login{User: user, Password: password})
	if (err == nil) != (want == "") || (err != nil && session.CodeOf(err) != want) {
		h.t.Errorf("login of %s: got %v, want the code %q", user, err, want)
	}
}

func TestUsers_AddEditDisableDelete(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b, page := h.admin(), "/user?name=grace"
	b.submit("/policies", "Add policy", url.Values{"name": {"staff"}}).want(t, http.StatusOK, "Added.", "Policy staff")
	b.submit("/users", "Add user", url.Values{
		"user": {"Grace"}, "password": {password}, "email": {"grace@example.org"}, "groups": {"ops, dev team"},
		"roles": {"helpdesk", "backup"}, "policies": {"staff, default"},
	}).want(t, http.StatusOK, "Added.", "<h1>grace</h1>", "grace@example.org", "backup, helpdesk", "staff, default")
	h.wantLogin("grace", password, "")

	b.submit(page, "Edit", url.Values{"email": {""}}).want(t, http.StatusOK, "Saved.")
	if got := h.user("grace"); got.Email != "" || !slices.Equal(got.Groups, []string{"dev team", "ops"}) ||
		len(got.Roles) != 2 || !slices.Equal(got.Policies, []string{"staff", "default"}) {
		t.Errorf("after clearing only the e-mail address: got %+v", got)
	}
	b.submit(page, "Edit", url.Values{"roles": nil, "groups": {""}, "policies": {""}})
	if got := h.user("grace"); got.HasRole(session.RoleHelpDesk) || len(got.Groups)+len(got.Policies) > 0 {
		t.Errorf("after clearing the lists: got %+v", got)
	}

	b.submit(page, "Disable", nil).want(t, http.StatusOK, "The user is disabled.", "Not logged in.")
	if !h.user("grace").Disabled {
		t.Error("the user is not disabled")
	}
	b.submit(page, "Enable", nil).want(t, http.StatusOK, "The user is enabled.")
	h.wantLogin("grace", password, "")
	if got := b.submit(page, "Delete", nil).userNames(t); !slices.Equal(got, []string{"ada", "root"}) {
		t.Errorf("after the deletion: got the users %q", got)
	}
	b.submit("/user?name=root", "Delete", nil).want(t, http.StatusConflict, "admin")
	b.submit("/policies", "Add policy", url.Values{"name": {"staff"}}).want(t, http.StatusConflict, "already in use")
}

func TestUsers_SetPassword(t *testing.T) {
	t.Parallel()
	const next = "seven tall lamps at noon"
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	b.submit("/user?name=ada", "Set password", url.Values{"password": {next}, "repeated": {next + "!"}}).
		want(t, http.StatusBadRequest, "passwords differ")
	h.wantLogin("ada", password, "")
	input := url.Values{"password": {next}, "repeated": {next}}
	b.submit("/user?name=ada", "Set password", input).want(t, http.StatusOK, "The password was changed.")
	h.wantLogin("ada", next, "")

	input.Set("current_password", "wrong")
	b.submit("/user?name=root", "Set password", input).want(t, http.StatusForbidden, "Current password: ")
	input.Set("current_password", password)
	if to := b.submit("/user?name=root", "Set password", input).Header.Get("Location"); !strings.Contains(to, loginPage) {
		t.Errorf("after a change of the admin's own password: got a redirect to %q, want the login page", to)
	}
	h.wantLogin("root", next, "")
}

func TestUsers_UnlockAndResetSecondFactors(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{Passphrase: "a test passphrase"})
	h.addUser("desk", session.RoleHelpDesk)
	desk, page := h.browserOf("desk"), "/user?name=ada"
	desk.submit(page, "Unlock", nil).want(t, http.StatusOK, "no failed logins")
	for range 30 {
		_, _ = h.service.Login(t.Context(), contract.Call{Address: netip.MustParseAddr("192.0.2.99")},
			session.Login{User: "ada", Password: "wrong"})
	}
	h.wantLogin("ada", password, session.CodeThrottled)
	desk.submit(page, "Unlock", nil).want(t, http.StatusOK, "The failed logins were reset.")
	h.wantLogin("ada", password, "")

	nodetest.EnrollTOTP(t, h.service, "ada", password)
	desk.get(page).want(t, http.StatusOK, "authenticator app, 10 recovery codes")
	h.admin().submit(page, "Reset second factors", nil).want(t, http.StatusOK, "<dt>Second factors</dt><dd>none")
	h.wantLogin("ada", password, "")
}

func TestUsers_HelpDeskSeesNoControlsForAdmin(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	h.addUser("desk", session.RoleHelpDesk)
	h.addUser("boss", session.RoleAdmin)
	h.browserOf("boss")
	for viewer, want := range map[*browser]bool{h.browserOf("desk"): false, h.admin(): true} {
		page := viewer.get("/user?name=boss").text
		for _, link := range []string{"/user/unlock?", "/end?user=", "/end?session="} {
			if strings.Contains(page, link) != want {
				t.Errorf("got a link to %s: %v, want %v", link, !want, want)
			}
		}
	}
}

func TestUsers_SetupLink(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	p := h.admin().submit("/user?name=ada", "Setup link", url.Values{"steps": {"password"}})
	p.want(t, http.StatusOK, "Setup link for ada", "There is no login host")
	_, token, _ := strings.Cut(p.text, nodetest.SetupPage+"?link=")
	token, _, _ = strings.Cut(token, "&")
	steps, err := h.service.CheckSetupLink(t.Context(), contract.SetupToken{User: "ada", Token: token})
	if want := (session.SetupSteps{Password: true}); err != nil || steps != want {
		t.Errorf("the link allows %+v, %v; want %+v", steps, err, want)
	}
}

func TestForms_KeepInputButNoPasswordAfterError(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	p := b.submit("/users", "Add user",
		url.Values{"user": {"grace"}, "password": {password}, "email": {"grace"}, "roles": {"backup"}})
	p.want(t, http.StatusBadRequest, "E-mail address: ")
	if strings.Contains(p.text, password) {
		t.Error("the page repeats the password")
	}
	b.follow(b.post(p.fill(t, url.Values{"email": {""}}))).want(t, http.StatusOK, "<h1>grace</h1>", "<dd>backup</dd>")
}

func TestUsers_ConcurrentEditIsNotUndone(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	stale := b.get("/user/edit?name=ada")
	b.submit("/user?name=ada", "Edit", url.Values{"groups": {"ops"}})
	input := url.Values{"email": {"ada@example.org"}}
	rejected := b.post(stale.fill(t, input))
	rejected.want(t, http.StatusPreconditionFailed, "another change came first")
	b.post(rejected.fill(t, input))
	if got := h.user("ada"); got.Email == "" || !slices.Equal(got.Groups, []string{"ops"}) {
		t.Errorf("got %+v, want both changes", got)
	}
}

func TestGroups_AddAndRemoveMembers(t *testing.T) {
	t.Parallel()
	const group = "R&D #1"
	h := newFixture(t, nodetest.Options{})
	b, page := h.admin(), "/group?name="+url.QueryEscape(group)
	b.submit("/groups", "Add group", url.Values{"groups": {"ops"}, "user": {"ada"}})
	b.submit("/groups", "Add group", url.Values{"groups": {group}, "user": {"ada"}})
	b.submit(page, "Add member", url.Values{"user": {"nobody"}}).want(t, http.StatusNotFound, `value="nobody"`)
	got := b.submit(page, "Add member", url.Values{"user": {"ROOT"}}).userNames(t)
	if !slices.Equal(got, []string{"ada", "root"}) {
		t.Errorf("got the members %q", got)
	}
	b.get("/groups").want(t, http.StatusOK, `#1</a></td><td class="figure">2<`, `ops</a></td><td class="figure">1<`)
	if got := b.submit(page, "Remove", nil).userNames(t); !slices.Equal(got, []string{"root"}) {
		t.Errorf("after the removal: got the members %q", got)
	}
	if got := h.user("ada").Groups; !slices.Equal(got, []string{"ops"}) {
		t.Errorf("ada has the groups %q, want the other one", got)
	}
}

// issuedKey returns the key that a page shows.
func (p pageSpec) issuedKey(t testing.TB) session.Key {
	t.Helper()
	shown := p.elements(t, func(n *html.Node) bool { return attribute(n, "id") == "key" })
	if len(shown) != 1 {
		t.Fatalf("got %d without a key: %s", p.StatusCode, p.content())
	}
	key, err := session.ParseKey(errorText(shown[0]))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestApplications_KeyIsShownOnce(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{AuditFile: t.TempDir() + "/audit.log"})
	b, page := h.admin(), "/application?name=shop"
	added := b.post(b.get("/application/add").fill(t, url.Values{"name": {"shop"}}))
	first := added.issuedKey(t)
	added.want(t, http.StatusOK, "redis://shop:"+first.Reveal()+"@example.com:8703")
	nodetest.SaveSession(t, h.service, first, "a", "42")
	if err := h.service.Log.Advance(2 * time.Minute); err != nil {
		t.Fatal(err)
	}
	second := b.submit(page, "New key", nil).issuedKey(t)
	elsewhere := b.get(page).text + b.get("/audit").text + b.get("/user?name=shop").text + h.log.String()
	for _, n := range added.elements(t, func(*html.Node) bool { return true }) {
		elsewhere += attribute(n, "href")
	}
	if strings.Contains(elsewhere, first.Reveal()) || strings.Contains(elsewhere, second.Reveal()) {
		t.Error("a key is in a link, on another page or in the server log")
	}
	b.submit(page, "Revoke", nil).want(t, http.StatusOK, "The key was revoked.") // the most recently used one
	if !h.service.HasSession(first) || h.service.HasSession(second) {
		t.Error("another key was revoked than the chosen one")
	}
	b.submit(page, "Delete", nil).want(t, http.StatusOK, "Deleted.", "No applications yet.")
	if h.service.HasSession(first) {
		t.Error("a key survived its application")
	}
}

func TestApplications_ChangeQuota(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	const unround = 100<<20 + 1
	if _, err := h.service.CreateApplication(t.Context(), operator,
		session.Application{Name: "shop", Realm: "web", MaxMemoryBytes: unround}); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		input  url.Values
		status int
		want   int64
	}{
		{url.Values{"eviction": {"noeviction"}}, http.StatusOK, unround},
		{url.Values{"max_memory_bytes": {"1.5 GiB"}}, http.StatusOK, 3 << 29},
		{url.Values{"max_memory_bytes": {"a lot"}}, http.StatusBadRequest, 3 << 29},
		{url.Values{"max_memory_bytes": {"1 KiB"}}, http.StatusBadRequest, 3 << 29},
		{url.Values{"max_memory_bytes": {"15 EiB"}}, http.StatusBadRequest, 3 << 29},
		{url.Values{"max_memory_bytes": {""}}, http.StatusOK, 0},
	} {
		b.submit("/application?name=shop", "Change quota", step.input).want(t, step.status)
		got, _, err := h.service.GetApplication(t.Context(), operator, "shop")
		if err != nil || got.MaxMemoryBytes != step.want || got.Eviction != session.EvictNothing || got.Realm != "web" {
			t.Errorf("%v: got %+v, %v", step.input, got, err)
		}
	}
}

// Every link that a role sees leads to a page that the role may open. TestAccess_EveryKeyAtEveryRoute in package api
// covers requests for the controls that are hidden.
func TestConsole_ShowsOnlyUsableControls(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{Passphrase: "a test passphrase"})
	nodetest.EnrollTOTP(t, h.service, "ada", password)
	admin := h.admin()
	admin.submit("/groups", "Add group", url.Values{"groups": {"ops"}, "user": {"ada"}})
	admin.submit("/applications", "Add application", url.Values{"name": {"shop"}})
	for role, want := range map[session.Role]string{
		session.RoleReadOnly: "/application/find /end", // the latter for their own sessions
		session.RoleHelpDesk: "/application/find /end /user/unlock",
		session.RoleAdmin: "/application/add /application/delete /application/edit /application/find /application/key " +
			"/end /group/add /group/remove /policy /policy/add /user/add /user/delete /user/disable /user/edit " +
			"/user/link /user/password /user/reset-factors /user/unlock",
	} {
		h.addUser(string(role), role)
		b, seen, forms := h.browserOf(string(role)), map[string]bool{}, map[string]bool{}
		for queue := []string{"", "/policy?name=default&preview=&idle_timeout=1+min"}; len(queue) > 0; queue = queue[1:] {
			p := b.get(queue[0])
			if p.StatusCode != http.StatusOK {
				t.Errorf("%s: %s gives %d", role, queue[0], p.StatusCode)
			}
			for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "a" || n.Data == "form" }) {
				link, _, _ := strings.Cut(strings.TrimPrefix(attribute(n, "href"), console.Path), "&return_to=")
				if link, _, _ = strings.Cut(link, "#"); !seen[link] {
					seen[link], queue = true, append(queue, link)
				}
				if attribute(n, "method") == "post" && attribute(n, "class") != "who" {
					forms[strings.TrimPrefix(attribute(n, "action"), console.Path)] = true
				}
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(forms)), " "); got != want {
			t.Errorf("%s reaches the forms %s, want %s", role, got, want)
		}
	}
}

// An old login is rejected both when a form opens and when it is submitted. The new login returns to the form.
func TestForms_ReturnAfterReauthentication(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	for address, shows := range map[string]string{
		"/user/disable?name=ada": "Disable ada?", "/end?user=ada": "Revoke sessions",
		"/policy?name=default&preview=&max_sessions=77": `name="max_sessions" value="77"`,
	} {
		opened := b.get(address)
		if err := h.service.Log.Advance(contract.RecentLogin + time.Minute); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(address, "/policy") { // which every role may preview
			b.follow(b.get(address)).want(t, http.StatusOK, "require a recent login")
		}
		login := b.follow(b.post(opened.fill(t, nil)))
		b.follow(b.post(login.fill(t, url.Values{"password": {password}}))).want(t, http.StatusOK, shows)
	}
	if got := h.user("root").Sessions; got != 1 || h.user("ada").Disabled {
		t.Errorf("got %d console sessions, want 1 and no change", got)
	}
}
