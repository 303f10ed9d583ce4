package console_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// Search matches a name prefix, a client address or a session ID.
func TestSearch(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{Policies: []session.Policy{{
		Name: "kiosk", IdleTimeout: time.Minute, TouchWindow: session.TouchWindowAuto, Attributes: session.AttributesShared,
		AttributesWrite: session.WriteByService, BindAddress: session.BindOff, KeyFormat: session.KeyNative,
		DeviceBound: session.DeviceOff, PolicyLimits: session.PolicyLimits{OnLimit: session.OnLimitReject},
	}}})
	h.addUser("adele")
	h.logIn(session.Login{User: "ada"})
	h.logIn(session.Login{User: "adele", ClientAddress: netip.MustParseAddr("2001:db8::7")})
	grace := h.logIn(session.Login{User: "grace", Policy: "kiosk"})
	b := h.admin()
	for query, want := range map[string][]string{
		"":                            {"ada", "adele", "grace", "root"},
		"?q=ad":                       {"ada", "adele"},
		"?q=+Ada+":                    {"ada"},
		"?q=2001:db8:0::7":            {"adele"},
		"?q=192.0.2.7":                {"ada", "grace"},
		"?q=192.0.2.7&policy=kiosk":   {"grace"},
		"?q=" + grace.ID.String():     {"grace"},
		"?policy=kiosk":               {"grace"},
		"?q=x":                        nil,
		"?q=%00":                      nil,
		"?permanent=on":               nil,
		"?q=" + session.ID{}.String(): nil,
	} {
		for name, p := range map[string]pageSpec{"page": b.get(query), "part": b.part(query, "search")} {
			got := p.userNames(t)
			slices.Sort(got)
			if !slices.Equal(got, want) || p.StatusCode != http.StatusOK {
				t.Errorf("%s %q: got %d with %q, want %q", name, query, p.StatusCode, got, want)
			}
			if want == nil {
				p.want(t, http.StatusOK, "No session matches.")
			}
		}
	}
}

// The link to the next page keeps the search.
func TestSessions_Pagination(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	for range 70 {
		h.logIn(session.Login{User: "ada"})
	}
	b := h.admin()
	first := b.get("?q=a")
	first.want(t, http.StatusOK, "Next page")
	_, rest, _ := strings.Cut(first.content(), `href="/console?cursor=`)
	next, _, _ := strings.Cut(rest, `"`)
	second := b.get("?cursor=" + strings.ReplaceAll(next, "&amp;", "&"))
	if a, b := len(first.userNames(t)), len(second.userNames(t)); a != 50 || b != 20 {
		t.Errorf("got %d and %d sessions, want 50 and 20", a, b)
	}
	second.want(t, http.StatusOK, "First page")
}

// The newest sessions are listed first, also in search results.
func TestSessions_NewestFirst(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	for _, name := range []string{"ann", "bob", "anna"} {
		h.logIn(session.Login{User: name})
	}
	b := h.admin()
	for query, want := range map[string]string{
		"": "root anna bob ann", "?q=an": "anna ann", "?q=192.0.2.7": "anna bob ann",
	} {
		if got := strings.Join(b.get(query).userNames(t), " "); got != want {
			t.Errorf("%q: got %s, want %s", query, got, want)
		}
	}
}

// The console asks for confirmation and then revokes only this session.
func TestRevoke_OneSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	one, other := h.logIn(session.Login{User: "ada"}), h.logIn(session.Login{User: "ada"})
	b := h.admin()
	b.get("/end?session="+one.ID.String()+"&return_to=/console?q=ada").
		want(t, http.StatusOK, "<b>ada</b> is logged in", "192.0.2.7", `value="/console?q=ada"`)
	form := url.Values{"session": {one.ID.String()}, "return_to": {"/console?q=ada&ended=7"}}
	b.post(console.Path+"/end", form).wantRedirect(t, "/console?ended=1&q=ada")
	if h.service.HasSession(one.Key) || !h.service.HasSession(other.Key) {
		t.Error("another session was ended than the one that was chosen")
	}
	b.get("?ended=1&q=ada").want(t, http.StatusOK, "1 session revoked.")
	b.post(console.Path+"/end", form).wantRedirect(t, "/console?ended=1&q=ada") // already revoked
	b.get("/end?session="+one.ID.String()).want(t, http.StatusNotFound)
}

// Permanent sessions are revoked only on request.
func TestRevoke_AllOfUser(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	allowed := true
	if _, err := h.service.PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{PermanentAllowed: &allowed}); err != nil {
		t.Fatal(err)
	}
	h.logIn(session.Login{User: "ada"})
	h.logIn(session.Login{User: "ada"})
	backup := h.logIn(session.Login{User: "ada", Permanent: true, Label: "backup"})
	b := h.admin()
	b.get("/user?name=ada").want(t, http.StatusOK, "Revoke all sessions", "backup", "permanent")
	b.get("/end?user=ada").want(t, http.StatusOK, "2 sessions are revoked immediately", "Also revoke 1 permanent session")
	b.post(console.Path+"/end", url.Values{"user": {"ada"}}).wantRedirect(t, "/console?ended=2")
	if !h.service.HasSession(backup.Key) {
		t.Error("the permanent session has ended, too")
	}
	b.post(console.Path+"/end", url.Values{"user": {"ada"}, "permanent": {"on"}}).wantRedirect(t, "/console?ended=1")
	if h.service.HasSession(backup.Key) {
		t.Error("the permanent session goes on")
	}
	b.get("/user?name=ada").want(t, http.StatusOK, "Not logged in.")
}

// Admins can revoke their other sessions and stay logged in to the console.
func TestRevoke_KeepsConsoleSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	other := h.admin()
	b.get("/end?user=root").want(t, http.StatusOK, "1 session is revoked immediately. Your console session is kept.")
	b.post(console.Path+"/end", url.Values{"user": {"root"}}).wantRedirect(t, "/console?ended=1")
	b.get("").want(t, http.StatusOK)
	other.get("").wantRedirect(t, loginPage+"?return_to=%2Fconsole")
}

// A change is previewed first, and applies only to the previewed version.
func TestPolicy_PreviewBeforeSave(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	b.get("/policies").want(t, http.StatusOK, "30 min", "12 h")
	const tried = "/policy?name=default&preview=&idle_timeout=1+h+30+min&absolute_lifetime=none&max_sessions_per_user=5"
	p := b.get(tried)
	p.want(t, http.StatusOK, `name="idle_timeout" value="1 h 30 min"`, `<button class="primary">Save</button>`)
	policy := func() session.Policy {
		got, err := h.service.GetPolicy(t.Context(), operator, session.DefaultPolicyName)
		if err != nil {
			t.Fatal(err)
		}
		return got.Policy
	}
	if got := policy(); got.IdleTimeout != policyfield.DefaultIdleTimeout {
		t.Fatalf("looking has changed the policy: %+v", got)
	}
	form := url.Values{}
	_, view, _ := strings.Cut(p.content(), `<form method="post" action="/console/policy">`)
	for _, input := range strings.Split(view, `<input type="hidden" name="`)[1:] {
		name, rest, _ := strings.Cut(input, `" value="`)
		value, _, _ := strings.Cut(rest, `"`)
		form.Set(name, value)
	}
	b.post(console.Path+"/policy", form).wantRedirect(t, "/console/policy?name=default&done=saved")
	got := policy()
	if got.IdleTimeout != 90*time.Minute || got.AbsoluteLifetime != 0 || got.MaxSessionsPerUser != 5 || got.SingleSession {
		t.Errorf("got %+v", got)
	}
	b.post(console.Path+"/policy", form).want(t, http.StatusPreconditionFailed, "Request failed")
	for value, want := range map[string]string{
		"soon": "idle timeout: write it as", "1 ms": "idle timeout: must be", "99999 d": "idle timeout: must be at most",
	} {
		b.get("/policy?name=default&preview=&idle_timeout="+url.QueryEscape(value)).
			want(t, http.StatusOK, strings.ToUpper(want[:1])+want[1:])
	}
}

// Applications are listed with their session counts, and can be added.
func TestApplications(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	b.get("/applications").want(t, http.StatusOK, "No applications yet.", "Add application")
	made, err := h.service.CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.SaveSession(t, h.service, made.Key, "a", "42")
	nodetest.SaveSession(t, h.service, made.Key, "b", "")
	b.get("/applications").want(
		t, http.StatusOK, `<a href="/console/application?name=shop">shop</a>`, `<td class="figure">2</td>`,
	)
	got := b.get("?application=shop").userNames(t)
	slices.Sort(got)
	if !slices.Equal(got, []string{"Anonymous", "shop/42"}) {
		t.Errorf("got %q", got)
	}
	if got := b.get("?application=shop&authenticated=on").userNames(t); !slices.Equal(got, []string{"shop/42"}) {
		t.Errorf("without anonymous sessions: got %q", got)
	}
	b.get("/user?name=shop/42").want(t, http.StatusOK, "<h1>shop/42</h1>", "Revoke all sessions")

	if _, err := nodetest.Exec(h.service, made.Key, "set", "sess:Zk3v9QpX7sLm2RtB", "{}"); err != nil {
		t.Fatal(err)
	}
	b.get("/application?name=shop").want(t, http.StatusOK,
		"<dt>Sessions without a TTL</dt><dd>1</dd>", "<code>hydrastore policy set application --idle-timeout 720h</code>")
}

// The page reports the failure tolerance and unreachable servers.
func TestCluster(t *testing.T) {
	t.Parallel()
	free := uint64(900 << 20)
	h := newFixture(t, nodetest.Options{Others: []session.Member{
		{ID: "n2", Name: "two", Role: "follower", State: session.Alive, Healthy: true, LastContact: 40 * time.Millisecond,
			Applied: 7, Lag: 1234, DiskFree: &free},
		{ID: "n3", Role: "follower", State: "unreachable", LastContact: time.Hour},
	}})
	b := h.admin()
	b.get("/cluster").want(t, http.StatusOK, "n3 is unreachable.", "one</b>", "1,234 behind", "40 ms", "900 MiB",
		"one leads 2 other servers.")
	// This page must work when the others are unavailable.
	h.service.SetHook(func(_ context.Context, method string, _ contract.Call) error {
		if method == "Peek" {
			return contract.ErrNoQuorum()
		}
		return nil
	})
	b.get("/cluster").want(t, http.StatusOK, "n3 is unreachable.")
	b.get("").want(t, http.StatusServiceUnavailable, "The cluster is unavailable")
}

// The history shows why a session ended and who ended it.
func TestHistory(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{AuditFile: filepath.Join(t.TempDir(), "audit.log")})
	b := h.admin()
	b.get("/user?name=ada").want(t, http.StatusOK, "user created")
	const firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
	h.logIn(session.Login{User: "ada", UserAgent: firefox})
	one := h.logIn(session.Login{User: "ada"})
	b.post(console.Path+"/end", url.Values{"session": {one.ID.String()}})
	if err := h.service.Log.Advance(40 * time.Minute); err != nil {
		t.Fatal(err)
	}
	b = h.admin()
	b.get("/user?name=ada").want(t, http.StatusOK, "idle timeout", "root", "Firefox on Linux", "2 Jan 03:44")
	for range 60 {
		h.logIn(session.Login{User: "ada"})
	}
	first := b.get("/user?name=ada")
	older := first.elements(t, func(n *html.Node) bool { return n.Data == "a" && errorText(n) == "Earlier" })
	if len(older) != 1 {
		t.Fatalf("got %d links to earlier events, want one", len(older))
	}
	address, _, _ := strings.Cut(attribute(older[0], "href"), "#")
	b.get(strings.TrimPrefix(address, console.Path)).want(t, http.StatusOK, "idle timeout")
	newFixture(t, nodetest.Options{}).admin().get("/user?name=ada").want(t, http.StatusOK, "keeps no audit log")
}

// The page totals the day's activity and has a text equivalent for each chart.
func TestActivity(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	ada := h.logIn(session.Login{User: "ada"})
	h.logIn(session.Login{User: "ada"})
	if _, err := h.service.Logout(t.Context(), contract.Call{Key: ada.Key}); err != nil {
		t.Fatal(err)
	}
	_, _ = h.service.Login(t.Context(), contract.Call{}, session.Login{User: "ada", Password: "wrong"})
	b.get("/activity").want(t, http.StatusOK, "<b>3</b> logins", "1 wrong password<", "<b>2</b> sessions now",
		"<b>1</b> session ended", "</span> logged out", "03:00 UTC, logins: 3, wrong passwords: 1", `viewBox="0 0 144 100"`)
	b.get("").want(t, http.StatusOK, "<b>2</b> sessions</p>")
}

func TestApplications_ShowMemoryAndIncidents(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nodetest.Options{})
	b := h.admin()
	made, err := h.service.CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: "shop", MaxMemoryBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	b.get("/applications").want(t, http.StatusOK, "0 B of 64 KiB", "No unsupported commands")
	nodetest.SaveSession(t, h.service, made.Key, "ann", "ann")
	for i := range 200 {
		nodetest.SaveSession(t, h.service, made.Key, fmt.Sprint(i), "")
	}
	full, _, err := h.service.GetApplication(t.Context(), contract.Call{Operator: true}, "shop")
	if err != nil || full.Usage.MemoryBytes < 58<<10 { // keys may fill 60 KiB
		t.Fatalf("got %+v, %v; want a quota that is nearly used up", full.Usage, err)
	}
	used := humanize.IBytes(uint64(full.Usage.MemoryBytes))
	b.get("/applications").want(t, http.StatusOK, used+" of 64 KiB", "Evicted at the memory quota")
}
