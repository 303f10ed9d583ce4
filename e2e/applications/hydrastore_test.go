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

// TestClientsOverHydrastore runs each application once for each node of a cluster. Every page comes from the next node.
func TestClientsOverHydrastore(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	for _, c := range clients() {
		t.Run(path.Join(c.folder, c.variant), func(t *testing.T) {
			t.Parallel()
			s := c.startOver(t, nodes)
			s.usersOf = &application{nodes, c.id()}
			s.keepsRevokedID = path.Join(c.folder, c.variant) == "go/gin"
			c.test(t, s, c.breaks)
			for _, got := range s.usersOf.incidents(t, s.urls) {
				if got.Kind != "stale_write" && got.Kind != "login_after_revoke" {
					t.Errorf("unexpected incident: %+v", got)
				}
			}
		})
	}
}

// TestViewsOfAnUnchangedSession: page views cost no entry of the log, although each of these libraries sends a write in
// each request. That does not hold for libraries that store a timestamp in the value, such as @fastify/session.
func TestViewsOfAnUnchangedSession(t *testing.T) {
	t.Parallel()
	const views = 40
	nodes := startCluster(t, 1)
	for _, folder := range []string{"node/express", "php/phpredis", "python/flask-session"} {
		t.Run(folder, func(t *testing.T) { // one after the other: they count the same entries
			c := clientOf(t, folder)
			b := c.startOver(t, nodes).browser(t)
			b.logIn("ann")
			want := b.post("/change")
			for { // a use is recorded once in a while, so a slow machine tries again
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

// entries is how many entries the log has had.
func (c *cluster) entries() int {
	c.t.Helper()
	status, text, err := c.nodes[0].get(c.t, "/metrics")
	found := regexp.MustCompile(`(?m)^hydrastore_raft_commit_index (\S+)$`).FindSubmatch(text)
	if err != nil || status != http.StatusOK || found == nil {
		c.t.Fatalf("metrics: status %d, %v\n%s", status, err, text)
	}
	n, err := strconv.ParseFloat(string(found[1]), 64)
	if err != nil {
		c.t.Fatal(err)
	}
	return int(n)
}

// TestOnePersonInThreeApplications logs somebody in to a shop, a forum and an admin site that have the same users. An
// operator sees the three sessions and ends them all.
func TestOnePersonInThreeApplications(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	folders := map[string]string{"shop": "node/express", "forum": "php/phpredis", "admin-site": "python/django"}
	browsers := map[string]*browser{}
	for name, folder := range folders {
		c := clientOf(t, folder)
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
		if err := b.expect(name, nobody); err != nil {
			t.Error(err)
		}
	}
	if got := nodes.applicationsOf(t, "staff/bob"); len(got) != len(folders) {
		t.Errorf("bob's sessions are of %v, want all three", got)
	}
}

// applicationsOf lists the applications of a user's sessions, one for each session.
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

// application is one as an operator sees it.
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

// clientOf returns the first row of a folder.
func clientOf(t *testing.T, folder string) client {
	t.Helper()
	all := clients()
	i := slices.IndexFunc(all, func(c client) bool { return c.folder == folder })
	if i < 0 {
		t.Fatalf("no row has the folder %s", folder)
	}
	return all[i]
}

// id names the application of a row in the cluster.
func (c client) id() string { return strings.ReplaceAll(path.Join(c.folder, c.variant), "/", "-") }

// startOver runs the application once for each node of a cluster.
func (c client) startOver(t *testing.T, nodes *cluster) *site {
	t.Helper()
	return c.start(t, nodes.add(t, c.id(), c.flags()...))
}

// flags are those that "app add" needs for the application.
func (c client) flags() (flags []string) {
	if c.sessionPattern != "" {
		flags = append(flags, "--session-pattern", c.sessionPattern)
	}
	if c.userField != "" {
		flags = append(flags, "--user-field", c.userField)
	}
	return flags
}

// start runs the application once for each address of its store.
func (c client) start(t *testing.T, addresses []string) *site {
	t.Helper()
	command, err := c.command(t, c.folder)
	testutil.RequireExternal(t, err)
	return startSite(t, command, addresses)
}
