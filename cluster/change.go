package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// successorPoll is how often a leadership transfer looks for the acknowledgment of a successor.
const successorPoll = 5 * time.Millisecond

// transferLeadership makes another voter the leader and returns once this node has stepped down. An empty id selects
// any voter that is up to date.
func (c *Cluster) transferLeadership(ctx context.Context, id string) error {
	if c.raft.Load() == nil {
		return ErrNoCluster
	}
	switch s, isMember := c.raftServer(id); {
	case id == "":
		return c.transferLeadershipToAny(ctx, c.otherVoterIDs())
	case id == c.NodeID():
		return nil
	case !isMember:
		return newError(CodeUnknownNode, "no member has the id %q", id)
	case s.Suffrage != raft.Voter:
		return newError(CodeInvalid, "node %s is not a voter and cannot become leader", id)
	}
	return c.transferLeadershipToAny(ctx, []string{id})
}

// transferLeadershipToAny is transferLeadership for the first of some other voters that is up to date.
func (c *Cluster) transferLeadershipToAny(ctx context.Context, voters []string) error {
	if len(voters) == 0 {
		return newError(CodeConflict, "no other voter can take over")
	}
	r := c.raft.Load()
	s, found := c.awaitSuccessor(ctx, voters)
	switch {
	case r.State() != raft.Leader:
		return ErrNotLeader
	case !found:
		return newError(CodeConflict, "no voter can take over; unreachable or behind: %s", strings.Join(voters, ", "))
	}
	return c.wrapLeadershipTransferError(
		c.runInBackgroundAndWait(ctx, func() error { return r.LeadershipTransferToServer(s.ID, s.Address).Error() }))
}

// awaitSuccessor returns the first of voters that acknowledges the present log after the call. Raft rejects writes
// during a transfer, so a transfer must not start unless it can finish.
func (c *Cluster) awaitSuccessor(ctx context.Context, voters []string) (successor raft.Server, found bool) {
	idleAppendInterval := 2 * c.cfg.CommitTimeout // at most; Raft randomizes it
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ElectionTimeout+idleAppendInterval)
	defer cancel()
	began, lastIndex := time.Now(), c.raft.Load().LastIndex()
	for ctx.Err() == nil {
		select {
		case <-time.After(successorPoll):
		case <-ctx.Done(): // on a busy node, this may be the first look
		}
		for _, id := range voters {
			if index, at := c.transport.LastAcked(raft.ServerID(id), c.Term()); index >= lastIndex && at.After(began) {
				return c.raftServer(id)
			}
		}
	}
	return raft.Server{}, false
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

// TransferLeadership makes the given voter the leader, or any up-to-date voter if id is "". It can be called on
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
