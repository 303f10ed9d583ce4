package e2e_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// startHAProxy starts HAProxy with the shipped configuration in front of the first two or three nodes, waits until it
// responds, and returns its address.
func startHAProxy(t *testing.T, c *cluster) string {
	t.Helper()
	api, _ := startBalancer(t, c)
	return api
}

// startBalancer also returns the address for the Redis protocol.
func startBalancer(t *testing.T, c *cluster) (api, redis string) {
	t.Helper()
	path := testutil.RequireProgram(t, "haproxy")
	config, err := filepath.Abs("../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	api, redis = freeAddress(t), freeAddress(t)
	nodes := c.nodes
	if len(nodes) == 2 {
		nodes = append(slices.Clone(nodes), &server{api: freeAddress(t), redis: freeAddress(t)}) // nothing listens there
	}
	environ := environment("LB_LISTEN="+api, "REDIS_LISTEN="+redis)
	for i, s := range nodes[:3] {
		environ = append(environ, fmt.Sprintf("NODE%d=%s", i+1, s.api), fmt.Sprintf("REDIS%d=%s", i+1, s.redis))
	}
	p := startProcess(t, c.dir, "haproxy", environ, path, "-db", "-f", config)
	testutil.Eventually(t, "HAProxy to respond", func() error {
		if p.hasExited() {
			t.Fatalf("haproxy ended: %v", p.cmd.ProcessState)
		}
		l := newHTTPConn(api)
		defer l.close()
		_, err := l.expect(http.StatusOK, ready())
		return err
	})
	return api, redis
}
