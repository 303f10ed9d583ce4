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
	badPackets    = 2_000 // to one port
	crowdCallers  = 32    // that connect at the same time
	readableLines = 100   // that a node may write about all of it
)

// crowdConnections come from one network to one port. Even the smaller number is more than a node lets a network have.
func crowdConnections() int { return testutil.Count(6_000, 16_000) }

// TestCrowdsOfStrangers: one network opens thousands of connections to each port of a node and leaves them idle, and
// sends 2,000 packets that mean nothing. Others are served meanwhile, the node needs no more than 768 MiB, and its log
// stays readable.
func TestCrowdsOfStrangers(t *testing.T) {
	t.Parallel()
	if testutil.RaceBinary() {
		t.Skip("the race detector takes several times the memory that is judged here")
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
	streamOfGossip := "\xf4\x04name\x0a" // a label, and that something encrypted follows
	for _, crowd := range []struct {
		what, address, sends string
		answered             bool
	}{
		{"connections to the API that send nothing", node.api, "", false},
		{"unfinished headers", node.api, get + "X-Long: " + strings.Repeat("x", 16_000), false},
		{"connections to the API that are kept after a request", node.api, get + "\r\n", true},
		{"connections to the peers' port", node.peer, "", false},
		{"streams to the gossip port", node.gossip, streamOfGossip, false},
	} {
		leave := gather(t, crowd.address, crowd.sends, crowd.answered)
		c.serveBeside()
		peak := peakMemory(t, node.cmd.Process.Pid)
		t.Logf("%d %s: the node has had at most %d MiB", crowdConnections(), crowd.what, peak>>20)
		if peak > memoryLimit {
			t.Errorf("%s: the node has had %d MiB of memory, more than %d", crowd.what, peak>>20, memoryLimit>>20)
		}
		leave()
	}
	for _, port := range []struct{ network, address string }{
		{"tcp", node.api}, {"tcp", node.peer}, {"tcp", node.gossip}, {"udp", node.gossip},
	} {
		sendNonsense(t, port.network, port.address)
		c.serveBeside()
	}
	if lines := strings.Count(node.log(), "\n"); lines > readableLines {
		t.Errorf("the node has written %d lines, want at most %d", lines, readableLines)
	}
}

// stranger is one of the addresses of the network that all strangers come from.
func stranger(i int) net.IP { return net.IPv4(127, 5, 0, byte(1+i%200)) }

// gather opens connections, all from one network. They stay open until leave, as far as the node lets them.
func gather(t *testing.T, address, sends string, answered bool) (leave func()) {
	t.Helper()
	conns := make([]net.Conn, crowdConnections())
	var callers sync.WaitGroup
	for caller := range crowdCallers {
		callers.Go(func() {
			for i := caller; i < len(conns); i += crowdCallers {
				conn, err := connectFrom("tcp", address, stranger(i))
				if err != nil {
					t.Errorf("connection %d: %v", i, err)
					return
				}
				conns[i] = conn
				_, _ = io.WriteString(conn, sends) // the node may have closed it
				if answered {
					_ = conn.SetReadDeadline(time.Now().Add(answerTimeout))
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

// sendNonsense sends packets that no protocol knows, each on a connection of its own.
func sendNonsense(t *testing.T, network, address string) {
	t.Helper()
	for i := range badPackets {
		conn, err := connectFrom(network, address, stranger(i))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(conn, "%d strangers say \x00\xff nothing\r\n\r\n", i)
		if network == "tcp" {
			_ = conn.SetReadDeadline(time.Now().Add(answerTimeout))
			_, _ = io.Copy(io.Discard, conn) // until the node has judged it
		}
		conn.Close()
	}
}

// serveBeside logs in, checks and logs out from another network, asks from the strangers' own, and over the operator's
// socket.
func (c *cluster) serveBeside() {
	c.t.Helper()
	for range 5 {
		key := c.must(0, http.StatusCreated, logIn(adminName, adminPassword)).body.Key
		c.must(0, http.StatusOK, check(key))
		c.must(0, http.StatusNoContent, logOut(key))
	}
	neighbour := newLine(c.nodes[0].api)
	defer neighbour.close()
	var err error
	if neighbour.conn, err = connectFrom("tcp", neighbour.address, stranger(0)); err != nil {
		c.t.Fatal(err)
	}
	neighbour.reader = bufio.NewReader(neighbour.conn)
	if _, err := neighbour.expect(http.StatusOK, ready()); err != nil {
		c.t.Errorf("from the strangers' own network: %v", err)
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
