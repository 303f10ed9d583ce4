package cluster

import (
	"context"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
)

// IsConfirmedVoter reports whether this node is a voter, and the leader has confirmed since the node's start that the
// committed configuration says so. For a node that joined since its start, the leader also waits until unreachable or
// lagging voters no longer use up the cluster's failure tolerance. Only then is it safe to stop another node. Status
// reports what the node waits for. IsConfirmedVoter never blocks.
func (c *Cluster) IsConfirmedVoter() bool {
	return c.voting.Load() && slices.Contains(c.voterIDs(), c.NodeID())
}

// admitAndReportVote handles an announcement on the leader, and tells the node whether it votes. The node cannot tell
// from its own log, whose configuration may be outdated or uncommitted.
func (c *Cluster) admitAndReportVote(
	ctx context.Context, q *clusterpb.AnnounceRequest,
) (*clusterpb.AnnounceResponse, error) {
	if err := c.admitMember(ctx, q); err != nil {
		return nil, err
	}
	voters, err := c.committedVoterIDs(ctx)
	if err != nil {
		return nil, err
	}
	a := &clusterpb.AnnounceResponse{ClusterId: c.ClusterID(), NonVoter: !slices.Contains(voters, q.GetMember().GetId())}
	if q.GetJoined() && !a.GetNonVoter() {
		a.BlockingVoters = c.blockingVoters(ctx, voters)
	}
	return a, nil
}

// committedVoterIDs returns the voters on the leader. A promotion holds the membership lock until it is committed or
// leadership is lost.
func (c *Cluster) committedVoterIDs(ctx context.Context) ([]string, error) {
	if err := c.lockMembership(ctx); err != nil {
		return nil, err
	}
	defer c.unlockMembership()
	voters := c.voterIDs()
	if _, ok := c.LeaderEpoch(); !ok {
		return nil, ErrNotLeader
	}
	return voters, nil
}

// blockingVoters returns the ids of the unreachable and lagging voters if one more failure would lose the quorum, or
// else nil. A node that replaces a machine under a new name and address cannot identify its predecessor in any other
// way. A voter lags until it has applied the latest configuration: without it, it denies a promoted node its vote.
func (c *Cluster) blockingVoters(ctx context.Context, voters []string) []string {
	configIndex := c.fsm.configIndex.Load()
	reachable := c.reachableMembers(ctx, voters)
	blocking := slices.DeleteFunc(slices.Clone(voters), func(id string) bool {
		return reachable[id] != nil && reachable[id].GetAppliedIndex() >= configIndex
	})
	if len(voters)-len(blocking)-1 > len(voters)/2 {
		return nil
	}
	return blocking
}

// recordVoteReport processes the leader's response to this node's announcement.
func (c *Cluster) recordVoteReport(a *clusterpb.AnnounceResponse) {
	switch {
	case c.voting.Load():
	case a.GetNonVoter():
		c.joined.Store(true)
		c.reason.set("waiting to become a voter")
	case len(a.GetBlockingVoters()) > 0:
		c.reason.set("the cluster tolerates no failure while these voters are unreachable or lagging; start or remove "+
			"them: %s", strings.Join(a.GetBlockingVoters(), ", "))
	default:
		c.voting.Store(true)
		c.reason.clear()
	}
}
