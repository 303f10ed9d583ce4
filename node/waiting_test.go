package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// A node with a different gossip key never joins. Every response gives the reason, including that of "hydrastore
// cluster members".
func TestJoin_ReportsGossipKeyMismatch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	config := node.DefaultConfig()
	config.Cluster.Dir = t.TempDir()
	config.Cluster.PeerListen, config.Cluster.GossipListen = "127.0.0.1:0", "127.0.0.1:0"
	config.Cluster.GossipKeys = [][]byte{[]byte("a different key!")}
	config.Cluster.Join, config.Cluster.BootstrapExpect = c.addrs, 0
	config.Hashing, config.Logger = cheapHashing, testLogger(t, "outsider")
	config.Fatal = func(err error) { t.Errorf("the node failed: %v", err) }
	n, err := node.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown(t.Context()) })
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the status to name the key", func() error {
		_, err := n.ClusterStatus(t.Context(), operator)
		for _, err := range []error{err, n.Ready(false)} {
			if err == nil || !strings.Contains(err.Error(), "gossip keys") {
				return fmt.Errorf("got: %w", err)
			}
		}
		return nil
	})
}

func TestRestart_ReadinessReportsProgress(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	const entries = 150 // Raft applies at most 64 at once
	for range entries {
		if _, err := c.nodes[0].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true}); err != nil {
			t.Fatal(err)
		}
	}
	c.stop(0)
	paused, resume := context.WithCancel(t.Context())
	defer resume()
	var batches atomic.Int32
	c.setup = func(_ int, config *node.Config) {
		config.Cluster.Faults.Apply = func() {
			if batches.Add(1) == 2 {
				<-paused.Done()
			}
		}
	}
	c.start(0)
	testutil.Eventually(t, "readiness to report the replay", func() error {
		if err := c.nodes[0].Ready(false); err == nil || !strings.Contains(err.Error(), "it is replaying the log (") {
			return fmt.Errorf("got: %w", err)
		}
		return nil
	})
	resume()
	c.awaitReady(0)
}
