//go:build integration

package applications_test

import (
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Each application runs one process per cluster node, and consecutive pages use different nodes.
func TestClients_OverHydrastore(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	for _, c := range clients() {
		t.Run(path.Join(c.dir, c.variant), func(t *testing.T) {
			t.Parallel()
			s := c.startOver(t, nodes)
			s.usersOf = &application{nodes, c.id()}
			s.keepsRevokedID = path.Join(c.dir, c.variant) == "go/gin"
			c.test(t, s, c.breaks)
			for _, got := range s.usersOf.incidents(t, s.urls) {
				if got.Kind != "stale_write" && got.Kind != "login_after_revoke" {
					t.Errorf("unexpected incident: %+v", got)
				}
			}
		})
	}
}

// Page views of an unchanged session add no log entry, although each of these libraries sends a write per request. That
// does not hold for libraries that store a timestamp in the value, such as @fastify/session.
func TestClients_PageViewsWriteNoLogEntries(t *testing.T) {
	t.Parallel()
	const views = 40
	nodes := startCluster(t, 1)
	for _, appDir := range []string{"node/express", "php/phpredis", "python/flask-session"} {
		t.Run(appDir, func(t *testing.T) { // sequential: they share the entry count
			c := clientOf(t, appDir)
			b := c.startOver(t, nodes).browser(t)
			b.logIn("ann")
			want := b.post("/change")
			for { // touches are recorded periodically, so retry on a slow machine
				start, before := time.Now(), nodes.entries()
				for range views {
					if err := b.expect("the browser", want); err != nil {
						t.Fatal(err)
					}
				}
				made := nodes.entries() - before
				if made == 0 {
					return
				}
				if took := time.Since(start); took < 10*time.Second {
					t.Fatalf("%d page views within %v made %d entries, want none", views, took, made)
				}
			}
		})
	}
}

// entries returns the number of log entries, including those of the touches that are pending at the call.
func (c *cluster) entries() int {
	c.t.Helper()
	testutil.Eventually(c.t, "the pending touches to be written",
		func() bool { return c.metric("hydrastore_touches_pending") == 0 })
	return c.metric("hydrastore_raft_commit_index")
}

// metric returns a metric of the first node that has no labels.
func (c *cluster) metric(name string) int {
	c.t.Helper()
	status, text, err := c.nodes[0].get(c.t, "/metrics")
	found := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindSubmatch(text)
	if err != nil || status != http.StatusOK || found == nil {
		c.t.Fatalf("metrics: status %d, %v\n%s", status, err, text)
	}
	n, err := strconv.ParseFloat(string(found[1]), 64)
	if err != nil {
		c.t.Fatal(err)
	}
	return int(n)
}

// One user logs in to a shop, a forum and an admin site that share a realm. An operator lists the three sessions and
// revokes them all.
func TestRealm_SharedByThreeApplications(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	appDirs := map[string]string{"shop": "node/express", "forum": "php/phpredis", "admin-site": "python/django"}
	browsers := map[string]*browser{}
	for name, appDir := range appDirs {
		c := clientOf(t, appDir)
		s := c.start(t, nodes.add(t, name, "--realm", "staff", "--user-field", c.userField))
		browsers[name] = s.browser(t)
		browsers[name].logIn("ann")
		s.browser(t).logIn("bob")
	}
	want := []string{"admin-site", "forum", "shop"}
	if got := nodes.applicationsOf(t, "staff/ann"); !slices.Equal(got, want) {
		t.Errorf("ann's sessions are of %v, want %v", got, want)
	}
	nodes.operate(t, "session", "revoke", "--of-user", "staff/ann")
	for name, b := range browsers {
		if err := b.expect(name, anonymous); err != nil {
			t.Error(err)
		}
	}
	if got := nodes.applicationsOf(t, "staff/bob"); len(got) != len(appDirs) {
		t.Errorf("bob's sessions are of %v, want all three", got)
	}
}

// applicationsOf returns the application of each of a user's sessions.
func (c *cluster) applicationsOf(t *testing.T, user string) []string {
	t.Helper()
	var list struct {
		Items []struct{ User, Application string }
	}
	text := c.operate(t, "session", "list", "--of-user", user, "-o", "json")
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	var all []string
	for _, s := range list.Items {
		if s.User != user {
			t.Errorf("a session of %q in the list of %q", s.User, user)
		}
		all = append(all, s.Application)
	}
	slices.Sort(all)
	return all
}

// application is the operator's view of an application.
type application struct {
	nodes *cluster
	name  string
}

func (a *application) count(t *testing.T, user string) int {
	t.Helper()
	return len(a.nodes.applicationsOf(t, a.name+"/"+user))
}

func (a *application) revoke(t *testing.T, user string) {
	t.Helper()
	a.nodes.operate(t, "session", "revoke", "--of-user", a.name+"/"+user)
}

// clientOf returns the first row of a directory.
func clientOf(t *testing.T, appDir string) client {
	t.Helper()
	all := clients()
	i := slices.IndexFunc(all, func(c client) bool { return c.dir == appDir })
	if i < 0 {
		t.Fatalf("no row has the directory %s", appDir)
	}
	return all[i]
}

// id returns the row's application name in the cluster.
func (c client) id() string { return strings.ReplaceAll(path.Join(c.dir, c.variant), "/", "-") }

// startOver runs one application process per cluster node.
func (c client) startOver(t *testing.T, nodes *cluster) *site {
	t.Helper()
	return c.start(t, nodes.add(t, c.id(), c.flags()...))
}

// flags returns the application's flags for "app add".
func (c client) flags() (flags []string) {
	if c.sessionPattern != "" {
		flags = append(flags, "--session-pattern", c.sessionPattern)
	}
	if c.userField != "" {
		flags = append(flags, "--user-field", c.userField)
	}
	return flags
}

// start runs one application process per store address.
func (c client) start(t *testing.T, addresses []string) *site {
	t.Helper()
	command, err := c.command(t, c.dir)
	testutil.RequireExternal(t, err)
	return startSite(t, command, addresses)
}
