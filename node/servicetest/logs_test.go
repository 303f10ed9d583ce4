package servicetest_test

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

const (
	waitTimeout  = time.Minute // generous, for a busy machine
	pollInterval = 5 * time.Millisecond
)

func TestMain(m *testing.M) {
	testutil.PreferMemoryTempDir()
	// they wait for the disk most of the time, but not under CI's race detector
	testutil.SetParallel(testutil.Count(16, 8))
	os.Exit(m.Run())
}

// starter starts servers that share an empty log.
type starter func(t *testing.T, changes ...func(*node.Config)) servers

// runAll runs all cases, each over its own log.
func runAll(t *testing.T, start starter) { runCases(t, cases(), start) }

// sampleInterval is the distance between the cases of a sample.
const sampleInterval = 8

// runSample is runAll in an integration run. Otherwise it runs the cases at offset, offset + sampleInterval and so on,
// because each starts nodes and waits for an election. TestMemory always runs all cases.
func runSample(t *testing.T, offset int, start starter) {
	all := cases()
	var sample []testCase
	for i, c := range all {
		if testutil.Integration || i%sampleInterval == offset {
			sample = append(sample, c)
		}
	}
	t.Logf("running %d of %d cases; -tags integration runs all", len(sample), len(all))
	runCases(t, sample, start)
}

func runCases(t *testing.T, cases []testCase, start starter) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(newEnv(t, start(t)))
		})
	}
}

func TestRaft(t *testing.T) {
	t.Parallel()
	runSample(t, 1, raft(1))
}

// TestLocal runs the suite on a single node that opens no port: storage.type local.
func TestLocal(t *testing.T) {
	t.Parallel()
	runSample(t, 2, func(t *testing.T, changes ...func(*node.Config)) servers {
		alone := func(c *node.Config) { c.Cluster.Standalone, c.Cluster.Join = true, nil }
		return raft(1)(t, append(changes, alone)...)
	})
}

func TestRaft_ThreeNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("starts clusters of three nodes: run it without -short")
	}
	t.Parallel()
	runSample(t, 0, raft(3))
}

func TestMemory(t *testing.T) {
	t.Parallel()
	runAll(t, inMemory)
}

func inMemory(t *testing.T, changes ...func(*node.Config)) servers {
	t.Helper()
	clock := newClock()
	return overMemory(t, clock, memory.New(clock.Wall), changes...)
}

// Lost store responses are invisible to callers.
func TestMemory_LostResponses(t *testing.T) {
	t.Parallel()
	runAll(t, func(t *testing.T, changes ...func(*node.Config)) servers {
		clock := newClock()
		store := &lossyStore{Store: memory.New(clock.Wall)}
		return startOver(t, clock, func() storelog.Store { return store }, changes...)
	})
}

func overMemory(t *testing.T, clock *clock, store *memory.Store, changes ...func(*node.Config)) servers {
	t.Helper()
	return startOver(t, clock, func() storelog.Store { return store }, changes...)
}

// startOver starts two servers over one store.
func startOver(t *testing.T, clock *clock, open func() storelog.Store, changes ...func(*node.Config)) servers {
	t.Helper()
	over := func(c *node.Config) { c.Store = open() }
	return ready(t, clock, startNode(t, clock, append(changes, over)...), startNode(t, clock, append(changes, over)...))
}

// raft starts a cluster of n nodes.
func raft(n int) starter {
	return func(t *testing.T, changes ...func(*node.Config)) servers {
		t.Helper()
		var addresses []string
		for range n {
			addresses = append(addresses, testutil.ReserveAddress(t))
		}
		clock := newClock()
		var nodes []*node.Node
		for _, address := range addresses {
			nodes = append(nodes, startNode(t, clock, append([]func(*node.Config){func(c *node.Config) {
				c.Cluster.PeerListen, c.Cluster.GossipListen = address, "127.0.0.1:0"
				c.Cluster.Join, c.Cluster.BootstrapExpect = addresses, n
				c.Cluster.GossipKeys = [][]byte{[]byte("the key of tests")}
				if n > 1 {
					c.Cluster.ElectionTimeout = 2 * time.Second
				}
			}}, changes...)...))
		}
		return ready(t, clock, nodes...)
	}
}

func cheap() auth.Argon2Params {
	return auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}
}

// startNode starts a node with cheap password hashing.
func startNode(t testing.TB, clock node.Clock, changes ...func(*node.Config)) *node.Node {
	t.Helper()
	c := node.DefaultConfig()
	c.Cluster.Dir = t.TempDir()
	c.AdminPassword, c.Hashing.Params = adminPassword, cheap()
	c.Sealing = auth.SealingConfig{Password: passphrase, Params: cheap()}
	c.Clock = clock
	c.RequestTimeout = waitTimeout            // an extra election on a busy machine must not fail requests
	c.Cluster.WriteTimeout = 10 * waitTimeout // nor must a slow disk
	c.Logger = slog.New(slog.DiscardHandler)
	c.Fatal = func(err error) { t.Errorf("the node cannot go on: %v", err) }
	for _, change := range changes {
		change(&c)
	}
	n, err := node.New(c)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// ready waits until all nodes serve. At the end of the test it stops them in parallel and without a grace period,
// because the last ones could neither transfer leadership nor finish their writes.
func ready(t testing.TB, clock *clock, nodes ...*node.Node) servers {
	t.Helper()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		var work sync.WaitGroup
		for _, n := range nodes {
			work.Go(func() {
				if err := n.Shutdown(ctx); err != nil {
					t.Logf("stop: %v", err)
				}
			})
		}
		work.Wait()
	})
	on := servers{clock: clock}
	for _, n := range nodes {
		testutil.Eventually(t, "ready", func() bool { return n.Ready(false) == nil })
		on.services = append(on.services, n)
	}
	return on
}

func pause(d time.Duration) { <-time.After(d) }
