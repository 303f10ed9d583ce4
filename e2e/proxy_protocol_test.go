//go:build integration

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// balancer is a TCP-mode HAProxy configuration with a source address that the nodes trust.
const balancer = `global
    log stdout format raw local0
defaults
    mode tcp
    timeout connect 1s
    timeout client 30s
    timeout server 30s
listen nodes
    bind %s
    server n1 %s source 127.0.0.2 send-proxy-v2 check check-send-proxy inter 100ms
`

func TestProxyProtocol_PreservesClientAddress(t *testing.T) {
	t.Parallel()
	haproxy := testutil.RequireProgram(t, "haproxy")
	c := startCluster(t, 1, func(_ int, settings fields) {
		api := settings["api"].(fields)
		api["trusted_proxies"], api["proxy_protocol"] = []string{"127.0.0.2"}, true
	})
	address, config := testutil.ReserveAddress(t), filepath.Join(c.dir, "balancer.cfg")
	if err := os.WriteFile(config, []byte(fmt.Sprintf(balancer, address, c.nodes[0].api)), 0o600); err != nil {
		t.Fatal(err)
	}
	startProcess(t, c.dir, "haproxy", environment(), haproxy, "-db", "-f", config)
	var got httpResponse
	testutil.Eventually(t, "a login through the balancer", func() (err error) {
		l := newHTTPConn(address)
		defer l.close()
		got, err = l.expect(http.StatusCreated, logIn(adminName, adminPassword))
		return err
	})
	if got.body.ClientIP != "127.0.0.1" {
		t.Errorf("got the address %q, want the client's 127.0.0.1, not the balancer's", got.body.ClientIP)
	}
}
