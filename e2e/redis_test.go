//go:build integration

package e2e_test

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// startRedis starts a real Redis that syncs every write before it replies, requires TLS and has one user.
func startRedis(t *testing.T) *redistest.Server {
	t.Helper()
	testutil.RequireProgram(t, "redis-server")
	s, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{AppendOnly: true, TLS: true, WithUser: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// withRedis makes every node store its sessions in s.
func withRedis(t *testing.T, s *redistest.Server) func(int, fields) {
	t.Helper()
	host, port, err := net.SplitHostPort(s.Address())
	if err != nil {
		t.Fatal(err)
	}
	secret := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(secret, []byte(redistest.Password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(_ int, settings fields) {
		stateless(settings, fields{
			"type": "redis", "host": host, "port": port, "user": redistest.User, "password_file": secret,
			"options": fields{"ssl": true, "ssl_ca_file": s.CAFile()},
		})
	}
}

// A write on one node is visible on the other. Redis is then killed and restarted under load through HAProxy: requests
// fail only while it is down, no acknowledged write is lost, and none is partially applied.
func TestRedisBackend_TwoNodes(t *testing.T) {
	t.Parallel()
	redis := startRedis(t)
	c := startCluster(t, 2, withRedis(t, redis))
	address := startHAProxy(t, c)
	admin := c.admin()
	service := c.service(admin)
	key := c.must(0, http.StatusCreated, trustedLogin(service, "ada", fields{"attributes": fields{"cart": 1}})).body.Key
	if got := c.must(1, http.StatusOK, check(key)).body; got.User != "ada" || got.Attributes["cart"] != 1.0 {
		t.Errorf("at the other node: got %+v", got)
	}
	second := c.must(1, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key
	c.must(1, http.StatusNoContent, logOut(second))
	c.must(0, http.StatusUnauthorized, check(second))

	down := newOutages(1) // HAProxy is the one target
	l := startLoad(
		t,
		loadOptions{service: service, targets: []string{address}, clients: 8, pause: 10 * time.Millisecond, down: down},
	)
	for range 2 {
		l.await(200)
		down.begin(0)
		redis.Stop()
		awaitUnready(t, c)
		var wg sync.WaitGroup // each waits for the whole request timeout
		for i := range c.nodes {
			for _, r := range []request{check(key), trustedLogin(service, "bob", nil)} {
				wg.Go(func() {
					if a := c.send(i, r); a.status != http.StatusServiceUnavailable || a.header.Get("Retry-After") == "" {
						t.Errorf("%s %s without Redis: status %d, Retry-After %q: %s",
							r.method, r.path, a.status, a.header.Get("Retry-After"), a.text)
					}
				})
			}
		}
		wg.Wait()
		if err := redis.Resume(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.awaitReady()
		testutil.Eventually(t, "HAProxy to see both nodes",
			func() error { return expectOnce(address, http.StatusOK, ready()) })
		down.end(0)
	}
	l.await(200)
	l.report()
	l.verify(c, admin)
	c.must(1, http.StatusOK, check(key))
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM) // the node flushes its log before it exits
		n.awaitExit()
		if strings.Contains(n.log(), redistest.Password) {
			t.Errorf("the log of %s holds Redis's password", n.name)
		}
	}
}

// After FLUSHALL no server serves, not even a restarted one, so the first admin password stays invalid. A repair brings
// back all data.
func TestRedisBackend_RepairAfterFlush(t *testing.T) {
	t.Parallel()
	testutil.RequireProgram(t, "redis-server")
	redis, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(redis.Stop)
	c := startCluster(t, 2, func(_ int, settings fields) {
		stateless(settings, fields{"type": "redis", "host": "127.0.0.1", "port": redis.Port()})
	})
	run := func(line string) outcome {
		return command{args: words(line + " --socket n1/operator.sock"), dir: c.dir, stdin: servicePassword + "\n"}.run(t)
	}
	if out := run("user passwd admin --new-password-file -"); out.code != 0 {
		t.Fatal(out.stderr)
	}
	key := c.must(1, http.StatusCreated, logIn(adminName, servicePassword)).body.Key
	c.must(0, http.StatusOK, check(key))
	if out := run("cluster repair"); out.code == 0 || !strings.Contains(out.stderr, "needs no repair") {
		t.Errorf("repair of an intact log: %+v", out)
	}

	client := goredis.NewClient(&goredis.Options{Addr: redis.Address()})
	defer client.Close()
	if err := client.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	awaitUnready(t, c)
	c.nodes[1].terminate()
	c.nodes[1].start()
	testutil.Eventually(t, "the restarted server to reject the empty store",
		func() bool { return strings.Contains(c.nodes[1].log(), "store.used") })
	if out := run("cluster repair"); out.code != 0 {
		t.Fatal(out.stderr)
	}
	c.awaitReady()
	for i := range c.nodes {
		c.must(i, http.StatusOK, check(key))
		c.must(i, http.StatusUnauthorized, logIn(adminName, adminPassword))
	}
}

// awaitUnready waits until every node reports that it is not ready.
func awaitUnready(t *testing.T, c *cluster) {
	t.Helper()
	for _, s := range c.nodes {
		testutil.Eventually(t, s.name+" to notice",
			func() error { return expectOnce(s.api, http.StatusServiceUnavailable, ready()) })
	}
}

// expectOnce sends one request on a new connection.
func expectOnce(address string, status int, r request) error {
	l := newHTTPConn(address)
	defer l.close()
	_, err := l.expect(status, r)
	return err
}

// send sends one request to node i and accepts any status.
func (c *cluster) send(i int, r request) httpResponse {
	c.t.Helper()
	l := newHTTPConn(c.nodes[i].api)
	defer l.close()
	a, err := l.do(r)
	if err != nil {
		c.t.Errorf("node %d: %v", i, err)
	}
	return a
}

// Nodes find the master through Sentinels, over TLS, and wait for its replica. While the replica is unresponsive, they
// are not ready and acknowledge nothing, not even a repeated logout. After it replaces the killed master, which returns
// as its replica, they serve all acknowledged writes without a restart.
func TestRedisBackend_Sentinel(t *testing.T) {
	t.Parallel()
	testutil.RequireProgram(t, "redis-server")
	g, err := redistest.StartSentinelGroup(t.Context(), filepath.Join(t.TempDir(), "redis"),
		redistest.SentinelOptions{TLS: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Stop)
	secret := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(secret, []byte(redistest.Password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startCluster(t, 2, func(_ int, settings fields) {
		stateless(settings, fields{
			"type": "redis", "user": redistest.User, "password_file": secret, "wait_replicas": 1, "call_timeout": "500ms",
			"sentinel": fields{"master": redistest.MasterName, "addresses": g.Addresses()},
			"options":  fields{"ssl": true, "ssl_ca_file": g.Master.CAFile()},
		})
	})
	service := c.service(c.admin())
	kept := c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key
	ended := c.must(1, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key
	c.must(0, http.StatusOK, check(ended))

	if err := g.Replicas[0].Pause(); err != nil {
		t.Fatal(err)
	}
	awaitUnready(t, c)
	var wg sync.WaitGroup // each waits for the whole request timeout
	for i, requests := range [][]request{
		{logOut(ended), logOut(ended)}, {trustedLogin(service, "bob", nil), check(kept)},
	} {
		if a := c.send(i, ready()); !strings.Contains(string(a.text), "storage.wait_replicas") {
			t.Errorf("node %d is not ready and gives no reason: %s", i, a.text)
		}
		wg.Go(func() {
			for _, r := range requests {
				if a := c.send(i, r); a.status != http.StatusServiceUnavailable && a.status != http.StatusGatewayTimeout {
					t.Errorf("%s %s without the replica: status %d: %s", r.method, r.path, a.status, a.text)
				}
			}
		})
	}
	wg.Wait()
	if err := g.Replicas[0].Continue(); err != nil {
		t.Fatal(err)
	}
	c.awaitReady()
	c.must(1, http.StatusNoContent, logOut(ended))

	g.Master.Stop()
	testutil.Eventually(t, "the replica to be promoted", func() error {
		if master, _ := g.Roles(t.Context()); master != g.Replicas[0] {
			return errors.New("the Sentinels name another one")
		}
		return nil
	})
	if err := g.Master.SetReplicaOf(g.Replicas[0]); err != nil {
		t.Fatal(err)
	}
	if err := g.Master.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.awaitReady()
	for i := range c.nodes {
		c.must(i, http.StatusOK, check(kept))
		c.must(i, http.StatusUnauthorized, check(ended))
	}
}
