package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// followerSpy observes the messages sent to one node and can withhold log entries from it.
type followerSpy struct {
	mu          sync.Mutex
	id          string
	dropAppends bool
	heartbeats  int // since the last append
	maxSeen     int // maximum of heartbeats
}

func (f *followerSpy) Request(m transport.Message) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dropAppends && string(m.ToID) == f.id && m.Kind == transport.KindAppendEntries {
		return errors.New("kept from it")
	}
	return nil
}

func (f *followerSpy) Response(m transport.Message) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case string(m.ToID) != f.id:
	case m.Kind == transport.KindHeartbeat:
		f.heartbeats++
		f.maxSeen = max(f.maxSeen, f.heartbeats)
	case m.Kind == transport.KindAppendEntries:
		f.heartbeats = 0
	}
	return nil
}

func (f *followerSpy) setDropAppends(is bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dropAppends = is
}

// maxHeartbeats returns the most heartbeats that the follower acknowledged between two appends since the last call.
func (f *followerSpy) maxHeartbeats() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	most := f.maxSeen
	f.heartbeats, f.maxSeen = 0, 0
	return most
}

// clusterWithSpy returns a three-node cluster, its leader, and an observed follower.
func clusterWithSpy(t *testing.T, net *network) (nodes []*node, leader, away *node, f *followerSpy) {
	t.Helper()
	f = new(followerSpy)
	nodes = threeNodes(t, net)
	for _, n := range nodes {
		n.kill()
		n.raft = f
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	leader = leaderOf(t, nodes...)
	away = others(nodes, leader)[0]
	f.mu.Lock()
	defer f.mu.Unlock()
	f.id = away.NodeID()
	return nodes, leader, away, f
}

// The member is down so long that Raft alone would not replicate to it for seconds after its return. Raft's backoff
// doubles from 10 ms, so the pause that begins after 5 s lasts 5 s.
func TestReplication_ResumesPromptlyAfterOutage(t *testing.T) {
	t.Parallel()
	const awayFor = 6 * time.Second
	net := newNetwork()
	nodes, _, away, f := clusterWithSpy(t, net)
	net.isolate(away)
	left := time.Now()
	testutil.Eventually(t, "it was away for long", func() bool {
		write(t, 1, others(nodes, away)...)
		return time.Since(left) > awayFor
	})
	f.maxHeartbeats()
	net.heal(away)
	index := write(t, 2, others(nodes, away)...)
	if err := away.WaitApplied(t.Context(), index); err != nil {
		t.Fatal(err)
	}
	if n := f.maxHeartbeats(); n > 10 {
		t.Errorf("it acknowledged %d heartbeats before replication resumed", n)
	}
}

// The follower responds, but stays a few entries behind.
func TestMembers_StalledFollowerIsUnhealthy(t *testing.T) {
	t.Parallel()
	nodes, _, behind, f := clusterWithSpy(t, nil)
	keepsUp := func() bool { return healthy(leaderOf(t, nodes...), behind) }
	testutil.Eventually(t, "it keeps up", keepsUp)
	f.setDropAppends(true)
	write(t, 1, nodes...)
	testutil.Eventually(t, "the leader reports the follower unhealthy", func() bool { return !keepsUp() })
	f.setDropAppends(false)
	testutil.Eventually(t, "it keeps up again", keepsUp)
}

// heldSnapshots counts the snapshots that a leader sends, and delays them until release is closed.
type heldSnapshots struct {
	count   atomic.Int32
	release chan struct{}
}

func (h *heldSnapshots) Request(m transport.Message) error {
	if m.Kind == transport.KindSnapshot {
		h.count.Add(1)
		<-h.release
	}
	return nil
}

func (*heldSnapshots) Response(transport.Message) error { return nil }

// absentFollower is a cluster with a stopped node that needs a snapshot. That snapshot is held until release.
type absentFollower struct {
	away    *node
	rest    []*node
	held    *heldSnapshots
	release func()
}

func threeNodesWithShortLog(t *testing.T, faults transport.FaultInjector) []*node {
	t.Helper()
	nodes := threeNodes(t, nil)
	for _, n := range nodes {
		n.kill()
		n.raft = faults
		n.cfg.TrailingBytes = 256 // the minimum of 64 entries, and some hundreds for a catch-up
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	return nodes
}

func newAbsentFollower(t *testing.T) absentFollower {
	t.Helper()
	held := &heldSnapshots{release: make(chan struct{})}
	nodes := threeNodesWithShortLog(t, held)
	away := others(nodes, leaderOf(t, nodes...))[0]
	c := absentFollower{away, others(nodes, away), held, sync.OnceFunc(func() { close(held.release) })}
	away.kill()
	writeAndCompact(t, c.rest)
	return c
}

func writeAndCompact(t *testing.T, nodes []*node) (index uint64) {
	t.Helper()
	for v := range uint64(100) {
		index = write(t, v, nodes...)
	}
	for _, n := range nodes {
		if err := errors.Join(n.WaitApplied(t.Context(), index), n.Snapshot(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	return index
}

func TestSnapshot_KeepsLogForFollowerThatReturnsMeanwhile(t *testing.T) {
	t.Parallel()
	c := newAbsentFollower(t)
	defer c.release()
	var snapshots sync.WaitGroup
	defer snapshots.Wait()
	finish := make(chan struct{})
	defer close(finish)
	var writing atomic.Int64
	hold := func() {
		writing.Add(1)
		<-finish
	}
	for _, n := range c.rest { // either may lead by then
		n.sm.beforeWrite.Store(&hold)
		snapshots.Go(func() { _ = n.Snapshot(t.Context()) })
	}
	testutil.Eventually(t, "both snapshots to begin", func() bool { return writing.Load() == 2 })
	c.away.reopen()
	c.away.start()
	testutil.Eventually(t, "a longer trailing log", func() bool {
		return slices.ContainsFunc(c.rest, func(n *node) bool { return cluster.KeepsLogForCatchUp(n.Cluster) })
	})
}

func TestSnapshot_KeepsLogForFollowerThatInstallsOne(t *testing.T) {
	t.Parallel()
	c := newAbsentFollower(t)
	defer c.release()
	away, held := c.away, c.held
	term := leaderOf(t, c.rest...).Term()
	away.reopen()
	away.start()
	testutil.Eventually(t, "the leader sends a snapshot", func() bool { return held.count.Load() > 0 })
	index := writeAndCompact(t, c.rest)
	sent := held.count.Load()
	c.release()
	if err := away.WaitApplied(t.Context(), index); err != nil {
		t.Fatal(err)
	}
	if away.Term() != term {
		t.Skip("an election interrupted the catch-up, and a new leader sends its own snapshot")
	}
	if got := held.count.Load(); got != sent {
		t.Errorf("the follower needed %d more snapshots", got-sent)
	}
}

// heldAppends counts the snapshots that a leader sends. Once follower is set, it delays the entries for that node until
// release is closed.
type heldAppends struct {
	follower  atomic.Pointer[string]
	release   chan struct{}
	snapshots atomic.Int32
}

func (h *heldAppends) Request(m transport.Message) error {
	if m.Kind == transport.KindSnapshot {
		h.snapshots.Add(1)
	}
	if id := h.follower.Load(); id != nil && string(m.ToID) == *id && m.Kind == transport.KindAppendEntries {
		<-h.release
	}
	return nil
}

func (*heldAppends) Response(transport.Message) error { return nil }

// The follower has all entries of the previous snapshot, like one that has just installed it.
func TestSnapshot_KeepsLogForFollowerThatLags(t *testing.T) {
	t.Parallel()
	held := &heldAppends{release: make(chan struct{})}
	release := sync.OnceFunc(func() { close(held.release) })
	defer release()
	nodes := threeNodesWithShortLog(t, held)
	leader := leaderOf(t, nodes...)
	behind, term := others(nodes, leader)[0], leader.Term()
	held.follower.Store(new(behind.NodeID()))
	index := writeAndCompact(t, others(nodes, behind))
	release()
	if err := behind.WaitApplied(t.Context(), index); err != nil {
		t.Fatal(err)
	}
	if behind.Term() != term {
		t.Skip("an election interrupted the catch-up, and the new leader had compacted its log as a follower")
	}
	if got := held.snapshots.Load(); got != 0 {
		t.Errorf("the follower needed %d snapshots, want 0", got)
	}
}

// healthy reports whether at considers member healthy.
func healthy(at, member *node) bool {
	members := at.Members()
	i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == member.NodeID() })
	return members[i].Healthy
}

// Raft rejects writes during a transfer, so a transfer must not start unless it can finish.
func TestTransferLeadership_SkipsUnreachableMember(t *testing.T) {
	t.Parallel()
	net := newNetwork()
	nodes := bootstrapped(t, net)
	leader := leaderOf(t, nodes...)
	away := others(nodes, leader)[0]
	rest := others(nodes, away)
	testutil.Eventually(t, "it keeps up", func() bool { return healthy(leaderOf(t, nodes...), away) })
	net.isolate(away)
	testutil.Eventually(t, "the leader misses it", func() bool {
		leader = leaderOf(t, rest...)
		return !healthy(leader, away) && cluster.IsUnreachable(leader.Cluster, away.NodeID())
	})
	err := leader.TransferLeadership(t.Context(), away.NodeID())
	if !errors.Is(err, cluster.ErrConflict) || !strings.Contains(err.Error(), "unreachable") {
		t.Errorf("transfer to a member that is away: %v", err)
	}
	eventuallySucceeds(t, "the other member that is here takes over", func() error {
		if leaderOf(t, rest...) != leader {
			return nil
		}
		return errors.Join(leader.TransferLeadership(t.Context(), ""), errors.New("not yet"))
	})
	write(t, 1, rest...)
}
