package e2e_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// localSession is the acknowledged state of a session on a server with local storage.
type localSession struct {
	key     string
	patches int  // acknowledged: the attribute n has at least this value
	ended   bool // a logout was acknowledged
	unsure  bool // a logout was sent but got no response
}

// localClient creates, updates and logs out sessions, one request at a time, and records what was acknowledged.
type localClient struct {
	user     string
	sessions []*localSession
	random   *rand.Rand
}

// run works until the server is gone.
func (c *localClient) run(ctx context.Context, address, service string) error {
	l := newHTTPConn(address)
	defer l.close()
	for ctx.Err() == nil {
		alive := c.sessions
		if len(alive) < 3 || c.random.IntN(3) == 0 {
			a, err := l.do(trustedLogin(service, c.user, nil))
			if err != nil {
				return nil
			}
			if a.status != http.StatusCreated {
				return fmt.Errorf("log in: %d %s", a.status, a.text)
			}
			c.sessions = append(c.sessions, &localSession{key: a.body.Key})
			continue
		}
		s := alive[c.random.IntN(len(alive))]
		if s.ended || s.unsure {
			continue
		}
		if err := c.change(l, service, s); err != nil {
			return err
		}
	}
	return nil
}

// change patches or logs out a session.
func (c *localClient) change(l *httpConn, service string, s *localSession) error {
	if c.random.IntN(8) == 0 {
		s.unsure = true
		a, err := l.do(logOut(s.key))
		if err == nil && a.status != http.StatusNoContent {
			return fmt.Errorf("log out: %d %s", a.status, a.text)
		}
		s.ended = err == nil
		return nil
	}
	a, err := l.do(patch(service, s.key, "", fields{"n": s.patches + 1}))
	if err == nil && a.status != http.StatusOK {
		return fmt.Errorf("patch: %d %s", a.status, a.text)
	}
	if err == nil {
		s.patches++
	}
	return nil
}

// verify compares the server's state with what it acknowledged earlier.
func (c *localClient) verify(t *testing.T, l *httpConn, s *localSession) {
	t.Helper()
	a, err := l.do(peek(s.key))
	switch {
	case err != nil:
		t.Error(err)
	case s.ended && a.status != http.StatusUnauthorized:
		t.Errorf("a session of %s whose logout was acknowledged: %d %s", c.user, a.status, a.text)
	case s.ended || (s.unsure && a.status == http.StatusUnauthorized):
	case a.status != http.StatusOK:
		t.Errorf("an acknowledged session of %s is lost: %d %s", c.user, a.status, a.text)
	default:
		if n, _ := a.body.Attributes["n"].(float64); int(n) != s.patches && int(n) != s.patches+1 {
			t.Errorf("after %d acknowledged patches of a session of %s its attribute is %v", s.patches, c.user, n)
		}
		n, _ := a.body.Attributes["n"].(float64)
		s.patches = int(n) // a patch whose response was lost may have been applied
	}
}

// A server with local storage is killed at random times during writes. No acknowledged write is lost, and no logged-out
// session returns. HYDRASTORE_E2E_KILLS sets the number of kills.
func TestLocalStorage_SurvivesKills(t *testing.T) {
	t.Parallel()
	kills := testutil.CountFromEnv(t, "HYDRASTORE_E2E_KILLS", 3, 40)
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	s := newLocalServer(t)
	var clients []*localClient
	for i := range 8 {
		clients = append(
			clients,
			&localClient{user: fmt.Sprint("user-", i), random: rand.New(rand.NewPCG(seed, uint64(i)+2))},
		)
	}
	s.start()
	s.awaitReady()
	service := localServiceKey(t, s)
	for range kills {
		workUntilKilled(t, s, clients, service, time.Duration(1+random.IntN(120))*time.Millisecond)
		s.start()
		s.awaitReady()
		l := newHTTPConn(s.api)
		for _, c := range clients {
			for _, one := range c.sessions[max(0, len(c.sessions)-10):] {
				c.verify(t, l, one)
			}
		}
		l.close()
		if t.Failed() {
			return
		}
	}
	l, total := newHTTPConn(s.api), 0
	defer l.close()
	for _, c := range clients {
		for _, one := range c.sessions {
			c.verify(t, l, one)
			total++
		}
	}
	t.Logf("%d kills, %d sessions", kills, total)
	s.terminate()
}

// Cluster commands work on a server with local storage. A cluster node can reuse its data directory, and vice versa.
func TestLocalStorage_IsSingleNodeCluster(t *testing.T) {
	t.Parallel()
	s := newLocalServer(t)
	s.start()
	s.awaitReady()
	service := localServiceKey(t, s)
	socket, dataDir := filepath.Join(s.dir, "operator.sock"), filepath.Join(s.dir, "tokens")
	run := func(want int, text string, args ...string) {
		t.Helper()
		out := command{args: args, environ: []string{"HYDRASTORE_ENCRYPTION_KEYS=" + encryptionKey}}.run(t)
		if out.code != want || !strings.Contains(out.stdout+out.stderr, text) {
			t.Errorf("%v: got %d, want %d with %q\n%s%s", args, out.code, want, text, out.stdout, out.stderr)
		}
	}
	saved, left := filepath.Join(t.TempDir(), "saved"), filepath.Join(t.TempDir(), "left")
	run(0, "leader", "cluster", "members", "--socket", socket)
	run(0, "", "backup", saved, "--socket", socket)
	run(1, "another process uses this data directory", "recover", "--yes", "--data-dir", dataDir, left)
	s.kill()
	run(0, " written. Start a new cluster", "recover", "--yes", "--data-dir", dataDir, left)

	sealing := func(_ int, settings fields) { settings["encryption"].(fields)["passphrase"] = "abc123456abcdef" }
	for _, file := range []string{saved, left} {
		other := startCluster(t, 1, sealing)
		run(0, "", "restore", file, "--sessions", "keep", "--socket", filepath.Join(other.nodes[0].dir, "operator.sock"))
		other.must(0, http.StatusOK, check(service))
	}
	inCluster := startCluster(t, 1, func(i int, settings fields) {
		settings["node"].(fields)["data_dir"] = dataDir
		sealing(i, settings)
	})
	inCluster.must(0, http.StatusOK, check(service))
	inCluster.nodes[0].kill()
	s.start()
	s.awaitReady()
	run(0, "", "restore", saved, "--sessions", "keep", "--socket", socket)
	l := newHTTPConn(s.api)
	defer l.close()
	if _, err := l.expect(http.StatusOK, check(service)); err != nil {
		t.Error(err)
	}
	s.terminate()
}

// newLocalServer configures a server with local storage.
func newLocalServer(t *testing.T) *server {
	t.Helper()
	c := &cluster{t: t, dir: shortDir(t), changes: func(_ int, settings fields) {
		for _, name := range []string{"peer", "gossip", "cluster"} {
			delete(settings, name)
		}
	}}
	s := c.allocateNode()
	changes := c.changes
	c.changes = func(i int, settings fields) {
		changes(i, settings)
		settings["storage"] = fields{"type": "local", "path": filepath.Join(s.dir, "tokens")}
		settings["encryption"].(fields)["passphrase"] = "abc123456abcdef"
		settings["policies"] = fields{"default": fields{"touch_window_s": 0}}
	}
	c.configure(0, nil, 1)
	return s
}

// localServiceKey creates a service and logs it in.
func localServiceKey(t *testing.T, s *server) string {
	t.Helper()
	l := newHTTPConn(s.api)
	defer l.close()
	must := func(want int, r request) httpResponse {
		t.Helper()
		a, err := l.expect(want, r)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	admin := must(http.StatusCreated, logIn(adminName, adminPassword)).body.Key
	must(http.StatusCreated, newUser(admin, "app", servicePassword, "service"))
	return must(http.StatusCreated, logIn("app", servicePassword)).body.Key
}

// workUntilKilled runs the clients and kills the server while they work.
func workUntilKilled(t *testing.T, s *server, clients []*localClient, service string, after time.Duration) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
	defer stop()
	var work sync.WaitGroup
	for _, c := range clients {
		work.Go(func() {
			for ctx.Err() == nil {
				if err := c.run(ctx, s.api, service); err != nil {
					t.Error(err)
				}
				if s.hasExited() {
					return
				}
			}
		})
	}
	<-time.After(after)
	s.kill()
	stop()
	work.Wait()
}
