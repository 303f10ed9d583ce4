//go:build integration

package applications_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// framework is an application that keeps everything at one Redis URL: sessions, cache, rate limits, locks and queues.
type framework struct {
	client
	processes int
	env       []string
	scenario  func(t *testing.T, s *site)
	// sessions are the users of all sessions that the scenario leaves, sorted; "" is an anonymous session. Laravel and
	// Rails store one at the logout, and one for the request with the old cookie.
	sessions []string
}

func frameworks() []framework {
	return []framework{
		{
			// Spring keeps a session for five minutes after its logout (anonymous) and after its timeout (bob).
			client:    client{dir: "java/spring-indexed", command: java},
			processes: 2, scenario: springScenario, sessions: []string{"", "ann", "ann", "bob"},
		},
		{
			client:    client{dir: "gitea", command: gitea, userField: "uname", sessionPattern: "{id:16}"},
			processes: 1, scenario: giteaScenario, sessions: []string{"ann"},
		},
		{
			client:    client{dir: "php/laravel", command: laravel},
			processes: 2, scenario: laravelScenario, sessions: []string{"", "", "ann"},
		},
		{
			client:    client{dir: "python/allauth", command: python},
			processes: 2, scenario: allauthScenario, sessions: []string{"1"},
		},
		{
			client:    client{dir: "ruby/rails", command: rails},
			env:       []string{fmt.Sprint("WINDOW_END=", time.Now().Add(time.Hour).Unix())},
			processes: 2, scenario: railsScenario, sessions: []string{"", "", "ann"},
		},
		{
			client:    client{dir: "python/flask-limiter", command: python},
			processes: 2, scenario: flaskLimiterScenario, sessions: []string{"ann"},
		},
		{
			client: client{dir: "node/better-auth", command: node}, env: []string{"NODE_ENV=production"},
			processes: 2, scenario: betterAuthScenario, sessions: []string{"ann"},
		},
		{
			client:    client{dir: "node/express-realtime", command: node},
			processes: 2, scenario: expressScenario, sessions: []string{"ann", "bob"},
		},
	}
}

// TestFrameworks_OverRedis is the control: the scenarios expect what the frameworks do over a real Redis.
func TestFrameworks_OverRedis(t *testing.T) {
	t.Parallel()
	for _, f := range frameworks() {
		t.Run(f.id(), func(t *testing.T) {
			t.Parallel()
			f.run(t, plainRedis(t))
		})
	}
}

// TestFrameworks_OverHydrastore runs the same scenarios with each process at a different node.
func TestFrameworks_OverHydrastore(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	for i, f := range frameworks() {
		t.Run(f.id(), func(t *testing.T) {
			t.Parallel()
			urls := nodes.add(t, f.id(), f.flags()...)
			f.run(t, slices.Repeat(urls, 2)[i%len(urls):])
			a := application{nodes, f.id()}
			if got := a.sessionUsers(t); !slices.Equal(got, f.sessions) {
				t.Errorf("users of the listed sessions: got %q, want %q", got, f.sessions)
			}
			if got := a.incidents(t, urls); len(got) > 0 {
				t.Errorf("incidents: got %+v, want none", got)
			}
		})
	}
}

func (f framework) run(t *testing.T, urls []string) {
	t.Helper()
	command, err := f.command(t, f.dir)
	testutil.RequireExternal(t, err)
	command.Env = slices.Concat(command.Environ(), f.env, []string{"TMPDIR=" + t.TempDir()})
	f.scenario(t, startSite(t, command, urls[:f.processes]))
}

func laravel(_ *testing.T, appDir string) (*exec.Cmd, error) {
	return fromDebian(appDir, []string{"php", "../serve.php", "shop.php"},
		"php", "-r", "new Redis; require 'Illuminate/autoload.php';")
}

func rails(_ *testing.T, appDir string) (*exec.Cmd, error) {
	return fromDebian(appDir, []string{"ruby", "shop.rb"},
		"ruby", "-e", "%w[railties puma rack-attack redis-actionpack warden].each { gem _1 }")
}

// sessionUsers returns the user of each session of the application, sorted.
func (a *application) sessionUsers(t *testing.T) (users []string) {
	t.Helper()
	var list struct {
		Items []struct{ User, Application string }
	}
	text := a.nodes.operate(t, "session", "list", "-o", "json")
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, s := range list.Items {
		if s.Application == a.name {
			users = append(users, strings.TrimPrefix(strings.TrimPrefix(s.User, a.name), "/"))
		}
	}
	slices.Sort(users)
	return users
}

type incident struct {
	Kind, Detail string
	Count        int
}

// incidents returns the application's incidents so far. Nodes replicate them in the background, so it causes one more
// at each node and waits for those.
func (a *application) incidents(t *testing.T, urls []string) (others []incident) {
	t.Helper()
	marker := incident{Kind: "unsupported_command", Detail: "LOLWUT", Count: len(urls)}
	for _, url := range urls {
		if connectRedis(t, url).Do(t.Context(), "lolwut").Err() == nil {
			t.Fatal("LOLWUT is supported: choose another marker")
		}
	}
	testutil.Eventually(t, "the expected state", func() error {
		var shown struct {
			Usage struct{ Incidents []incident }
		}
		text := a.nodes.operate(t, "app", "show", a.name, "-o", "json")
		if err := json.Unmarshal([]byte(text), &shown); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		i := slices.Index(shown.Usage.Incidents, marker)
		if i < 0 {
			return fmt.Errorf("no incident %+v in %s", marker, text)
		}
		others = slices.Delete(shown.Usage.Incidents, i, i+1)
		return nil
	})
	return others
}
