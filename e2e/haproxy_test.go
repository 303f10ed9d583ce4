//go:build integration

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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
	api, redis, p := launchBalancer(t, c, mustReadText(t, "../deploy/haproxy.cfg"))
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

// launchBalancer starts HAProxy with the text of deploy/haproxy.cfg, and does not wait.
func launchBalancer(t *testing.T, c *cluster, text string) (api, redis string, p *process) {
	t.Helper()
	path, dir := testutil.RequireProgram(t, "haproxy"), t.TempDir()
	testutil.WriteFile(t, []byte(text), dir, "haproxy.cfg")
	api, redis = testutil.ReserveAddress(t), testutil.ReserveAddress(t)
	nodes := c.nodes
	if len(nodes) == 2 {
		absent := &server{api: testutil.ReserveAddress(t), redis: testutil.ReserveAddress(t)} // nothing listens there
		nodes = append(slices.Clone(nodes), absent)
	}
	environ := environment("LB_LISTEN="+api, "REDIS_LISTEN="+redis)
	for i, s := range nodes[:3] {
		environ = append(environ, fmt.Sprintf("NODE%d=%s", i+1, s.api), fmt.Sprintf("REDIS%d=%s", i+1, s.redis))
	}
	return api, redis, startProcess(t, dir, "haproxy", environ, path, "-db", "-f", "haproxy.cfg")
}

// healthChecks are common forms of HAProxy's HTTP check: without a path, with one, and with another method.
func healthChecks() []string {
	return []string{"option httpchk", "option httpchk OPTIONS *", "option httpchk /readyz",
		"option httpchk HEAD /readyz", "option httpchk GET /readyz?from=haproxy"}
}

// With every form of check, HAProxy uses a ready node and stops using it once it is partitioned from the others.
func TestHAProxy_HealthChecks(t *testing.T) {
	t.Parallel()
	haproxy := testutil.RequireProgram(t, "haproxy")
	c := startCluster(t, 3, nil)
	var config strings.Builder
	config.WriteString("global\n    log stdout format raw local0\ndefaults\n    mode http\n" +
		"    timeout connect 1s\n    timeout client 30s\n    timeout server 30s\n")
	stats := testutil.ReserveAddress(t)
	fmt.Fprintf(&config, "listen stats\n    bind %s\n    stats enable\n    stats uri /\n", stats)
	for i, check := range healthChecks() {
		fmt.Fprintf(&config, "backend check%d\n    %s\n    server n1 %s check inter 100ms fall 2 rise 1\n",
			i, check, c.nodes[0].api)
	}
	file := filepath.Join(c.dir, "checks.cfg")
	if err := os.WriteFile(file, []byte(config.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	startProcess(t, c.dir, "haproxy", environment(), haproxy, "-db", "-f", file)

	l := newHTTPConn(stats)
	defer l.close()
	await := func(result string) {
		t.Helper()
		testutil.Eventually(t, "all checks to end with "+result, func() error {
			a, err := l.expect(http.StatusOK, request{method: http.MethodGet, path: "/;csv"})
			if err == nil && strings.Count(string(a.text), ","+result+",") != len(healthChecks()) {
				err = fmt.Errorf("HAProxy reports:\n%s", a.text)
			}
			return err
		})
	}
	await("L7OK,200")
	c.nodes[1].kill()
	c.nodes[2].kill()
	await("L7STS,503")
}

// Each node restarts in turn, as in an upgrade, with all traffic through HAProxy. No request fails, although neither
// clients nor the proxy retry one that has reached a node.
func TestRestart_Rolling(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	address := startHAProxy(t, c)
	admin := c.admin()
	l := startLoad(
		t,
		loadOptions{service: c.service(admin), targets: []string{address}, clients: 32, pause: 20 * time.Millisecond},
	)
	l.await(500)
	for _, s := range c.nodes {
		s.terminate()
		s.start()
		s.awaitReady()
		l.await(300)
	}
	l.report()
	l.verify(c, admin)
}
