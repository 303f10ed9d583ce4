package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/time/rate"
)

// Raft sends heartbeats from their own goroutines, so it never replaces a leader that is stuck or slow. Such a leader
// yields: it sends TimeoutNow to another voter, which involves neither its main loop nor its disk.

const (
	// minProgressRound is the shortest interval between two comparisons of the leader with the other voters.
	minProgressRound = 500 * time.Millisecond
	// yieldCooldown is how long a node that has yielded for lack of progress is no successor of a slow leader.
	yieldCooldown = 10 * time.Minute
	// A leader that lacks connections yields at a limited rate. Its followers may be at fault, and unable to take over.
	unreachableYieldBurst    = 3
	unreachableYieldInterval = time.Minute
)

func newUnreachableYieldLimit() *rate.Limiter {
	return rate.NewLimiter(rate.Every(unreachableYieldInterval), unreachableYieldBurst)
}

// StalledFor returns for how long this node has been the leader with entries waiting and none applied. It never blocks.
func (c *Cluster) StalledFor() time.Duration { return time.Duration(c.stalledFor.Load()) }

// Yields returns how often this node has asked another one to take over, because it was stuck, slow or unreachable.
func (c *Cluster) Yields() uint64 { return c.yields.Load() }

// hasYieldedRecently reports whether this node has yielded for lack of progress within yieldCooldown.
func (c *Cluster) hasYieldedRecently() bool {
	at := c.yieldedAt.Load()
	return at != nil && time.Since(*at) < yieldCooldown
}

func (c *Cluster) progressRound() time.Duration { return max(minProgressRound, c.cfg.ElectionTimeout) }

// watchProgress makes this node yield if, as the leader, it is stalled, much slower than the other voters, or
// unreachable for them. It polls Raft's state, because the notifications of leadership changes come from the loop that
// may be stuck.
func (c *Cluster) watchProgress(ctx context.Context) {
	round := c.progressRound()
	var tracker progressTracker
	handovers := newUnreachableYieldLimit()
	for {
		select {
		case <-time.After(round):
		case <-ctx.Done():
			return
		}
		if c.raft.Load().State() != raft.Leader {
			tracker = progressTracker{}
			c.stalledFor.Store(0)
			continue
		}
		sample := c.sampleProgress(ctx, round/2)
		successor := tracker.observe(sample)
		disconnected := sample.successorOfUnreachableLeader()
		c.stalledFor.Store(int64(tracker.stalledFor))
		stuck := time.Duration(tracker.stalledRounds)*round >= c.cfg.WriteTimeout // a paused process misses its rounds
		switch {
		case c.CheckHungDisk() != nil: // watchHungDisk and the write timeout handle it
		case tracker.isDeposed() && stuck:
			c.failFatally(newError(CodeClosed, "Raft has been stuck for %v and has missed an election; restart this node",
				tracker.stalledFor.Round(time.Second)))
			return
		case successor != "" && !tracker.isDeposed():
			c.yieldedAt.Store(new(time.Now()))
			c.yieldLeadership(ctx, successor, "this node is stuck or much slower than the others; check its disk and CPU")
		case disconnected != "" && handovers.Allow():
			const reason = "the others cannot connect to this node; check firewalls and its peer.advertise"
			c.yieldByTransfer(ctx, []string{disconnected}, reason)
		}
	}
}

// sampleProgress samples this node, and the other voters that respond within timeout.
func (c *Cluster) sampleProgress(ctx context.Context, timeout time.Duration) progressSample {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	others := c.otherVoterIDs()
	s := progressSample{at: time.Now(), leader: c.raftStats(c.raft.Load()), voters: len(others) + 1}
	queued := c.cfg.HasQueuedEntries != nil && c.cfg.HasQueuedEntries()
	s.waiting = queued || c.pendingProposals.Load() > 0 || s.leader.GetAppliedIndex() < s.leader.GetLastIndex()
	s.others = c.queryMembers(ctx, others)
	return s
}

func (c *Cluster) otherVoterIDs() []string {
	return slices.DeleteFunc(c.voterIDs(), func(id string) bool { return id == c.NodeID() })
}

// yieldLeadership makes the voter id start an election, if this node is the leader and no later term exists.
func (c *Cluster) yieldLeadership(ctx context.Context, id, reason string) {
	s, member := c.raftServer(id)
	if !member || c.raft.Load().State() != raft.Leader || c.anyVoterHasHigherTerm(ctx) {
		return
	}
	c.yields.Add(1)
	c.log.Warn("transferring leadership because "+reason, "member", id)
	from := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(c.NodeID())}
	if err := c.transport.TimeoutNow(s.ID, s.Address, &raft.TimeoutNowRequest{RPCHeader: from},
		new(raft.TimeoutNowResponse)); err != nil {
		c.log.Warn("the successor is not responding; retrying", "member", id, "error", err)
	}
	select { // wait for the election
	case <-time.After(c.cfg.ElectionTimeout):
	case <-ctx.Done():
	}
}

// yieldByTransfer is yieldLeadership for a leader that still replicates. It pauses the writes, or another voter would
// soon have a longer log than the successor, and deny it the vote.
func (c *Cluster) yieldByTransfer(ctx context.Context, voters []string, reason string) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c.yields.Add(1)
	c.log.Warn("transferring leadership because " + reason)
	if err := c.transferLeadershipToAny(ctx, voters); err != nil {
		c.log.Warn("the leadership transfer failed; retrying", "error", err)
	}
}

// anyVoterHasHigherTerm reports whether any voter is in a later term than this node.
func (c *Cluster) anyVoterHasHigherTerm(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ElectionTimeout)
	defer cancel()
	term := c.Term()
	voters := c.otherVoterIDs()
	later := make(chan bool, len(voters))
	for _, id := range voters {
		go func() {
			other, err := c.queryTerm(ctx, id)
			later <- err == nil && other > term
		}()
	}
	for range voters {
		if <-later {
			return true
		}
	}
	return false
}
