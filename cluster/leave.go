package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
)

// minVotersAfterLeave is the smallest cluster that tolerates a failure. No voter leaves a cluster of this size.
const minVotersAfterLeave = 3

// leave asks the leader to take this node out of the configuration, for at most changeTimeout. A node that cannot leave
// stops as a member.
func (c *Cluster) leave(ctx context.Context) {
	voters := c.voterIDs()
	needed := slices.Contains(voters, c.NodeID()) && len(voters) <= minVotersAfterLeave
	if needed || c.raft.Load() == nil || c.identity.get().Removed || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		err := c.routeMembershipChange(ctx, &clusterpb.ChangeRequest{Kind: clusterpb.ChangeRequest_LEAVE, Id: c.NodeID()})
		switch {
		case err == nil:
			c.log.Info("this node has left the cluster, and rejoins at its next start")
			return
		case errors.Is(err, ErrQuorum), errors.Is(err, ErrInvalid):
			c.log.Info("this node stops without leaving the cluster", "cause", err)
			return
		}
		select {
		case <-time.After(c.cfg.ElectionTimeout / 5): // a leave is idempotent, so even an unknown outcome is retried
		case <-ctx.Done():
			c.log.Warn("cannot leave the cluster; if this node will not return, run `hydrastore cluster remove` with its id",
				"error", err)
			return
		}
	}
}

// releaseMember lets a stopping member leave, on the leader. It writes no tombstone, so the node can rejoin with its id
// and its log. A leader that leaves transfers leadership first.
func (c *Cluster) releaseMember(ctx context.Context, id string) error {
	if err := c.lockMembership(ctx); err != nil {
		return err
	}
	defer c.unlockMembership()
	if _, member := c.raftServer(id); !member {
		return nil
	}
	// A node that has left no longer holds the cluster's format level back, and could not return once it has risen.
	for _, other := range c.table.all() {
		if other.GetFormatLevel() > c.table.get(id).GetFormatLevel() {
			return newError(CodeInvalid, "an upgrade is in progress: node %s has a higher format level", other.GetId())
		}
	}
	if voters := c.voterIDs(); slices.Contains(voters, id) {
		staying, err := c.checkVoterMayLeave(ctx, id, voters)
		if err != nil {
			return err
		}
		if id == c.NodeID() {
			if err := c.transferLeadershipToAny(ctx, withoutID(staying, id)); err != nil {
				return err
			}
			return ErrNotLeader // the caller retries on the next leader
		}
	}
	c.log.Info("a member leaves", "member", id)
	if err := c.removeRaftServer(ctx, id); err != nil {
		return err
	}
	return c.proposeMemberRemove(ctx, &clusterpb.MemberRemove{Id: id, MayRejoin: true})
}

// checkVoterMayLeave returns the voters that respond and are not draining, or ErrQuorum if voter id must remain a
// member. When all nodes stop together, none leaves: the next start may bring back any majority of them. If a probe
// timed out, which a busy voter can cause, the error is ErrConflict instead, and the leaving node retries.
func (c *Cluster) checkVoterMayLeave(ctx context.Context, id string, voters []string) (staying []string, err error) {
	if len(voters) <= minVotersAfterLeave {
		return nil, newError(CodeQuorum, "fewer than %d voters would remain", minVotersAfterLeave)
	}
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	reachable := c.queryMembers(ctx, voters)
	for voter, stats := range reachable {
		if !stats.GetDraining() {
			staying = append(staying, voter)
		}
	}
	err = checkRemainingMajority(id, voters, reachable)
	if len(staying) <= minVotersAfterLeave/2 {
		err = newError(CodeQuorum, "only %d of %d voters keep running", len(staying), len(voters))
	}
	if err != nil && ctx.Err() != nil {
		return nil, newError(CodeConflict, "some voters did not respond in time: %v", err)
	}
	return staying, err
}
