//go:build integration

package e2e_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	badPackets   = 2_000 // per port
	crowdCallers = 32    // concurrent connectors
	maxLogLines  = 100   // that a node may log about the flood
)

// crowdConnections is the number of connections from one network to one port. It exceeds the
// per-network limit.
const crowdConnections = 16_000

// One network opens thousands of idle connections to each port of a node and sends 2,000 garbage packets. Other clients
// are still served, the node stays within 768 MiB, and its log stays short.
func TestConnectionFlood(t *testing.T) {
	testutil.RequireIntegration(t)
	t.Parallel()
	if testutil.RaceBinary() {
		t.Skip("the race detector multiplies the memory use that this test checks")
	}
	if !inOwnNetwork(t) {
		return
	}
	c := startCluster(t, 1, func(_ int, settings fields) {
		defaultHashing(settings)
		delete(settings["api"].(fields), "trusted_proxies")
	})
	node := c.nodes[0]
	const get = "GET /livez HTTP/1.1\r\nHost: x\r\n"
	streamOfGossip := "\xf4\x04name\x0a" // a label, then the marker for encrypted data
	for _, crowd := range []struct {
		what, address, sends string
		responded            bool
	}{
		{"connections to the API that send nothing", node.api, "", false},
		{"unfinished headers", node.api, get + "X-Long: " + strings.Repeat("x", 16_000), false},
		{"connections to the API that are kept after a request", node.api, get + "\r\n", true},
		{"connections to the peers' port", node.peer, "", false},
		{"streams to the gossip port", node.gossip, streamOfGossip, false},
	} {
		leave := openIdleConns(t, crowd.address, crowd.sends, crowd.responded)
		c.wantServedDuringFlood()
		peak := peakMemory(t, node.cmd.Process.Pid)
		t.Logf("%d %s: the node has had at most %d MiB", crowdConnections, crowd.what, peak>>20)
		if peak > memoryLimit {
			t.Errorf("%s: the node has had %d MiB of memory, more than %d", crowd.what, peak>>20, memoryLimit>>20)
		}
		leave()
	}
	for _, port := range []struct{ network, address string }{
		{"tcp", node.api}, {"tcp", node.peer}, {"tcp", node.gossip}, {"udp", node.gossip},
	} {
		sendGarbage(t, port.network, port.address)
		c.wantServedDuringFlood()
	}
	if lines := strings.Count(node.log(), "\n"); lines > maxLogLines {
		t.Errorf("the node has written %d lines, want at most %d", lines, maxLogLines)
	}
}

// attackerIP returns an address in the attacking network.
func attackerIP(i int) net.IP { return net.IPv4(127, 5, 0, byte(1+i%200)) }

// openIdleConns opens connections from one network. They stay open until leave is called or the node closes them.
func openIdleConns(t *testing.T, address, sends string, responded bool) (leave func()) {
	t.Helper()
	conns := make([]net.Conn, crowdConnections)
	var callers sync.WaitGroup
	for caller := range crowdCallers {
		callers.Go(func() {
			for i := caller; i < len(conns); i += crowdCallers {
				conn, err := connectFrom("tcp", address, attackerIP(i))
				if err != nil {
					t.Errorf("connection %d: %v", i, err)
					return
				}
				conns[i] = conn
				_, _ = io.WriteString(conn, sends) // the node may have closed it
				if responded {
					_ = conn.SetReadDeadline(time.Now().Add(responseTimeout))
					_, _ = conn.Read(make([]byte, 1))
				}
			}
		})
	}
	callers.Wait()
	return func() {
		for _, conn := range conns {
			if conn != nil {
				conn.Close()
			}
		}
	}
}

// sendGarbage sends packets that are invalid in every protocol, each on a new connection.
func sendGarbage(t *testing.T, network, address string) {
	t.Helper()
	for i := range badPackets {
		conn, err := connectFrom(network, address, attackerIP(i))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(conn, "%d attackers send \x00\xff nothing\r\n\r\n", i)
		if network == "tcp" {
			_ = conn.SetReadDeadline(time.Now().Add(responseTimeout))
			_, _ = io.Copy(io.Discard, conn) // until the node closes it
		}
		conn.Close()
	}
}

// wantServedDuringFlood logs in, checks and logs out from another network, and sends requests from the attacking
// network and over the operator socket.
func (c *cluster) wantServedDuringFlood() {
	c.t.Helper()
	for range 5 {
		key := c.must(0, http.StatusCreated, logIn(adminName, adminPassword)).body.Key
		c.must(0, http.StatusOK, check(key))
		c.must(0, http.StatusNoContent, logOut(key))
	}
	neighbour := newHTTPConn(c.nodes[0].api)
	defer neighbour.close()
	var err error
	if neighbour.conn, err = connectFrom("tcp", neighbour.address, attackerIP(0)); err != nil {
		c.t.Fatal(err)
	}
	neighbour.reader = bufio.NewReader(neighbour.conn)
	if _, err := neighbour.expect(http.StatusOK, ready()); err != nil {
		c.t.Errorf("from the attacking network: %v", err)
	}
	out := command{
		args: []string{"cluster", "members", "--socket", filepath.Join(c.nodes[0].dir, "operator.sock")},
	}.run(
		c.t,
	)
	if out.code != 0 {
		c.t.Errorf("over the operator's socket: exit code %d: %s", out.code, out.stderr)
	}
}
