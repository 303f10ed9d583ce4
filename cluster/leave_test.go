package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// leavingNodes returns a running cluster of n nodes with Config.LeaveOnShutdown.
func leavingNodes(t *testing.T, n int) []*node {
	t.Helper()
	nodes := newNodes(t, nil, n)
	for _, n := range nodes {
		n.kill()
		n.cfg.LeaveOnShutdown = true
		n.reopen()
		n.start()
	}
	awaitVoters(t, nodes...)
	return nodes
}

// awaitVoters waits until the nodes are confirmed voters, and the only members that they know.
func awaitVoters(t *testing.T, nodes ...*node) {
	t.Helper()
	testutil.Eventually(t, fmt.Sprintf("%d voters", len(nodes)), func() error {
		for _, n := range nodes {
			if s := n.Status(); !n.IsConfirmedVoter() || len(s.Members) != len(nodes) {
				return fmt.Errorf("%s is %s (%s) with %d members", s.Name, s.State, s.Reason, len(s.Members))
			}
		}
		return nil
	})
}

// stopTogether drains the nodes and then shuts them down concurrently, like a signal to all of them.
func stopTogether(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		n.Drain()
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		n.dead = true
		wg.Go(func() {
			if err := n.Shutdown(t.Context()); err != nil {
				t.Errorf("shutdown of %s: %v", n.cfg.Name, err)
			}
		})
	}
	wg.Wait()
}

// Five nodes become three, and five again on their old data. The leader is one of the two that leave.
func TestLeave_ScalesDownAndUp(t *testing.T) {
	t.Parallel()
	nodes := leavingNodes(t, 5)
	write(t, 1, nodes...)
	leader := leaderOf(t, nodes...)
	rest := others(nodes, leader)
	leaving, staying := []*node{leader, rest[0]}, rest[1:]
	ids := []string{leaving[0].NodeID(), leaving[1].NodeID()}
	stopTogether(t, leaving...)
	awaitVoters(t, staying...)

	stopTogether(t, staying[0])
	write(t, 2, staying[1:]...)
	if got := len(leaderOf(t, staying...).Members()); got != 3 {
		t.Errorf("%d members after one of three stopped, want 3", got)
	}

	leaving[1].cfg.SharedSettings = "changed by a rolling restart"
	for _, n := range append(leaving, staying[0]) {
		n.reopen()
		n.start()
	}
	awaitVoters(t, nodes...)
	write(t, 3, nodes...)
	consistent(t, 3, nodes...)
	if got := []string{leaving[0].NodeID(), leaving[1].NodeID()}; !slices.Equal(got, ids) {
		t.Errorf("the nodes returned as %v, want %v", got, ids)
	}
}

// All nodes drain, so the first one to stop could leave while all others still respond.
func TestLeave_NotWhenAllNodesStop(t *testing.T) {
	t.Parallel()
	nodes := leavingNodes(t, 5)
	for _, n := range nodes {
		n.Drain()
	}
	stopTogether(t, others(nodes, leaderOf(t, nodes...))[0])
	if got := len(leaderOf(t, nodes...).Members()); got != 5 {
		t.Errorf("%d members, want all 5", got)
	}
}

// A returning node's own log says that it votes, but the cluster does not promote it.
func TestIsConfirmedVoter_IgnoresOutdatedLog(t *testing.T) {
	t.Parallel()
	nodes := leavingNodes(t, 3)
	cfg := nodes[0].cfg
	cfg.Dir, cfg.PeerListen, cfg.Name = t.TempDir(), testutil.ReserveAddress(t), "n4"
	fourth := open(t, nil, cfg).start()
	awaitVoters(t, append(nodes, fourth)...)
	fourth.kill()
	eventuallySucceeds(t, "the leave", func() error {
		return cluster.Release(t.Context(), nodes[0].Cluster, fourth.NodeID())
	})
	awaitVoters(t, nodes...)
	for _, n := range nodes {
		n.kill()
		n.cfg.PromoteAfter = testTimeout
	}
	fourth.reopen()
	fourth.start()
	if !fourth.Status().Voter || fourth.IsConfirmedVoter() {
		t.Fatalf("voter by its log: %t, confirmed: %t; want true, false", fourth.Status().Voter, fourth.IsConfirmedVoter())
	}
	for _, n := range nodes {
		n.reopen()
		n.start()
	}
	testutil.Eventually(t, "the node to wait for its promotion", func() bool {
		return fourth.Status().Reason == "waiting to become a voter"
	})
	if fourth.IsConfirmedVoter() {
		t.Error("a non-voter is a confirmed voter")
	}
}

// A node replaces a dead voter under another name and address. With four voters, one more stop would lose the quorum.
func TestIsConfirmedVoter_WaitsForRemovalOfDeadVoter(t *testing.T) {
	t.Parallel()
	nodes := bootstrapped(t, nil)
	awaitVoters(t, nodes...)
	dead, rest := nodes[0], nodes[1:]
	dead.kill()
	rest[0].kill()
	rest[0].reopen()
	rest[0].start()
	testutil.Eventually(t, "a restarted member is confirmed despite the dead voter", rest[0].IsConfirmedVoter)

	cfg := dead.cfg
	cfg.Dir, cfg.PeerListen, cfg.Name = t.TempDir(), testutil.ReserveAddress(t), "n4"
	fourth := open(t, nil, cfg).start()
	testutil.Eventually(t, "the status to name the dead voter", func() bool {
		if fourth.IsConfirmedVoter() {
			t.Fatal("the new node is confirmed while a dead voter leaves no failure tolerance")
		}
		return strings.Contains(fourth.Status().Reason, dead.NodeID())
	})
	eventuallySucceeds(t, "remove the dead voter", func() error { return fourth.RemoveMember(t.Context(), dead.NodeID()) })
	awaitVoters(t, append(rest, fourth)...)
}

// The last node of the previous release stops. It must keep holding the format level back.
func TestLeave_NotDuringUpgrade(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, nil, 4)
	for i, n := range nodes {
		n.kill()
		n.cfg.LeaveOnShutdown, n.cfg.FormatLevel = true, uint32(min(i+1, 2))
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	stopTogether(t, nodes[0])
	if got := len(leaderOf(t, nodes...).Members()); got != 4 {
		t.Errorf("%d members, want all 4", got)
	}
}

// A third node is promoted while one of the two voters responds but lacks the promotion, and would deny it its vote.
func TestIsConfirmedVoter_WaitsForLaggingVoter(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, nil, 2)
	var stalled [2]atomic.Bool
	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	for i, n := range nodes {
		n.kill()
		n.apply = func() {
			if stalled[i].Load() {
				<-resumed
			}
		}
		n.reopen()
		n.start()
	}
	awaitVoters(t, nodes...)
	lagging := others(nodes, leaderOf(t, nodes...))[0]
	stalled[slices.Index(nodes, lagging)].Store(true)
	cfg := testConfig(t)
	cfg.Join, cfg.BootstrapExpect = nodes[0].cfg.Join, 0
	third := open(t, nil, cfg).start()
	testutil.Eventually(t, "the status to name the lagging voter", func() bool {
		if third.IsConfirmedVoter() {
			t.Fatal("the new node is confirmed before the other voters have applied its promotion")
		}
		if lagging.Status().State == cluster.StateLeader { // after a chance election; it cannot admit the node
			t.Log("moving leadership:", cluster.ResignLeadership(t.Context(), lagging.Cluster))
		}
		return strings.Contains(third.Status().Reason, lagging.NodeID())
	})
	resume()
	awaitVoters(t, append(nodes, third)...)
}
