package node_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
)

// Every node, not only the leader, reports each member's progress.
func TestStatus_CompleteOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.admin(0)
	for i, n := range c.nodes {
		testutil.Eventually(t, fmt.Sprintf("node %d to know all", i+1), func() error {
			s, err := n.ClusterStatus(t.Context(), operator)
			if err != nil {
				return err
			}
			if len(s.Members) != 3 || !s.Healthy || s.Failures != 1 {
				return fmt.Errorf("%d members, healthy %v, %d may be lost", len(s.Members), s.Healthy, s.Failures)
			}
			for _, m := range s.Members {
				if m.Applied == 0 || m.Version == "" {
					return fmt.Errorf("member %s: applied %d, version %q", m.Name, m.Applied, m.Version)
				}
			}
			return nil
		})
	}
	for i := range c.nodes {
		c.isolate(i)
	}
	if _, err := c.nodes[0].ClusterStatus(t.Context(), operator); err != nil {
		t.Errorf("without a majority: %v", err)
	}
}

// Without a quorum the status shows the missing members before gossip notices them.
func TestStatus_WithoutQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 4, nil)
	c.admin(0)
	for i := range c.nodes {
		testutil.Eventually(t, fmt.Sprintf("node %d to know all", i+1), func() error {
			if s, err := c.nodes[i].ClusterStatus(t.Context(), operator); err != nil || !s.Healthy || s.Failures != 1 {
				return fmt.Errorf("healthy %v, %d may be lost, %v", s.Healthy, s.Failures, err)
			}
			return nil
		})
	}
	c.isolate(2)
	c.isolate(3)
	testutil.Eventually(t, "node 1 to know no leader, and node 2's own status", func() error {
		s, err := c.nodes[0].ClusterStatus(t.Context(), operator)
		if err != nil || s.LeaderID != "" {
			return fmt.Errorf("leader %q, %v", s.LeaderID, err)
		}
		if s.Healthy || s.Failures != 0 {
			t.Errorf("without a majority: healthy %v, %d may be lost", s.Healthy, s.Failures)
		}
		for _, m := range s.Members {
			here := m.Name == "n1" || m.Name == "n2"
			if m.Healthy || (!here && m.Version != "") {
				t.Errorf("member %s, without a leader: healthy %v, version %q", m.Name, m.Healthy, m.Version)
			}
			if here != (m.State == "alive") || here != (m.Version != "") {
				return fmt.Errorf("member %s: %s, version %q", m.Name, m.State, m.Version)
			}
		}
		return nil
	})
}

// startClusterWithMetrics starts three nodes and returns access to their metrics.
func startClusterWithMetrics(t *testing.T, setup func(int, *node.Config)) (*testCluster, func(i int) float64) {
	t.Helper()
	var registries [3]*prometheus.Registry
	c := startCluster(t, 3, func(i int, config *node.Config) {
		registries[i] = prometheus.NewRegistry()
		config.Registerer = registries[i]
		if setup != nil {
			setup(i, config)
		}
	})
	return c, func(i int) float64 { return metric(t, registries[i], "hydrastore_members_alive") }
}

// Gossip still reaches a partitioned member. Its health depends on contact with the leader.
func TestStatus_PartitionedMemberIsUnhealthy(t *testing.T) {
	t.Parallel()
	c, alive := startClusterWithMetrics(t, nil)
	away := (c.leader() + 1) % 3
	c.isolate(away)
	for i, n := range c.nodes {
		want, healthy := 2.0, 2
		if i == away {
			want, healthy = 1, 0
		}
		testutil.Eventually(t, fmt.Sprintf("node %d to know who is cut off", i+1), func() error {
			s, err := n.ClusterStatus(t.Context(), operator)
			if err != nil {
				return err
			}
			active, well := 0.0, 0
			for j, m := range s.Members {
				if m.State == "alive" {
					active++
				}
				if m.Healthy {
					well++
				}
				if m.ID == c.nodes[away].NodeID() && m.Healthy {
					return fmt.Errorf("member %d is cut off and healthy", j+1)
				}
			}
			if active != want || well != healthy || alive(i) != want {
				return fmt.Errorf(
					"%v members alive, %d healthy, %v in the metric; want %v, %d, %v",
					active,
					well,
					alive(i),
					want,
					healthy,
					want,
				)
			}
			return nil
		})
	}
}

// A node that was killed returns under its name at another address, as a container does. Gossip does not find it there
// for up to a minute, and here never.
func TestStatus_MovedMemberNeedsNoGossip(t *testing.T) {
	t.Parallel()
	moved := -1
	c, alive := startClusterWithMetrics(t, func(i int, config *node.Config) {
		if i == moved {
			config.Cluster.PeerListen = testutil.ReserveAddress(t)
			config.Cluster.GossipListen = testutil.ReserveAddress(t)
			config.Cluster.GossipAdvertise = testutil.ReserveAddress(t)
		}
	})
	moved = (c.leader() + 1) % 3
	killed, kill := context.WithCancel(t.Context())
	kill()
	if err := c.nodes[moved].Shutdown(killed); err != nil {
		t.Fatal(err)
	}
	c.start(moved)
	c.awaitReady(moved)
	c.admin(moved)
	allWell := func(i int) error {
		s, err := c.nodes[i].ClusterStatus(t.Context(), operator)
		if err != nil || !s.Healthy || s.Failures != 1 || alive(i) != 3 {
			return fmt.Errorf("healthy %v, %d may be lost, %v alive, %v", s.Healthy, s.Failures, alive(i), err)
		}
		for _, m := range s.Members {
			if m.State != "alive" {
				return fmt.Errorf("member %s: %s", m.Name, m.State)
			}
		}
		return nil
	}
	for i := range c.nodes {
		testutil.Eventually(t, fmt.Sprintf("node %d to know that all is well", i+1), func() error { return allWell(i) })
	}
}

// entryBlocker blocks Raft entries to one member. Heartbeats and all other messages still reach it.
type entryBlocker struct{ id atomic.Pointer[string] }

func (s *entryBlocker) Request(m cluster.RaftMessage) error {
	if id := s.id.Load(); id != nil && string(m.ToID) == *id && m.Kind == cluster.RaftAppendEntries {
		return errors.New("kept from it")
	}
	return nil
}

func (*entryBlocker) Response(cluster.RaftMessage) error { return nil }

// A member that responds but does not receive the log adds no failure tolerance. Every node reports that.
func TestStatus_LaggingMemberAddsNoTolerance(t *testing.T) {
	t.Parallel()
	faults := new(entryBlocker)
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.Cluster.Faults.Raft = faults })
	tolerated := func(want int) {
		t.Helper()
		for i, n := range c.nodes {
			testutil.Eventually(t, fmt.Sprintf("node %d to report %d tolerated failures", i+1, want), func() error {
				s, err := n.ClusterStatus(t.Context(), operator)
				if err != nil || s.Failures != want || s.Healthy != (want == 1) {
					return fmt.Errorf("%d may be lost, healthy %v, %v", s.Failures, s.Healthy, err)
				}
				return nil
			})
		}
	}
	tolerated(1)
	s, err := c.nodes[0].ClusterStatus(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range s.Members {
		if m.ID != s.LeaderID {
			faults.id.Store(&m.ID)
		}
	}
	c.admin(c.leader()) // a write that the blocked member misses
	tolerated(0)
	faults.id.Store(nil)
	tolerated(1)
}

// metric returns the value of a node's gauge or counter.
func metric(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			first := f.GetMetric()[0]
			return cmp.Or(first.GetGauge().GetValue(), first.GetCounter().GetValue())
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// Sentinel discovery uses CheckServing, and must not close the connections of a node that only waits for its vote.
func TestCheckServing_DoesNotWaitForVote(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(i int, config *node.Config) {
		config.Cluster.PromoteAfter, config.Cluster.BootstrapExpect, config.Cluster.Faults = time.Hour, 1-i, nil
	})
	c.addrs, c.dirs = append(c.addrs, testutil.ReserveAddress(t)), append(c.dirs, t.TempDir())
	c.clocks, c.nodes = append(c.clocks, newFakeClock()), append(c.nodes, nil)
	c.start(1)
	defer c.stop(1)
	testutil.Eventually(t, "the non-voter serves", c.nodes[1].CheckServing)
	if c.nodes[1].Ready(false) == nil {
		t.Error("a non-voter is ready")
	}
}
