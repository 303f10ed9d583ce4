package cluster

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
)

// CountTermQueries returns a counter of the term queries that c starts from now on. No read may be in progress.
func CountTermQueries(c *Cluster) *atomic.Int64 {
	var count atomic.Int64
	c.confirmer.QueryTerm = func(ctx context.Context, id string) (uint64, error) {
		count.Add(1)
		return c.queryTerm(ctx, id)
	}
	return &count
}

// ConfiguredAddress returns id's address in Raft's configuration.
func ConfiguredAddress(c *Cluster, id string) string {
	s, _ := c.raftServer(id)
	return string(s.Address)
}

// IsUnreachable reports whether leader c has failed to send entries to id, and has had no response since.
func IsUnreachable(c *Cluster, id string) bool {
	return c.transport.IsUnreachable(raft.ServerID(id), c.Term())
}

// Release makes member id leave without its taking part, as if it had stopped before it received the change.
func Release(ctx context.Context, c *Cluster, id string) error {
	return c.routeMembershipChange(ctx, &clusterpb.ChangeRequest{Kind: clusterpb.ChangeRequest_LEAVE, Id: id})
}

// ResignLeadership transfers leadership away from c, even if c has not applied the first entry of its term.
func ResignLeadership(ctx context.Context, c *Cluster) error { return c.transferLeadership(ctx, "") }

// KeepsLogForCatchUp reports whether Raft's next compaction would keep more than the usual trailing log.
func KeepsLogForCatchUp(c *Cluster) bool {
	return c.raft.Load().ReloadableConfig().TrailingLogs > 2*c.store.SnapshotTrigger().TrailingLogs(0)
}

// BeginRemoval writes only the tombstone of a member, like a leader that fails during the removal.
func BeginRemoval(ctx context.Context, leader *Cluster, id string) error {
	return leader.proposeMemberRemove(ctx, &clusterpb.MemberRemove{Id: id})
}
