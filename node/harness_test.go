package node_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

const (
	adminPassword = "correct-horse-battery"
	waitTimeout   = time.Minute // bounds every wait; a passing test needs far less
)

// cheapHashing keeps password checks fast.
var cheapHashing = auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}}

// testCluster is a cluster of nodes in one process, on real sockets and real disks.
type testCluster struct {
	t      *testing.T
	nodes  []*node.Node
	clocks []*fakeClock
	nets   *testNetwork
	setup  func(i int, c *node.Config)
	dirs   []string
	addrs  []string
}

// startCluster starts a cluster of n nodes. setup may change each node's configuration. With -short it starts a single
// node: session rules are also tested in fsm and service, and consensus in cluster.
func startCluster(t *testing.T, n int, setup func(i int, c *node.Config)) *testCluster {
	t.Helper()
	if testing.Short() && n > 1 {
		t.Skipf("this test starts %d nodes: go test without -short runs it", n)
	}
	c := &testCluster{t: t, nets: newTestNetwork(), setup: setup}
	for range n {
		c.addrs = append(c.addrs, testutil.ReserveAddress(t))
		c.dirs = append(c.dirs, t.TempDir())
		c.clocks = append(c.clocks, newFakeClock())
		c.nodes = append(c.nodes, nil)
	}
	for i := range n {
		c.start(i)
	}
	t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background()) // the last nodes have no peer to transfer leadership to
		cancel()
		for i := range c.nodes {
			c.stopWithin(ended, i)
		}
	})
	for i := range n {
		c.awaitReady(i)
	}
	return c
}

// gossipKeys returns the keys that all test nodes share.
func gossipKeys() [][]byte { return [][]byte{[]byte("the key of tests")} }

func (c *testCluster) start(i int) {
	c.t.Helper()
	config := node.DefaultConfig()
	config.Cluster.Dir = c.dirs[i]
	config.Cluster.Name = "n" + strconv.Itoa(i+1)
	config.Cluster.PeerListen = c.addrs[i]
	config.Cluster.GossipListen = "127.0.0.1:0"
	config.Cluster.GossipKeys = gossipKeys()
	config.Cluster.Join = c.addrs
	config.Cluster.BootstrapExpect = len(c.addrs)
	config.Cluster.ElectionTimeout = electionTimeout
	config.Cluster.PromoteAfter = time.Second
	config.Cluster.WriteTimeout = 10 * waitTimeout // a slow disk fails no test
	config.Cluster.Faults = &cluster.FaultInjectionHooks{Dial: c.nets.dialer(i, c.addrs)}
	config.AdminPassword = adminPassword
	config.Hashing = cheapHashing
	config.Clock = c.clocks[i]
	config.Logger = testLogger(c.t, config.Cluster.Name)
	// An extra election on a busy machine must not fail requests. Timeout tests set their own value.
	config.RequestTimeout = waitTimeout
	config.Fatal = func(err error) { c.t.Errorf("node %d failed: %v", i+1, err) }
	if c.setup != nil {
		c.setup(i, &config)
	}
	n, err := node.New(config)
	if err != nil {
		c.t.Fatalf("node %d: %v", i+1, err)
	}
	if err := n.Start(c.t.Context()); err != nil {
		c.t.Fatalf("start node %d: %v", i+1, err)
	}
	c.nodes[i] = n
}

// stop stops node i gracefully, if it is running.
func (c *testCluster) stop(i int) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c.stopWithin(ctx, i)
}

// stopWithin stops node i; ctx bounds the graceful part.
func (c *testCluster) stopWithin(ctx context.Context, i int) {
	if c.nodes[i] == nil {
		return
	}
	if err := c.nodes[i].Shutdown(ctx); err != nil {
		c.t.Logf("stop node %d: %v", i+1, err)
	}
	c.nodes[i] = nil
}

func (c *testCluster) awaitReady(i int) {
	c.t.Helper()
	testutil.Eventually(c.t, "node "+strconv.Itoa(i+1)+" is ready", func() error { return c.nodes[i].Ready(false) })
}

// leader waits until a running node leads and returns its index.
func (c *testCluster) leader() int {
	c.t.Helper()
	found := -1
	testutil.Eventually(c.t, "a leader", func() error {
		for i, n := range c.nodes {
			if n == nil {
				continue
			}
			s, err := n.ClusterStatus(c.t.Context(), contract.Call{Operator: true})
			if err == nil && s.LeaderID == s.NodeID {
				found = i
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return found
}

// isolate partitions node i from all others until heal.
func (c *testCluster) isolate(i int) {
	for j := range c.nodes {
		if j != i {
			c.nets.cut(i, j)
		}
	}
}

func (c *testCluster) heal() { c.nets.heal() }

// admin logs the admin in at node i.
func (c *testCluster) admin(i int) contract.Call {
	c.t.Helper()
	return c.login(i, "admin", adminPassword)
}

// login returns a call with the key of a new session.
func (c *testCluster) login(i int, user, password string) contract.Call {
	c.t.Helper()
	var issued session.IssuedSession
	testutil.Eventually(c.t, "login of "+user, func() (err error) {
		issued, err = c.nodes[i].Login(c.t.Context(), from("192.0.2.1"), session.Login{User: user, Password: password})
		return err
	})
	return contract.Call{Key: issued.Key, Address: netip.MustParseAddr("192.0.2.1")}
}

// service creates a user with role service and logs it in at node i.
func (c *testCluster) service(i int) contract.Call {
	c.t.Helper()
	_, err := c.nodes[i].CreateUser(c.t.Context(), c.admin(i), session.NewUser{
		Name: "app", Password: "service-password", Roles: []session.Role{session.RoleService},
	})
	if err != nil && session.CodeOf(err) != session.CodeExists {
		c.t.Fatalf("create service user: %v", err)
	}
	c.grantPolicies(i)
	return c.login(i, "app", "service-password")
}

// grantPolicies lets the service, if it exists, act under all current policies. Its own sessions stay under "default".
func (c *testCluster) grantPolicies(i int) {
	c.t.Helper()
	all, err := c.nodes[i].ListPolicies(c.t.Context(), operator)
	if err != nil {
		c.t.Fatalf("list policies: %v", err)
	}
	if len(all.Items) == 1 {
		return
	}
	names := []string{session.DefaultPolicyName}
	for _, p := range all.Items {
		if p.Name != session.DefaultPolicyName {
			names = append(names, p.Name)
		}
	}
	_, err = c.nodes[i].UpdateUser(c.t.Context(), operator, "app", session.UserChange{Policies: &names})
	if err != nil && session.CodeOf(err) != session.CodeNotFound {
		c.t.Fatalf("grant policies to the service: %v", err)
	}
}

func from(address string) contract.Call {
	return contract.Call{Address: netip.MustParseAddr(address)}
}

func with(k session.Key) contract.Call {
	return contract.Call{Key: k, Address: netip.MustParseAddr("192.0.2.1")}
}

// testLogger writes a node's log into a file that is printed when the test fails.
func testLogger(t *testing.T, name string) *slog.Logger {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(t.TempDir(), name+".log"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer file.Close()
		if t.Failed() && testing.Verbose() {
			text, _ := os.ReadFile(file.Name())
			t.Logf("log of %s:\n%s", name, text[max(0, len(text)-20_000):])
		}
	})
	return slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// testNetwork connects the nodes of a test and can partition them.
type testNetwork struct {
	mu    sync.Mutex
	cuts  map[[2]int]bool // by source and destination
	conns map[[2]int]map[net.Conn]struct{}
}

func newTestNetwork() *testNetwork {
	return &testNetwork{cuts: map[[2]int]bool{}, conns: map[[2]int]map[net.Conn]struct{}{}}
}

// dialer opens the connections of node src.
func (w *testNetwork) dialer(src int, addrs []string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		dst := -1
		for i, a := range addrs {
			if a == addr {
				dst = i
			}
		}
		p := [2]int{src, dst}
		w.mu.Lock()
		cut := w.cuts[p]
		w.mu.Unlock()
		if cut {
			return nil, errors.New("the test has cut this connection")
		}
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.cuts[p] {
			conn.Close()
			return nil, errors.New("the test has cut this connection")
		}
		if w.conns[p] == nil {
			w.conns[p] = map[net.Conn]struct{}{}
		}
		w.conns[p][conn] = struct{}{}
		return conn, nil
	}
}

func (w *testNetwork) cut(a, b int) {
	w.cutDials(a, b)
	w.cutDials(b, a)
}

// cutDials cuts only the connections that src opens to dst.
func (w *testNetwork) cutDials(src, dst int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := [2]int{src, dst}
	w.cuts[p] = true
	for conn := range w.conns[p] {
		conn.Close()
	}
	delete(w.conns, p)
}

func (w *testNetwork) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
}
