package cluster_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// startConfigured starts three nodes that configure has changed, and returns them with their leader.
func startConfigured(t *testing.T, configure func(*node)) (nodes []*node, leader *node) {
	t.Helper()
	nodes = threeNodes(t, nil)
	for _, n := range nodes {
		n.kill()
		configure(n)
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	write(t, 1, nodes...)
	return nodes, leaderOf(t, nodes...)
}

// beforeAppend is a disk that runs a function before each append.
type beforeAppend func()

func (f beforeAppend) BeforeWrite(op storage.WriteOp) error {
	if op == storage.OpAppend {
		f()
	}
	return nil
}

func (beforeAppend) AfterWrite(storage.WriteOp) error { return nil }

func TestYield_LeaderIsSlowOrStuck(t *testing.T) {
	t.Parallel()
	slow := func(context.Context) { time.Sleep(300 * time.Millisecond) }
	stuck := func(ctx context.Context) { <-ctx.Done() }
	inApply := func(n *node, fault func()) { n.apply = fault }
	onDisk := func(n *node, fault func()) { n.disk = beforeAppend(fault) }
	for name, c := range map[string]struct {
		inject func(n *node, fault func())
		fault  func(context.Context)
	}{"slow disk": {onDisk, slow}, "slow apply": {inApply, slow}, "stuck apply": {inApply, stuck}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var faulty atomic.Pointer[node]
			nodes, leader := startConfigured(t, func(n *node) {
				c.inject(n, func() {
					if faulty.Load() == n {
						c.fault(t.Context())
					}
				})
			})
			faulty.Store(leader)
			var writing sync.WaitGroup
			t.Cleanup(writing.Wait)
			writing.Go(func() { proposeWhileLeading(t.Context(), leader) })
			write(t, 3, others(nodes, leader)...)
		})
	}
}

// proposeWhileLeading keeps one entry in flight in every term that n leads. Only work shows that a leader is slow, and
// a node that has lost its leadership may win the next election.
func proposeWhileLeading(ctx context.Context, n *node) {
	for ctx.Err() == nil {
		leadership, changed := n.Leadership()
		if leadership.Self {
			changed = n.Propose(number(2)).Done()
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func TestYield_NotWhenAllNodesAreSlow(t *testing.T) {
	t.Parallel()
	var overloaded atomic.Bool
	nodes, _ := startConfigured(t, func(n *node) {
		n.apply = func() {
			if overloaded.Load() {
				time.Sleep(700 * time.Millisecond)
			}
		}
	})
	overloaded.Store(true)
	defer overloaded.Store(false)
	for range 7 { // more than twice the rounds after which a leader yields
		write(t, 2, nodes...)
	}
	for _, n := range nodes {
		if yields := n.Yields(); yields > 0 {
			t.Errorf("%s yielded %d times", n.cfg.Name, yields)
		}
	}
}

func TestYield_LeaderDoesNotProposeQueuedEntries(t *testing.T) {
	t.Parallel()
	var stuck atomic.Pointer[node]
	nodes, leader := startConfigured(t, func(n *node) {
		n.cfg.HasQueuedEntries = func() bool { return stuck.Load() == n }
	})
	stuck.Store(leader)
	write(t, 2, others(nodes, leader)...)
}

// onLogMessage is a log handler that calls a function with each message.
type onLogMessage func(string)

func (onLogMessage) Enabled(context.Context, slog.Level) bool { return true }
func (f onLogMessage) WithAttrs([]slog.Attr) slog.Handler     { return f }
func (f onLogMessage) WithGroup(string) slog.Handler          { return f }

func (f onLogMessage) Handle(_ context.Context, r slog.Record) error {
	f(r.Message)
	return nil
}

// The leader's main loop blocks in its logger, where it reports a follower that is down. Its heartbeats continue.
func TestYield_StuckRaftLoopIsReplacedAndExits(t *testing.T) {
	t.Parallel()
	var faulty, stuck atomic.Pointer[node]
	failed := make(chan error, 3)
	nodes, leader := startConfigured(t, func(n *node) {
		n.cfg.WriteTimeout = 5 * time.Second
		n.cfg.Fatal = func(err error) { failed <- err }
		n.cfg.Logger = slog.New(onLogMessage(func(message string) {
			if faulty.Load() == n && message == "failed to contact" {
				stuck.Store(n)
				<-t.Context().Done()
			}
		}))
	})
	faulty.Store(leader)
	rest := others(nodes, leader)
	rest[0].kill()
	testutil.Eventually(t, "the leader's loop to block", func() bool { return stuck.Load() != nil })
	rest[0].reopen()
	rest[0].start()
	leader.Propose(number(2))
	write(t, 3, rest...)
	testutil.Eventually(t, "the old leader to stop", func() bool { return len(failed) > 0 })
	if err := <-failed; !strings.Contains(err.Error(), "Raft has been stuck") || leader.StalledFor() == 0 {
		t.Errorf("the node stopped with %q after a stall of %v", err, leader.StalledFor())
	}
}

func TestYield_FollowersCannotConnectToLeader(t *testing.T) {
	t.Parallel()
	net := newNetwork()
	nodes := bootstrapped(t, net)
	leader := leaderOf(t, nodes...)
	followers := others(nodes, leader)
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() { proposeWhileLeading(t.Context(), leader) })
	net.oneWay(followers, leader)
	write(t, 1, followers...)
}

// blockedMessages holds back one kind of messages to a node, until the test ends.
type blockedMessages struct {
	ctx  context.Context
	kind transport.MessageKind
	to   atomic.Pointer[node]
}

func (b *blockedMessages) Request(m transport.Message) error {
	if to := b.to.Load(); to != nil && m.Kind == b.kind && string(m.ToID) == to.NodeID() {
		<-b.ctx.Done()
		return b.ctx.Err()
	}
	return nil
}

func (*blockedMessages) Response(transport.Message) error { return nil }

func TestTransferLeadership_SurvivesFrozenTarget(t *testing.T) {
	t.Parallel()
	for _, kind := range []transport.MessageKind{transport.KindTimeoutNow, transport.KindAppendEntries} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			blocked := &blockedMessages{ctx: t.Context(), kind: kind}
			nodes, leader := startConfigured(t, func(n *node) { n.raft = blocked })
			target := others(nodes, leader)[0]
			blocked.to.Store(target)
			write(t, 2, nodes...)
			for range 3 {
				_ = leader.TransferLeadership(t.Context(), target.NodeID()) // fails, unless an election interferes
				write(t, 1, nodes...)
			}
		})
	}
}

func TestRemoveMember_LeaderWithTombstoneStepsDown(t *testing.T) {
	t.Parallel()
	nodes := bootstrapped(t, nil)
	var leader *node
	eventuallySucceeds(t, "the leader's own tombstone", func() error {
		leader = leaderOf(t, nodes...)
		return cluster.BeginRemoval(t.Context(), leader.Cluster, leader.NodeID())
	})
	write(t, 1, others(nodes, leader)...)
}
