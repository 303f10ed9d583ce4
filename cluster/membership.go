package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"google.golang.org/protobuf/proto"
)

// Limits of membership changes.
const (
	changeTimeout   = 10 * time.Second // one change on the leader
	findTimeout     = 30 * time.Second // one change, including finding the leader
	livenessTimeout = time.Second      // one liveness probe
	maxMembers      = 64               // servers in the configuration
)

// The leader makes membership changes one at a time (c.changes). The Raft configuration defines who is a member. The
// member table holds names, addresses and the tombstones of removed ids.
//
// A join writes the configuration first and the record second. A removal writes the tombstone first and the
// configuration second. A leave writes the configuration first and deletes the record second. A new leader can
// therefore classify unfinished changes: a server with a tombstone is a removal to finish, and a record without a
// server is a leave to finish (finishPendingMemberRemovals); a server without a record will announce itself again. An
// address change updates only the record (see serverAddress).

// admitMember handles an announcement: a new node becomes a non-voter, and an existing member's record is updated.
func (c *Cluster) admitMember(ctx context.Context, q *clusterpb.AnnounceRequest) error {
	m := q.GetMember()
	if err := c.lockMembership(ctx); err != nil {
		return err
	}
	defer c.unlockMembership()
	server, member := c.raftServer(m.GetId())
	if c.table.isRemoved(m.GetId()) {
		if member { // a removed node keeps voting until it leaves the Raft configuration
			return newError(CodeConflict, "the removal of node %s is not finished yet", m.GetId())
		}
		return newError(
			CodeRemoved,
			"node %s has been removed from the cluster: empty its data directory to rejoin as a new node",
			m.GetId(),
		)
	}
	// A node that returns after leaving has the cluster id. Like a restarted member, it may bring changed settings.
	if !member && q.GetClusterId() == "" && m.GetSharedSettings() != c.cfg.SharedSettings {
		return newError(
			CodeSettingsMismatch,
			"this node has %s, but the cluster's leader has %s: all nodes must use the same settings",
			m.GetSharedSettings(),
			c.cfg.SharedSettings,
		)
	}
	if !member || c.peerAddressFromLog(server) != m.GetPeerAddress() {
		if err := c.resolveAddressConflicts(ctx, m, !member && q.GetClusterId() == ""); err != nil {
			return err
		}
	}
	if !member {
		if err := c.resolveNameConflict(ctx, m); err != nil {
			return err
		}
		if err := c.addNonVoter(ctx, m); err != nil {
			return err
		}
	}
	if proto.Equal(c.table.get(m.GetId()), m) {
		return nil
	}
	if err := c.checkNameIsFree(m); err != nil {
		if member && server.Suffrage == raft.Voter {
			return nil // the voter keeps its old record and its vote, and reports the conflict itself
		}
		return err
	}
	return c.proposeInternalEntry(
		ctx,
		&clusterpb.Internal{Entry: &clusterpb.Internal_MemberPut{MemberPut: &clusterpb.MemberPut{Member: m}}},
	)
}

// addNonVoter adds a new node to the configuration as a non-voter.
func (c *Cluster) addNonVoter(ctx context.Context, m *clusterpb.Member) error {
	if len(c.raftServers()) >= maxMembers {
		return newError(CodeConflict, "the cluster has %d members, which is the limit", maxMembers)
	}
	return c.changeRaftConfig(ctx, func(r *raft.Raft, timeout time.Duration) raft.IndexFuture {
		return r.AddNonvoter(raft.ServerID(m.GetId()), serverAddress(m.GetId(), m.GetPeerAddress()), 0, timeout)
	})
}

// resolveAddressConflicts handles other members that have m's address. m must respond there, so that a mistyped address
// does not evict a member that is merely restarting. Only a new node replaces such a member: a node that already has
// the cluster's data has just changed its address, and the other member may be about to do the same.
func (c *Cluster) resolveAddressConflicts(ctx context.Context, m *clusterpb.Member, isNew bool) error {
	addr := m.GetPeerAddress()
	for _, s := range c.raftServers() {
		id := string(s.ID)
		if latest, _ := c.addressOf(id); id == m.GetId() || c.peerAddressFromLog(s) != addr || latest != addr {
			continue
		}
		if !c.isMemberDead(ctx, id, 0) {
			return newError(CodeConflict, "the address %s is in use by node %s, which is alive", addr, id)
		}
		if !c.isReachableAt(ctx, m) {
			return newError(CodeConflict,
				"the address %s belongs to node %s, and node %s does not respond there: correct its advertised address",
				addr, id, m.GetId())
		}
		if isNew {
			if err := c.removeMemberLocked(ctx, id, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// resolveNameConflict removes a dead member that has the name of the joining node m, and rejects m if it is alive.
func (c *Cluster) resolveNameConflict(ctx context.Context, m *clusterpb.Member) error {
	holder := c.memberWithName(m)
	if holder == nil {
		return nil
	}
	// A name clash does not show that the current holder is gone, so it must have been unreachable for a while.
	if !c.isMemberDead(ctx, holder.GetId(), 2*peerLivenessTimeout(c.cfg.ElectionTimeout)) {
		return newError(
			CodeConflict,
			"the name %q is in use by node %s, which was recently alive: give this node another name (node.name), or try again",
			m.GetName(),
			holder.GetId(),
		)
	}
	return c.removeMemberLocked(ctx, holder.GetId(), true)
}

// checkNameIsFree returns ErrConflict if another member has m's name.
func (c *Cluster) checkNameIsFree(m *clusterpb.Member) error {
	if holder := c.memberWithName(m); holder != nil {
		return newError(CodeConflict, "the name %q is in use by node %s: give this node another name (node.name)",
			m.GetName(), holder.GetId())
	}
	return nil
}

// memberWithName returns the record of another member that has m's name and has not announced a new one, or nil.
func (c *Cluster) memberWithName(m *clusterpb.Member) *clusterpb.Member {
	for _, other := range c.table.all() {
		if other.GetId() != m.GetId() && other.GetName() == m.GetName() &&
			c.latestMemberRecord(other.GetId()).GetName() == m.GetName() {
			return other
		}
	}
	return nil
}

// isMemberDead reports whether a member has had no contact for minDowntime and does not respond now.
func (c *Cluster) isMemberDead(ctx context.Context, id string, minDowntime time.Duration) bool {
	if id == c.NodeID() || c.peers.sinceLastSeen(id) < minDowntime {
		return false
	}
	return !c.isReachable(ctx, id)
}

// isReachable reports whether a member responds to a liveness probe.
func (c *Cluster) isReachable(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	_, err := c.Call(ctx, id, methodConfirm, nil)
	return err == nil
}

// isReachableAt reports whether a node responds at its announced address.
func (c *Cluster) isReachableAt(ctx context.Context, m *clusterpb.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	to := link.Peer{Addr: m.GetPeerAddress(), NodeID: m.GetId()}
	return c.callProtobufRPC(ctx, to, link.PurposeBootstrap, methodProbe, c.bootstrap.localBootstrapState(),
		new(clusterpb.Probe)) == nil
}

// removeMember removes a member on the leader. A leader that removes itself transfers leadership first.
func (c *Cluster) removeMember(ctx context.Context, id string) error {
	if id == c.NodeID() {
		if err := c.checkRemovalQuorum(ctx, id, false); err != nil {
			return err
		}
		if err := c.transferLeadership(ctx, ""); err != nil {
			return err
		}
		return ErrNotLeader // the caller retries on the next leader
	}
	if err := c.lockMembership(ctx); err != nil {
		return err
	}
	defer c.unlockMembership()
	if _, member := c.raftServer(id); !member {
		if c.table.isRemoved(id) {
			return nil
		}
		return newError(CodeUnknownNode, "no member has the id %q", id)
	}
	return c.removeMemberLocked(ctx, id, c.isMemberDead(ctx, id, 0))
}

// removeMemberLocked removes a member if checkRemovalQuorum allows it. The caller holds c.changes.
func (c *Cluster) removeMemberLocked(ctx context.Context, id string, dead bool) error {
	if err := c.checkRemovalQuorum(ctx, id, dead); err != nil {
		return err
	}
	if err := c.proposeMemberRemove(ctx, &clusterpb.MemberRemove{Id: id}); err != nil {
		return err
	}
	c.log.Info("removing a member", "member", id, "dead", dead)
	return c.removeRaftServer(ctx, id)
}

func (c *Cluster) proposeMemberRemove(ctx context.Context, m *clusterpb.MemberRemove) error {
	return c.proposeInternalEntry(ctx, &clusterpb.Internal{Entry: &clusterpb.Internal_MemberRemove{MemberRemove: m}})
}

func (c *Cluster) removeRaftServer(ctx context.Context, id string) error {
	return c.changeRaftConfig(ctx, func(r *raft.Raft, timeout time.Duration) raft.IndexFuture {
		return r.RemoveServer(raft.ServerID(id), 0, timeout)
	})
}

// checkRemovalQuorum rejects a removal if the responsive voters would not be a majority, or if removing a live member
// would leave fewer voters than bootstrap_expect.
func (c *Cluster) checkRemovalQuorum(ctx context.Context, id string, dead bool) error {
	voters := c.voterIDs()
	if !slices.Contains(voters, id) {
		return nil
	}
	if !dead && len(voters)-1 < c.cfg.BootstrapExpect {
		return newError(
			CodeQuorum,
			"removing node %s would leave %d voters, bootstrap_expect is %d: add a node first",
			id,
			len(voters)-1,
			c.cfg.BootstrapExpect,
		)
	}
	return checkRemainingMajority(id, voters, c.reachableMembers(ctx, withoutID(voters, id)))
}

// withoutID returns a copy of ids that lacks id.
func withoutID(ids []string, id string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(other string) bool { return other == id })
}

// checkRemainingMajority returns ErrQuorum unless a majority of the voters other than id is in reachable.
func checkRemainingMajority(id string, voters []string, reachable map[string]*clusterpb.Stats) error {
	rest := withoutID(voters, id)
	if alive := len(withoutID(slices.Collect(maps.Keys(reachable)), id)); alive <= len(rest)/2 {
		return newError(
			CodeQuorum,
			"without node %s only %d of %d voters would be alive, which is not a majority: bring a node back first",
			id,
			alive,
			len(rest),
		)
	}
	return nil
}

// reachableMembers returns by id the stats of the given members that respond to a liveness probe.
func (c *Cluster) reachableMembers(ctx context.Context, ids []string) map[string]*clusterpb.Stats {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	return c.queryMembers(ctx, ids)
}

// finishPendingMemberRemovals completes removals and leaves that an earlier leader started.
func (c *Cluster) finishPendingMemberRemovals(ctx context.Context) {
	if err := c.lockMembership(ctx); err != nil {
		return
	}
	defer c.unlockMembership()
	if _, ok := c.LeaderEpoch(); !ok {
		return
	}
	if c.table.isRemoved(c.NodeID()) { // only another leader can finish that
		if err := c.transferLeadership(ctx, ""); err != nil {
			c.log.Warn("cannot finish the removal of this node; retrying", "error", err)
		}
		return
	}
	in := map[string]bool{}
	for _, s := range c.raftServers() {
		in[string(s.ID)] = true
		if c.table.isRemoved(string(s.ID)) {
			if err := c.removeMemberLocked(ctx, string(s.ID), c.isMemberDead(ctx, string(s.ID), 0)); err != nil {
				c.log.Warn("cannot finish the removal of a member; retrying", "member", s.ID, "error", err)
			}
		}
	}
	for _, m := range c.table.all() {
		if !in[m.GetId()] {
			if err := c.proposeMemberRemove(ctx, &clusterpb.MemberRemove{Id: m.GetId(), MayRejoin: true}); err != nil {
				c.log.Warn("cannot delete the record of a former member; retrying", "member", m.GetId(), "error", err)
			}
		}
	}
	c.peers.pruneNodesExcept(in)
}
