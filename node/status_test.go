package node_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
)

// Every node knows of every member how far it has come, not only the leader.
func TestStatusIsCompleteAtEveryNode(t *testing.T) {
	t.Parallel()
	c := startTrio(t, 3, nil)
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

// Without a majority the page shows who is missing, before gossip has noticed it.
func TestStatusWithoutAMajority(t *testing.T) {
	t.Parallel()
	c := startTrio(t, 4, nil)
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
	testutil.Eventually(t, "node 1 to know no leader, and what node 2 says of itself", func() error {
		s, err := c.nodes[0].ClusterStatus(t.Context(), operator)
		if err != nil || s.LeaderID != "" {
			return fmt.Errorf("leader %q, %v", s.LeaderID, err)
		}
		if s.Healthy || s.Failures != 0 {
			t.Errorf("without a majority: healthy %v, %d may be lost", s.Healthy, s.Failures)
		}
		for _, m := range s.Members {
			here := m.Name == "n1" || m.Name == "n2"
			if m.Healthy || !here && m.Version != "" {
				t.Errorf("member %s, without a leader: healthy %v, version %q", m.Name, m.Healthy, m.Version)
			}
			if here != (m.State == "alive") || here != (m.Version != "") {
				return fmt.Errorf("member %s: %s, version %q", m.Name, m.State, m.Version)
			}
		}
		return nil
	})
}

// watchedTrio is a cluster of three with the metrics of each node.
func watchedTrio(t *testing.T, setup func(int, *node.Config)) (*trio, func(i int) float64) {
	t.Helper()
	var registries [3]*prometheus.Registry
	c := startTrio(t, 3, func(i int, config *node.Config) {
		registries[i] = prometheus.NewRegistry()
		config.Registerer = registries[i]
		if setup != nil {
			setup(i, config)
		}
	})
	return c, func(i int) float64 { return metric(t, registries[i], "hydrastore_members_alive") }
}

// Gossip goes on between a member that is cut off and the others. What counts is whether the leader hears it.
func TestAMemberThatIsCutOffIsNotHealthy(t *testing.T) {
	t.Parallel()
	c, alive := watchedTrio(t, nil)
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
			living, well := 0.0, 0
			for j, m := range s.Members {
				if m.State == "alive" {
					living++
				}
				if m.Healthy {
					well++
				}
				if m.ID == c.nodes[away].NodeID() && m.Healthy {
					return fmt.Errorf("member %d is cut off and healthy", j+1)
				}
			}
			if living != want || well != healthy || alive(i) != want {
				return fmt.Errorf(
					"%v members alive, %d healthy, %v in the metric; want %v, %d, %v",
					living,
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
func TestAMemberAtAnotherAddressNeedsNoGossip(t *testing.T) {
	t.Parallel()
	moved := -1
	c, alive := watchedTrio(t, func(i int, config *node.Config) {
		if i == moved {
			config.Cluster.PeerListen, config.Cluster.GossipListen, config.Cluster.GossipAdvertise = freeAddress(t),
				freeAddress(t),
				freeAddress(
					t,
				)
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

// starving keeps Raft's entries from one member. Its heartbeats, and everything else, reach it.
type starving struct{ id atomic.Pointer[string] }

func (s *starving) Request(m cluster.RaftMessage) error {
	if id := s.id.Load(); id != nil && string(m.ToID) == *id && m.Kind == cluster.RaftAppendEntries {
		return errors.New("kept from it")
	}
	return nil
}

func (*starving) Response(cluster.RaftMessage) error { return nil }

// A member that answers and does not get the log cannot replace another one that is lost. Every node says so.
func TestAMemberWithoutTheLogIsNoReserve(t *testing.T) {
	t.Parallel()
	faults := new(starving)
	c := startTrio(t, 3, func(_ int, config *node.Config) { config.Cluster.Faults.Raft = faults })
	tolerated := func(want int) {
		t.Helper()
		for i, n := range c.nodes {
			testutil.Eventually(t, fmt.Sprintf("node %d to say that %d may be lost", i+1, want), func() error {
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
	c.admin(c.leader()) // writes, where the log is
	tolerated(0)
	faults.id.Store(nil)
	tolerated(1)
}

// metric returns what a node's gauge shows.
func metric(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}
