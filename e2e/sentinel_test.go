package e2e_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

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
