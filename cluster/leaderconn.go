package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// Raft uses only connections that the leader dials, but a follower's writes and linearizable reads need one that the
// follower dials. A firewall or a wrong address can prevent only the latter. Slow or rejected calls do not count, so
// that overload causes no election.

// leaderOutage is a series of rounds in which a follower has had no connection to the leader of a term.
type leaderOutage struct {
	term   uint64
	rounds int
}

// leaderOutageRounds returns the rounds of the present outage, or 0.
func (c *Cluster) leaderOutageRounds() int {
	outage := c.leaderOutage.Load()
	if outage == nil || outage.term != c.Term() {
		return 0
	}
	return outage.rounds
}

// LeaderUnreachableFor returns for how long this node has followed a leader to which it cannot connect, in steps of an
// election timeout or at least 500 ms. It never blocks.
func (c *Cluster) LeaderUnreachableFor() time.Duration {
	return time.Duration(c.leaderOutageRounds()) * c.progressRound()
}

// watchLeaderConnection maintains c.leaderOutage.
func (c *Cluster) watchLeaderConnection(ctx context.Context) {
	ticker := time.NewTicker(c.progressRound())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		outage := leaderOutage{term: c.Term(), rounds: c.leaderOutageRounds() + 1}
		_, leader := c.raft.Load().LeaderWithID()
		err := c.connectTo(ctx, string(leader))
		if err == nil {
			c.leaderOutage.Store(nil)
			continue
		}
		c.leaderOutage.Store(&outage)
		if outage.rounds == roundsBeforeYield {
			c.log.Warn("cannot connect to the leader; check firewalls and its peer.advertise", "error", err)
		}
	}
}

// connectTo returns nil if this node has a connection to a member, is that member, or knows no such member.
func (c *Cluster) connectTo(ctx context.Context, id string) error {
	address, known := c.addressOf(id)
	if !known || id == c.NodeID() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.progressRound())
	defer cancel()
	return c.link.EnsureConnected(ctx, link.Peer{Addr: address, NodeID: id}, link.PurposeRPC)
}

// watchQuorumConnections makes a leader yield that cannot connect to a quorum for calls, without which it serves no
// linearizable read of its own, and nothing in a new term. Raft's pooled connections can outlive the cause, such as a
// failure of DNS or an expired certificate.
func (c *Cluster) watchQuorumConnections(ctx context.Context) {
	ticker := time.NewTicker(c.progressRound())
	defer ticker.Stop()
	handovers := newUnreachableYieldLimit()
	failedRounds := 0
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if c.raft.Load().State() != raft.Leader || c.connectsToQuorum(ctx) {
			failedRounds = 0
			continue
		}
		failedRounds++
		if failedRounds%roundsBeforeYield == 0 && handovers.Allow() {
			const reason = "this node cannot open connections to the others; check its DNS and certificate"
			c.yieldByTransfer(ctx, c.otherVoterIDs(), reason)
		}
	}
}

func (c *Cluster) connectsToQuorum(ctx context.Context) bool {
	voters := c.voterIDs()
	var connected atomic.Int64
	var dials sync.WaitGroup
	for _, id := range voters {
		dials.Go(func() {
			if c.connectTo(ctx, id) == nil {
				connected.Add(1)
			}
		})
	}
	dials.Wait()
	return int(connected.Load()) > len(voters)/2
}
