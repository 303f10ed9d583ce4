package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// follower watches what the other nodes send to one of them, and can keep the log from it.
type follower struct {
	mu       sync.Mutex
	id       string
	starved  bool
	answered int // heartbeats since the last time it took a part of the log
	most     int // the greatest number of them
}

func (f *follower) Request(m transport.Message) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.starved && string(m.ToID) == f.id && m.Kind == transport.KindAppendEntries {
		return errors.New("kept from it")
	}
	return nil
}

func (f *follower) Response(m transport.Message) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case string(m.ToID) != f.id:
	case m.Kind == transport.KindHeartbeat:
		f.answered++
		f.most = max(f.most, f.answered)
	case m.Kind == transport.KindAppendEntries:
		f.answered = 0
	}
	return nil
}

func (f *follower) starve(is bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.starved = is
}

// mostHeartbeats returns how many heartbeats the follower answered at most between two parts of the log, since the last
// call.
func (f *follower) mostHeartbeats() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	most := f.most
	f.answered, f.most = 0, 0
	return most
}

// watched returns a cluster of three, its leader, and a follower of it.
func watched(t *testing.T, net *network) (nodes []*node, leader, away *node, f *follower) {
	t.Helper()
	f = new(follower)
	nodes = trio(t, net)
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

// TestTheLogComesWithTheFirstHeartbeats: a member is away for long enough that Raft alone would leave it without the
// log for seconds after its return. Raft's pauses double from 10 ms, so the one that begins after 5 s lasts 5 s.
func TestTheLogComesWithTheFirstHeartbeats(t *testing.T) {
	t.Parallel()
	const awayFor = 6 * time.Second
	net := newNetwork()
	nodes, _, away, f := watched(t, net)
	net.isolate(away)
	left := time.Now()
	testutil.Eventually(t, "it was away for long", func() bool {
		write(t, 1, others(nodes, away)...)
		return time.Since(left) > awayFor
	})
	f.mostHeartbeats()
	net.heal(away)
	index := write(t, 2, others(nodes, away)...)
	if err := away.WaitApplied(t.Context(), index); err != nil {
		t.Fatal(err)
	}
	if n := f.mostHeartbeats(); n > 10 {
		t.Errorf("it answered %d heartbeats before the log came", n)
	}
}

// TestAMemberWithoutTheLogIsNotHealthy: it answers, and is a few entries behind for good.
func TestAMemberWithoutTheLogIsNotHealthy(t *testing.T) {
	t.Parallel()
	nodes, _, behind, f := watched(t, nil)
	keepsUp := func() bool { return healthy(leaderOf(t, nodes...), behind) }
	testutil.Eventually(t, "it keeps up", keepsUp)
	f.starve(true)
	write(t, 1, nodes...)
	testutil.Eventually(t, "the leader says that it does not", func() bool { return !keepsUp() })
	f.starve(false)
	testutil.Eventually(t, "it keeps up again", keepsUp)
}

// healthy is what a node says of a member.
func healthy(at, member *node) bool {
	members := at.Members()
	i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == member.NodeID() })
	return members[i].Healthy
}

// TestNobodyHandsOverToAMemberThatIsAway: Raft refuses writes during a transfer, so none begins that cannot end.
func TestNobodyHandsOverToAMemberThatIsAway(t *testing.T) {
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
		return !healthy(leader, away)
	})
	err := leader.TransferLeadership(t.Context(), away.NodeID())
	if !errors.Is(err, cluster.ErrConflict) || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("transfer to a member that is away: %v", err)
	}
	succeeds(t, "the other member that is here takes over", func() error {
		if leaderOf(t, rest...) != leader {
			return nil
		}
		return errors.Join(leader.TransferLeadership(t.Context(), ""), errors.New("not yet"))
	})
	write(t, 1, rest...)
}
