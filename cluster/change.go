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
		if id = c.successor(); id == "" {
			return newError(CodeConflict, "no other voter is reachable to take over")
		}
	}
	s, ok := c.server(id)
	if !ok {
		return newError(CodeUnknownNode, "no member has the id %q", id)
	}
	if s.Suffrage != raft.Voter {
		return newError(CodeInvalid, "node %s is not a voter and cannot become leader", id)
	}
	if c.transport.Unreachable(s.ID, c.Term()) {
		return newError(CodeConflict, "node %s is unreachable and cannot take over", id)
	}
	return c.transferResult(c.await(ctx, func() error { return r.LeadershipTransferToServer(s.ID, s.Address).Error() }))
}

// successor returns the most up-to-date responsive voter other than this node, or "".
func (c *Cluster) successor() (id string) {
	bestIndex, term := uint64(0), c.Term()
	for _, v := range c.voters() {
		if v == c.NodeID() || c.transport.Unreachable(raft.ServerID(v), term) {
			continue
		}
		if index, _ := c.transport.Acknowledged(raft.ServerID(v), term); id == "" || index > bestIndex {
			id, bestIndex = v, index
		}
	}
	return id
}

func (c *Cluster) transferResult(err error) error {
	if err == nil {
		return nil
	}
	if _, leading := c.Leading(); !leading {
		return wrapError(CodeNotLeader, err, "this node is not the leader")
	}
	return wrapError(CodeConflict, err, "leadership transfer failed; this node is still the leader")
}

// serveChange handles a membership change forwarded by another node.
func (c *Cluster) serveChange(
	ctx context.Context, _ link.Identity, q *clusterpb.ChangeRequest,
) (*clusterpb.ChangeRequest, error) {
	if _, ok := c.Leading(); !ok {
		return nil, ErrNotLeader
	}
	return q, c.change(ctx, q)
}

func (c *Cluster) change(ctx context.Context, q *clusterpb.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch q.GetKind() {
	case clusterpb.ChangeRequest_REMOVE:
		return c.removeMember(ctx, q.GetId())
	case clusterpb.ChangeRequest_TRANSFER:
		return c.transferLeadership(ctx, q.GetId())
	default:
		return newError(CodeInvalid, "unknown change %v, probably from a newer release", q.GetKind())
	}
}

// changeAtLeader runs a change on the leader, forwarding it if necessary.
func (c *Cluster) changeAtLeader(ctx context.Context, q *clusterpb.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	return c.atLeader(ctx,
		func(ctx context.Context) error { return c.change(ctx, q) },
		func(ctx context.Context, to link.Peer) error {
			return c.callProto(ctx, to, link.PurposeRPC, methodChange, q, new(clusterpb.ChangeRequest))
		})
}

// RemoveMember removes a member permanently. It can be called on any node and runs on the leader. It returns ErrQuorum
// if the remaining live voters would not be a majority, or if removing a live member would leave fewer voters than
// bootstrap_expect. It is idempotent.
func (c *Cluster) RemoveMember(ctx context.Context, id string) error {
	return c.changeAtLeader(ctx, &clusterpb.ChangeRequest{Kind: clusterpb.ChangeRequest_REMOVE, Id: id})
}

// TransferLeadership makes the given voter the leader, or the most up-to-date voter if id is "". It can be called on
// any node and returns once the old leader has stepped down. Leadership reports the new leader.
func (c *Cluster) TransferLeadership(ctx context.Context, id string) error {
	if l, _ := c.Leadership(); id != "" && l.NodeID == id {
		return nil
	}
	return c.changeAtLeader(ctx, &clusterpb.ChangeRequest{Kind: clusterpb.ChangeRequest_TRANSFER, Id: id})
}

// configure makes one configuration change and waits until it is committed and applied locally.
func (c *Cluster) configure(ctx context.Context, change func(*raft.Raft, time.Duration) raft.IndexFuture) error {
	r := c.raft.Load()
	if r == nil {
		return ErrNoCluster
	}
	var f raft.IndexFuture
	err := c.await(ctx, func() error {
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

// await runs wait, which may outlast ctx, on a goroutine that Shutdown waits for.
func (c *Cluster) await(ctx context.Context, wait func() error) error {
	if !c.proposals.enter() {
		return ErrClosed
	}
	done := make(chan error, 1)
	go func() {
		defer c.proposals.leave()
		done <- wait()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return wrapError(CodeOutcomeUnknown, context.Cause(ctx), "timed out waiting for the outcome")
	}
}

func (c *Cluster) lockChanges(ctx context.Context) error {
	select {
	case c.changes <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.ctx.Done():
		return ErrClosed
	}
}

func (c *Cluster) unlockChanges() { <-c.changes }
