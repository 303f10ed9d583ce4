package sentinel_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestMain(m *testing.M) {
	testutil.SetParallel(8)
	os.Exit(testutil.VerifyNoLeaks(m))
}

// node is a Sentinel over the real service, with a cluster state that the test sets.
type node struct {
	*nodetest.Server
	t        *testing.T
	sentinel *sentinel.Server
	address  string
	tls      *tls.Config // for clients; nil = plaintext
	registry *prometheus.Registry

	redisClosed    atomic.Int64 // calls of CloseRedisConnections
	stalenessReads atomic.Int64
	stalledLogins  atomic.Int64 // see OpenKeyspace

	mu       sync.Mutex
	notReady error
	age      time.Duration
	peers    []string
}

// startNode starts a Sentinel whose Redis port is redisHost:6379.
func startNode(t *testing.T, redisHost string, change func(*sentinel.Config)) *node {
	t.Helper()
	n := &node{Server: nodetest.New(t, nodetest.Options{}), t: t, registry: prometheus.NewRegistry()}
	c := sentinel.DefaultConfig()
	c.MasterName, c.RedisAddress, c.MaxStaleness = "sessions", redisHost+":6379", time.Hour
	c.Logger, c.Registerer = slog.New(slog.DiscardHandler), n.registry
	c.CloseRedisConnections = func() { n.redisClosed.Add(1) }
	if change != nil {
		change(&c)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if n.sentinel, err = sentinel.New(c, n); err != nil {
		t.Fatal(err)
	}
	n.address = l.Addr().String()
	served := make(chan error)
	go func() { served <- n.sentinel.Serve(l) }()
	t.Cleanup(func() {
		n.sentinel.Close()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return n
}

func (n *node) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *node) CheckServing() (err error) {
	n.set(func() { err = n.notReady })
	return err
}

func (n *node) Staleness() (age time.Duration, known bool) {
	n.stalenessReads.Add(1)
	n.set(func() { age = n.age })
	return age, true
}

func (n *node) PeerSentinelAddresses() (peers []string) {
	n.set(func() { peers = n.peers })
	return peers
}

// OpenKeyspace makes the user "stalled" wait, as without a quorum.
func (n *node) OpenKeyspace(ctx context.Context, c contract.Call, name string) (contract.Keyspace, error) {
	if name != "stalled" {
		return n.Server.OpenKeyspace(ctx, c, name)
	}
	n.stalledLogins.Add(1)
	defer n.stalledLogins.Add(-1)
	<-ctx.Done()
	return nil, contract.ErrNoQuorum()
}

func (n *node) applicationKey() string {
	n.t.Helper()
	created, err := n.CreateApplication(n.t.Context(), contract.Call{Operator: true}, session.Application{Name: "shop"})
	if err != nil {
		n.t.Fatal(err)
	}
	return created.Key.Reveal()
}

// metric returns the value of hydrastore_sentinel_NAME.
func (n *node) metric(name string) float64 {
	n.t.Helper()
	families, err := n.registry.Gather()
	for _, f := range families {
		m := f.GetMetric()[0]
		if f.GetName() == "hydrastore_sentinel_"+name {
			return m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	n.t.Fatalf("no metric %s: %v", name, err)
	return 0
}

// monitor makes address the node's only peer, and waits until the node has reached it.
func (n *node) monitor(address string) {
	n.t.Helper()
	n.set(func() { n.peers = []string{address} })
	testutil.Eventually(n.t, "a probe", func() bool { return n.metric("reachable_peers") == 1 })
}

// closed is what client.read returns at the end of a connection.
const closed = "(closed)"

type client struct {
	t *testing.T
	net.Conn
	in *bufio.Reader
}

func (n *node) dial() *client {
	n.t.Helper()
	conn, err := net.Dial("tcp", n.address)
	if err != nil {
		n.t.Fatal(err)
	}
	if n.tls != nil {
		conn = tls.Client(conn, n.tls)
	}
	n.t.Cleanup(func() { conn.Close() })
	return &client{n.t, conn, bufio.NewReader(conn)}
}

// read returns the next reply on one line. An aggregate is its RESP type and its elements, as in *[a :1].
func (c *client) read() string {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(testutil.Timeout))
	line, err := c.in.ReadString('\n')
	if os.IsTimeout(err) {
		c.t.Fatal(err)
	} else if err != nil {
		return closed
	}
	line = strings.TrimSpace(line)
	n, _ := strconv.Atoi(line[1:])
	switch {
	case line[0] == '$' && n >= 0:
		text := make([]byte, n+2)
		io.ReadFull(c.in, text)
		return string(text[:n])
	case line[0] == '%':
		n *= 2
	case n < 0 || (line[0] != '*' && line[0] != '>'):
		return line
	}
	elems := make([]string, n)
	for i := range elems {
		elems[i] = c.read()
	}
	return fmt.Sprintf("%c%v", line[0], elems)
}

// want sends an inline command unless it is "", and compares the beginnings of the next replies.
func (c *client) want(command string, replies ...string) {
	c.t.Helper()
	if command != "" {
		io.WriteString(c, command+"\r\n")
	}
	for _, want := range replies {
		if got := c.read(); !strings.HasPrefix(got, want) {
			c.t.Errorf("%.60q: got %s, want %s", command, got, want)
		}
	}
}
