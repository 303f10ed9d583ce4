//go:build integration

package e2e_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// consoleFixture is a console over an in-memory service with one simulated day of activity.
type consoleFixture struct {
	t       *testing.T
	service *nodetest.Server
	portal  contract.Call // of the service that logs users in
	random  *rand.Rand
	open    []session.Key
}

// userNames are fictitious, like everything in the console's screenshots.
func userNames() []string {
	return []string{
		"ada", "grace", "hedy", "radia", "barbara", "frances", "margaret", "katherine", "joan", "evelyn", "karen", "lynn",
		"annie", "dorothy", "mary", "edith", "shafi", "anita", "sophie", "marlyn",
	}
}

// userAgents returns sample User-Agent strings.
func userAgents() []string {
	return []string{
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:140.0) Gecko/20100101 Firefox/140.0",
		"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) " +
			"Version/18.5 Safari/605.1.15",
		"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 " +
			"Mobile/15E148 Safari/604.1",
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
		"Mozilla/5.0 (Linux; Android 15; Pixel 9) AppleWebKit/537.36 (KHTML, like Gecko) " +
			"Chrome/140.0.0.0 Mobile Safari/537.36",
		"Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
	}
}

// startConsole serves the console and returns its address.
func startConsole(t *testing.T) (d *consoleFixture, address string) {
	t.Helper()
	follower := session.Member{
		Role: "follower", Healthy: true, State: session.Alive, Version: "1", FormatLevel: 1, Applied: 1 << 40,
	}
	free := uint64(38 << 30)
	follower.DiskFree = &free
	second, third := follower, follower
	second.ID, second.Name, second.LastContact = "n2", "two", 40*time.Millisecond
	third.ID, third.Name, third.LastContact = "n3", "three", 90*time.Millisecond
	d = &consoleFixture{t: t, random: rand.New(rand.NewPCG(1, 2)), service: nodetest.New(t, nodetest.Options{
		Others: []session.Member{second, third}, AuditFile: filepath.Join(t.TempDir(), "audit.log"),
		Policies: []session.Policy{
			policy("staff", 2*time.Hour, 10*time.Hour), policy("kiosk", 5*time.Minute, time.Hour),
			policy("services", 7*24*time.Hour, 0),
		},
	})}
	shown, err := console.New(fakeThreeNodes{d.service, &free})
	if err != nil {
		t.Fatal(err)
	}
	config := api.DefaultConfig()
	config.Logger, config.Protocols = slog.New(slog.DiscardHandler), []protocol.Protocol{shown}
	config.RedisPort = 8703
	server, err := api.New(config, d.service)
	if err != nil {
		t.Fatal(err)
	}
	listener := httptest.NewServer(server.Handler(false))
	t.Cleanup(listener.Close)
	d.simulateDay()
	return d, listener.URL
}

// fakeThreeNodes reports the status of a three-node cluster.
type fakeThreeNodes struct {
	*nodetest.Server
	free *uint64
}

func (s fakeThreeNodes) ClusterStatus(ctx context.Context, c contract.Call) (session.ClusterStatus, error) {
	status, err := s.Server.ClusterStatus(ctx, c)
	if err == nil {
		status.Failures, status.Members[0].DiskFree = 1, s.free
	}
	return status, err
}

func policy(name string, idle, absolute time.Duration) session.Policy {
	p := contract.DefaultPolicy()
	p.Name, p.IdleTimeout, p.AbsoluteLifetime = name, idle, absolute
	return p
}

func (d *consoleFixture) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// simulateDay simulates 24 hours, quiet at night and busy by day. Some users log out, and other sessions expire.
func (d *consoleFixture) simulateDay() {
	d.t.Helper()
	operator := contract.Call{Operator: true}
	users := map[string]session.Role{"root": session.RoleAdmin, "portal": session.RoleService, "alice": session.RoleUser}
	for _, name := range userNames() {
		users[name] = session.RoleUser
	}
	for name, role := range users {
		user := session.NewUser{Name: name, Password: servicePassword, Roles: []session.Role{role}}
		if role == session.RoleUser {
			user.Email, user.Groups = name+"@example.org", [][]string{{"finance"}, {"ops"}, {"ops", "wiki"}}[len(name)%3]
			user.Disabled = name == "alice"
		}
		if role == session.RoleService {
			user.Policies = []string{"services", "default", "staff", "kiosk"}
		}
		_, err := d.service.CreateUser(d.t.Context(), operator, user)
		d.must(err)
	}
	portal, err := d.service.Login(d.t.Context(), contract.Call{},
		session.Login{User: "portal", Password: servicePassword})
	d.must(err)
	d.portal = contract.Call{Key: portal.Key}
	shop, err := d.service.CreateApplication(d.t.Context(), operator,
		session.Application{Name: "shop", MaxMemoryBytes: 256 << 20})
	d.must(err)
	d.crawledBlog()
	const steps = 144
	for i := range steps {
		busy := 1 + 6*(1-math.Cos(2*math.Pi*float64(i)/steps))
		for range d.random.IntN(int(busy)) + 1 {
			d.logIn()
		}
		if d.random.IntN(4) == 0 {
			_, err := d.service.Login(d.t.Context(), contract.Call{Address: d.address()},
				session.Login{User: userNames()[d.random.IntN(len(userNames()))], Password: "wrong"})
			if session.CodeOf(err) != session.CodeUnauthenticated {
				d.t.Fatal(err)
			}
		}
		user := fmt.Sprint(d.random.IntN(1000))
		nodetest.SaveSession(d.t, d.service, shop.Key, user, user)
		d.use()
		d.must(d.service.Log.Advance(24 * time.Hour / steps))
	}
}

func (d *consoleFixture) address() netip.Addr {
	if d.random.IntN(4) == 0 {
		return netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", 1+d.random.IntN(4000)))
	}
	return netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + d.random.IntN(250))})
}

func (d *consoleFixture) logIn() {
	d.t.Helper()
	login := session.Login{
		User: userNames()[d.random.IntN(len(userNames()))], Trusted: true, ClientAddress: d.address(),
		UserAgent: userAgents()[d.random.IntN(len(userAgents()))],
		Policy:    []string{"default", "default", "staff", "kiosk"}[d.random.IntN(4)],
	}
	issued, err := d.service.Login(d.t.Context(), d.portal, login)
	d.must(err)
	d.open = append(d.open, issued.Key)
}

// use touches some sessions and logs out others.
func (d *consoleFixture) use() {
	d.t.Helper()
	for i, key := range d.open {
		c := contract.Call{Key: key}
		switch chance := d.random.IntN(20); {
		case key.IsZero() || chance < 2:
		case chance < 4:
			_, err := d.service.Logout(d.t.Context(), c)
			d.must(err)
			d.open[i] = session.Key{}
		default:
			if _, err := d.service.Check(d.t.Context(), c); err != nil {
				d.open[i] = session.Key{}
			}
		}
	}
}

// All text is readable on phone and desktop screens, in light and dark mode.
func TestConsole_Readable(t *testing.T) {
	t.Parallel()
	d, host := startConsole(t)
	d.logInAtSites("annie", "wiki.example.org")
	b := startBrowser(t)
	b.window = true
	b.do(chromedp.Navigate(host + console.Path))
	b.wantReadable("console-login")
	b.logIn("root", servicePassword)
	b.wantPage(host+console.Path, "Who is logged in")
	for name, path := range map[string]string{
		"sessions": "", "search": "?q=a", "no-match": "?q=zzz", "user": "/user?name=annie", "end": "/end?user=annie",
		"activity": "/activity", "applications": "/applications", "policies": "/policies",
		"policy": "/policy?name=staff&preview=&idle_timeout=5+min", "cluster": "/cluster",
	} {
		b.do(chromedp.Navigate(host + console.Path + path))
		b.wantReadable("console-" + name)
	}
	b.do(chromedp.Navigate(host + console.Path))
	b.click("tbody", "Revoke")
	b.do(chromedp.WaitVisible(chromedp.CSS("dialog button")))
	b.wantReadable("console-confirmation")
}

func TestConsole_ManagementPagesReadable(t *testing.T) {
	t.Parallel()
	d, host := startConsole(t)
	b := startBrowser(t)
	b.window = true
	b.do(chromedp.Navigate(host + console.Path))
	b.logIn("root", servicePassword)
	b.wantPage(host+console.Path, "Who is logged in")
	for name, path := range map[string]string{
		"users": "/users", "add-user": "/user/add", "groups": "/groups", "group": "/group?name=wiki", "audit": "/audit",
		"application": "/application?name=shop", "session": "/session?id=" + d.logInAtSites("annie", "wiki.example.org"),
	} {
		b.do(chromedp.Navigate(host + console.Path + path))
		b.wantReadable("console-" + name)
	}
	b.do(chromedp.Navigate(host + console.Path + "/application?name=shop"))
	b.click("main", "Change quota")
	b.do(chromedp.WaitVisible(chromedp.CSS("dialog button")))
	b.wantReadable("console-quota")
	b.do(chromedp.Navigate(host + console.Path + "/application/key?name=shop"))
	b.click("main", "Issue key")
	b.do(chromedp.WaitVisible(chromedp.CSS("#key")))
	b.wantReadable("console-key")
}

// logInAtSites logs a user in at a login host, hands the session to a site, and returns the id of the parent session.
func (d *consoleFixture) logInAtSites(user, site string) string {
	d.t.Helper()
	call := contract.Call{
		Audience: session.SiteAudience("login.example.org"), Address: d.address(), UserAgent: userAgents()[0],
	}
	parent, err := d.service.Login(d.t.Context(), call, session.Login{User: user, Password: servicePassword})
	d.must(err)
	call.Key = parent.Key
	code, err := d.service.IssueSiteCode(d.t.Context(), call,
		contract.SiteHandoff{Site: site, Challenge: contract.SiteChallenge("v")})
	d.must(err)
	call.Key, call.Audience = session.Key{}, session.SiteAudience(site)
	_, err = d.service.RedeemSiteCode(d.t.Context(), call, code, "v")
	d.must(err)
	return parent.ID.String()
}

// An admin starts at the node's root and manages a user, a group and an application. One dialog needs a new login.
func TestConsole_ManageUsersAndApplications(t *testing.T) {
	t.Parallel()
	d, host := startConsole(t)
	b, page := startBrowser(t), host+console.Path
	enter := func(field, text string) { b.setValue("#field-"+field, text) }
	b.do(chromedp.Navigate(host))
	b.logIn("root", servicePassword)
	b.wantPage(page, "Who is logged in")

	b.click("nav", "Users")
	b.wantPage(page+"/users", "ada@example.org")
	b.click("main", "Add user")
	enter("user", "zoe")
	enter("email", "zoe")
	b.click("form", "Add user")
	b.wantPage(page+"/user/add", "E-mail address: ")
	enter("email", "zoe@example.org")
	b.click("form", "Add user")
	b.wantPage(page+"/user?name=zoe", "Added.")

	b.do(chromedp.Navigate(page + "/group?name=finance"))
	b.click("main", "Add member")
	enter("user", "zoe")
	b.click("dialog", "Add member")
	b.wantPage(page+"/group?name=finance", "The member was added.")
	b.click("tbody", "zoe")
	b.wantPage(page+"/user?name=zoe", "finance")

	d.must(d.service.Log.Advance(contract.RecentLogin + time.Minute))
	b.click("main", "Disable")
	b.do(chromedp.SendKeys(chromedp.CSS("#password"), servicePassword))
	b.click("form", "Log in")
	b.wantPage(page+"/user/disable?name=zoe", "Disable zoe?")
	b.click("form", "Disable")
	b.wantPage(page+"/user?name=zoe", "The user is disabled.")

	b.do(chromedp.Navigate(page + "/applications"))
	b.click("main", "Add application")
	enter("name", "forum")
	b.click("dialog", "Add application")
	application := page + "/application?name=forum"
	b.wantPage(application, "redis://forum:")
	shown, err := chromedp.Run(b.ctx, chromedp.Text(chromedp.CSS("#key")))
	d.must(err)
	key, err := session.ParseKey(shown)
	d.must(err)
	nodetest.SaveSession(t, d.service, key, "a", "42")
	b.do(chromedp.Reload())
	b.wantPage(application, "To rotate a key")
	b.click("tbody", "Revoke")
	b.click("dialog", "Revoke key")
	b.wantPage(application, "No keys.")
	if d.service.HasSession(key) {
		t.Error("the key is still valid")
	}

	b.do(chromedp.Navigate(page+"/audit"), chromedp.SendKeys(chromedp.CSS("input[name=q]"), "zoe"))
	b.click("form", "Search")
	b.wantPage(page+"/audit?q=zoe&event=&since=&until=", "disabled: true, by root")
}

// Long names are truncated or wrapped, and no table overflows the page.
func TestConsole_LongNamesFitOnPhone(t *testing.T) {
	t.Parallel()
	d, host := startConsole(t)
	name, user := strings.Repeat("w", session.MaxUserNameBytes), strings.Repeat("m", session.MaxUserNameBytes)
	operator := contract.Call{Operator: true}
	admin := session.NewUser{Name: name, Password: servicePassword, Roles: []session.Role{session.RoleAdmin}}
	admin.Email, admin.Groups = user+"@example.org", []string{user}
	_, err := d.service.CreateUser(t.Context(), operator, admin)
	d.must(err)
	hour := time.Hour
	long, err := d.service.PutPolicy(
		t.Context(), operator, name[:session.MaxPolicyNameBytes], session.PolicyChange{IdleTimeout: &hour},
	)
	d.must(err)
	_, err = d.service.CreateApplication(t.Context(), operator, session.Application{Name: name[:60], Policy: long.Name})
	d.must(err)
	_, err = d.service.UpdateUser(t.Context(), operator, "portal",
		session.UserChange{Policies: &[]string{"services", "default", "staff", "kiosk", long.Name}})
	d.must(err)
	issued, err := d.service.Login(t.Context(), d.portal, session.Login{
		User: user, Trusted: true, Policy: long.Name, UserAgent: name, Label: name[:60],
		ClientAddress: netip.MustParseAddr("2001:db8:1111:2222:3333:4444:5555:6666"),
	})
	d.must(err)
	for group, paths := range map[string][]string{ // each browser has a time limit
		"overview": {
			"", "?q=" + user, "/user?name=" + user, "/end?user=" + user, "/applications", "/policies",
			"/policy?name=" + long.Name, "/activity", "/cluster",
		},
		"management": {
			"/users?q=www", "/users?q=x" + name[1:], "/user?name=" + name, "/user/edit?name=" + name, "/groups",
			"/group?name=" + user, "/application?name=" + name[:60], "/session?id=" + issued.ID.String(), "/audit?q=" + name,
		},
	} {
		t.Run(group, func(t *testing.T) {
			b := startBrowser(t)
			b.do(chromedp.Navigate(host + console.Path))
			b.logIn(name, servicePassword)
			b.wantPage(host+console.Path, "Who is logged in")
			for _, path := range paths {
				b.do(chromedp.Navigate(host + console.Path + path))
				b.wantReadable("long-names" + path)
			}
		})
	}
}

// While the server does not respond, an auto-refreshing page is marked as stale.
func TestConsole_MarksStalePage(t *testing.T) {
	t.Parallel()
	d, host := startConsole(t)
	b, page := startBrowser(t), host+console.Path+"/cluster"
	b.do(chromedp.Navigate(page))
	b.logIn("root", servicePassword)
	b.wantPage(page, "keeps working if 1 more server fails")
	d.service.SetHook(func(context.Context, string, contract.Call) error { return contract.ErrNoQuorum() })
	b.wantPage(page, "No response since")
	d.service.SetHook(nil)
	b.wantGone(page, "No response since")
	b.wantPage(page, "keeps working if 1 more server fails")
}

func withConsole(i int, settings fields) {
	settings["api"].(fields)["console"] = true
	withAudit(i, settings)
}

// On a real cluster, an admin finds a session and revokes it. The next request is rejected, and the user's page shows
// why.
func TestConsole_RevokeSession(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withConsole)
	admin := c.admin()
	for _, name := range []string{"hedy", "grace"} {
		c.must(0, http.StatusCreated, newUser(admin, name, servicePassword, "user"))
	}
	b := startBrowser(t)
	for node, width := range []int64{1280, 390} {
		host := "http://" + c.nodes[node].api
		page := host + console.Path
		hedy := c.must(2, http.StatusCreated, logIn("hedy", servicePassword)).body.Key
		grace := c.must(2, http.StatusCreated, logIn("grace", servicePassword)).body.Key
		b.do(chromedp.EmulateViewport(width, 800), chromedp.Navigate(page))
		b.wantPage(page+"/login?return_to=%2Fconsole", "Log in")
		b.logIn(adminName, adminPassword)
		b.wantPage(page, "grace")
		for _, view := range []struct{ name, path, part string }{
			{"Activity", "/activity", "logins"}, {"Applications", "/applications", "No applications yet"},
			{"Policies", "/policies", "default"}, {"Cluster", "/cluster", "keeps working if 1 more server fails"},
			{"Cluster", "/cluster", "iB free"}, {"Sessions", "", "grace"},
		} {
			b.click("nav", view.name)
			b.wantPage(page+view.path, view.part)
		}
		b.do(chromedp.SendKeys(chromedp.CSS("input[name=q]"), "hedy"))
		b.wantGone(page+"?q=hedy", "grace")
		b.click("tbody", "Revoke")
		b.do(chromedp.Click(chromedp.CSS("dialog button")))
		b.wantPage(page+"?q=hedy", "1 session revoked.")
		c.must(2, http.StatusUnauthorized, check(hedy))
		c.must(2, http.StatusOK, check(grace))
		b.do(chromedp.Navigate(page + "/user?name=hedy"))
		b.wantPage(page+"/user?name=hedy", "Not logged in.")
		b.click("header", "Log out")
		b.wantPage(page+"/login", "Log in")
	}
}

// click clicks the first link or button with this text in a part of the page.
func (b *browser) click(part, text string) {
	b.t.Helper()
	const path = "//%s//*[self::a or self::button][normalize-space()=%q]"
	b.do(chromedp.Click(chromedp.Search(fmt.Sprintf(path, part, text))))
}

// wantGone waits until the page at address no longer contains text.
func (b *browser) wantGone(address, text string) {
	b.t.Helper()
	testutil.Eventually(b.t, text+" to go", func() error {
		at, err := chromedp.Run(b.ctx, chromedp.Location())
		if err != nil {
			return err
		}
		shown, err := chromedp.Run(b.ctx, chromedp.Text(chromedp.CSS("body")))
		if err == nil && (at != address || strings.Contains(shown, text)) {
			err = fmt.Errorf("%s shows %q", at, shown)
		}
		return err
	})
}

// crawledBlog adds an application that has reached its quota.
func (d *consoleFixture) crawledBlog() {
	blog, err := d.service.CreateApplication(d.t.Context(), contract.Call{Operator: true},
		session.Application{Name: "blog", MaxMemoryBytes: 1 << 20})
	d.must(err)
	nodetest.SaveSession(d.t, d.service, blog.Key, "editor", "editor")
	_, err = nodetest.Exec(d.service, blog.Key, "del", fmt.Sprintf("sess:%032s", "editor"))
	d.must(err)
	for i := range 20 {
		name := fmt.Sprintf("sess:%032d", i)
		if i < 6 {
			name = fmt.Sprint("page:", i)
		}
		_, err := nodetest.Exec(d.service, blog.Key, "set", name, `{"cookie":{},"text":"`+strings.Repeat("x", 100_000)+`"}`)
		d.must(err)
	}
}
