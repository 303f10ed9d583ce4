package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// transferLeadership makes another voter the leader and returns once this node has stepped down. An empty id selects
// the most up-to-date voter. Unresponsive voters are never selected: Raft rejects writes during a transfer, so a
// transfer must not start unless it can finish.
func (c *Cluster) transferLeadership(ctx context.Context, id string) error {
	r := c.raft.Load()
	if r == nil {
		return ErrNoCluster
	}
	if id == c.NodeID() {
		return nil
	}
	if id == "" {
		if id = c.pickNextLeader(c.voterIDs()); id == "" {
			return newError(CodeConflict, "no other voter is reachable to take over")
		}
	}
	s, ok := c.raftServer(id)
	if !ok {
		return newError(CodeUnknownNode, "no member has the id %q", id)
	}
	if s.Suffrage != raft.Voter {
		return newError(CodeInvalid, "node %s is not a voter and cannot become leader", id)
	}
	if c.transport.IsUnreachable(s.ID, c.Term()) {
		return newError(CodeConflict, "node %s is unreachable and cannot take over", id)
	}
	return c.wrapLeadershipTransferError(
		c.runInBackgroundAndWait(ctx, func() error { return r.LeadershipTransferToServer(s.ID, s.Address).Error() }))
}

// pickNextLeader returns the most up-to-date responsive one of voters other than this node, or "".
func (c *Cluster) pickNextLeader(voters []string) (id string) {
	bestIndex, term := uint64(0), c.Term()
	for _, v := range voters {
		if v == c.NodeID() || c.transport.IsUnreachable(raft.ServerID(v), term) {
			continue
		}
		if index, _ := c.transport.LastAcked(raft.ServerID(v), term); id == "" || index > bestIndex {
			id, bestIndex = v, index
		}
	}
	return id
}

func (c *Cluster) wrapLeadershipTransferError(err error) error {
	if err == nil {
		return nil
	}
	if _, leading := c.LeaderEpoch(); !leading {
		return wrapError(CodeNotLeader, err, "this node is not the leader")
	}
	return wrapError(CodeConflict, err, "leadership transfer failed; this node is still the leader")
}

// serveMembershipChange handles a membership change forwarded by another node.
func (c *Cluster) serveMembershipChange(
	ctx context.Context, _ link.Identity, q *clusterpb.ChangeRequest,
) (*clusterpb.ChangeRequest, error) {
	if _, ok := c.LeaderEpoch(); !ok {
		return nil, ErrNotLeader
	}
	return q, c.changeMembership(ctx, q)
}

func (c *Cluster) changeMembership(ctx context.Context, q *clusterpb.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch q.GetKind() {
	case clusterpb.ChangeRequest_REMOVE:
		return c.removeMember(ctx, q.GetId())
	case clusterpb.ChangeRequest_TRANSFER:
		return c.transferLeadership(ctx, q.GetId())
	case clusterpb.ChangeRequest_LEAVE:
		return c.releaseMember(ctx, q.GetId())
	default:
		return newError(CodeInvalid, "unknown change %v, probably from a newer release", q.GetKind())
	}
}

// routeMembershipChange runs a change on the leader, forwarding it if necessary.
func (c *Cluster) routeMembershipChange(ctx context.Context, q *clusterpb.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	return c.runOnLeader(ctx,
		func(ctx context.Context) error { return c.changeMembership(ctx, q) },
		func(ctx context.Context, to link.Peer) error {
			return c.callProtobufRPC(ctx, to, link.PurposeRPC, methodChange, q, new(clusterpb.ChangeRequest))
		})
}

// RemoveMember removes a member permanently. It can be called on any node and runs on the leader. It returns ErrQuorum
// if the remaining live voters would not be a majority, or if removing a live member would leave fewer voters than
// bootstrap_expect. It is idempotent.
func (c *Cluster) RemoveMember(ctx context.Context, id string) error {
	return c.routeMembershipChange(ctx, &clusterpb.ChangeRequest{Kind: clusterpb.ChangeRequest_REMOVE, Id: id})
}

// TransferLeadership makes the given voter the leader, or the most up-to-date voter if id is "". It can be called on
// any node and returns once the old leader has stepped down. Leadership reports the new leader.
func (c *Cluster) TransferLeadership(ctx context.Context, id string) error {
	if l, _ := c.Leadership(); id != "" && l.NodeID == id {
		return nil
	}
	return c.routeMembershipChange(ctx, &clusterpb.ChangeRequest{Kind: clusterpb.ChangeRequest_TRANSFER, Id: id})
}

// changeRaftConfig makes one configuration change and waits until it is committed and applied locally.
func (c *Cluster) changeRaftConfig(ctx context.Context, change func(*raft.Raft, time.Duration) raft.IndexFuture) error {
	r := c.raft.Load()
	if r == nil {
		return ErrNoCluster
	}
	var f raft.IndexFuture
	err := c.runInBackgroundAndWait(ctx, func() error {
		f = change(r, c.cfg.EnqueueTimeout)
		return f.Error()
	})
	if err == nil || ctx.Err() != nil || c.ctx.Err() != nil {
		return err
	}
	if f.Index() == 0 {
		return wrapError(CodeNotLeader, err, "configuration not changed")
	}
	return wrapError(CodeOutcomeUnknown, err, "configuration change")
}

// runInBackgroundAndWait runs wait, which may outlast ctx, on a goroutine that Shutdown waits for.
func (c *Cluster) runInBackgroundAndWait(ctx context.Context, wait func() error) error {
	if !c.proposals.tryBegin() {
		return ErrClosed
	}
	done := make(chan error, 1)
	go func() {
		defer c.proposals.finish()
		done <- wait()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return wrapError(CodeOutcomeUnknown, context.Cause(ctx), "timed out waiting for the outcome")
	}
}

func (c *Cluster) lockMembership(ctx context.Context) error {
	select {
	case c.changes <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.ctx.Done():
		return ErrClosed
	}
}

func (c *Cluster) unlockMembership() { <-c.changes }
