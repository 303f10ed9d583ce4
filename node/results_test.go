package node_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
)

const largeResultBytes = 100_000

// wantLargeResult runs a short write that returns the value of the key "large".
func wantLargeResult(t *testing.T, k contract.Keyspace, name string, args ...string) {
	t.Helper()
	command := contract.Command{Name: name, Args: append([]string{"large"}, args...)}
	result := k.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{command}}})[0]
	if result.Err != nil || len(result.Replies[0].Str) != largeResultBytes {
		t.Fatalf("%s: got %v, want the value", name, result.Err)
	}
}

func setLargeValue(t *testing.T, k contract.Keyspace) {
	t.Helper()
	if err := execCommand(t, k, "set", "large", strings.Repeat("x", largeResultBytes)); err != nil {
		t.Fatal(err)
	}
}

// The follower's own apply ends such a write, so nothing would slow its caller down to the speed of the network.
func TestLargeResults_AreNotSentToFollower(t *testing.T) {
	t.Parallel()
	const writes = 50
	registries := make([]*prometheus.Registry, 3)
	c := startCluster(t, 3, func(i int, config *node.Config) {
		registries[i] = prometheus.NewRegistry()
		config.Registerer = registries[i]
	})
	follower := (c.leader() + 1) % 3
	shop := c.namedApplication(t, "shop")(follower)
	setLargeValue(t, shop)
	received := func() float64 { return series(t, registries[follower], "hydrastore_peer_bytes_total", "in") }
	before := received()
	for range writes {
		wantLargeResult(t, shop, "getex", "EX", "1000")
	}
	if got := received() - before; got > writes*largeResultBytes/10 {
		t.Errorf("the follower received %.0f bytes for %d results of %d", got, writes, largeResultBytes)
	}
}

func TestLargeResults_ReachFollowerThatCannotApply(t *testing.T) {
	t.Parallel()
	var stuck atomic.Int64
	stuck.Store(-1)
	held, release := context.WithCancel(t.Context())
	defer release()
	c := startCluster(t, 3, func(i int, config *node.Config) {
		config.Cluster.Faults.Apply = func() {
			if stuck.Load() == int64(i) {
				<-held.Done()
			}
		}
	})
	follower := (c.leader() + 1) % 3
	shop := c.namedApplication(t, "shop")(follower)
	setLargeValue(t, shop)
	wantLargeResult(t, shop, "get")
	stuck.Store(int64(follower))
	wantLargeResult(t, shop, "getdel")
}
