package cluster

import (
	"context"
	"slices"
)

// runElectionTimer starts an election soon after the leader falls silent.
func (c *Cluster) runElectionTimer(ctx context.Context) {
	if err := c.reloader.RunElectionTimer(ctx); err != nil {
		c.failFatally(err)
	}
}

// canSkipElectionTimeout reports whether no other leader can exist: this node proposed the newly formed cluster, or is
// the only voter. justBootstrapped means that the log holds only the initial configuration.
func (c *Cluster) canSkipElectionTimeout(justBootstrapped bool) bool {
	if justBootstrapped && c.identity.get().Proposal.Peers[0].ID == c.NodeID() {
		return true
	}
	return slices.Equal(c.voterIDs(), []string{c.NodeID()})
}
