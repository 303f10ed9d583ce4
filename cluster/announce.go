package cluster

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"google.golang.org/protobuf/proto"
)

// announceInterval is how often a node checks its record in the cluster, and announces itself if the record is stale.
const announceInterval = time.Second

// announceGrace is how long announcements may fail before the status reports it. There is briefly no leader after a
// start.
const announceGrace = 5 * time.Second

// maxAddressBytes limits each address that a node sends. A DNS name has at most 253 bytes.
const maxAddressBytes = 512

// newAnnounceRequest returns this node's current record.
func (c *Cluster) newAnnounceRequest() *clusterpb.AnnounceRequest {
	id := c.identity.get()
	incarnation := id.Incarnation
	if record := c.table.get(id.NodeID); record.GetRunId() == c.runID {
		incarnation = record.GetIncarnation() // verifyAnnouncement may have raised it
	}
	return &clusterpb.AnnounceRequest{
		ClusterName: c.cfg.ClusterName,
		ClusterId:   id.ClusterID,
		Joined:      c.joined.Load(),
		Member: &clusterpb.Member{
			Id: id.NodeID, Name: c.name, PeerAddress: c.PeerAddress(), ApiAddress: c.cfg.APIAddress,
			GossipAddress: c.gossipAddress(), FormatLevel: c.cfg.FormatLevel, Incarnation: incarnation,
			SharedSettings: c.cfg.SharedSettings, SentinelAddress: c.cfg.SentinelAddress,
			RunId: c.runID,
		},
	}
}

// announceLoop announces this node until the leader has confirmed its vote, and then whenever the cluster lacks its
// current record. The response also informs a node that missed its own removal. The loop ends when the node drains,
// because an announcement would undo a leave.
func (c *Cluster) announceLoop(ctx context.Context) {
	var missing time.Time // when announcements began to fail
	for !c.draining.Load() {
		_, changed := c.Leadership()
		registered, removed, err := c.ensureRegisteredAsMember(ctx)
		if removed {
			c.markSelfRemoved()
			return
		}
		switch {
		case err == nil:
			missing = time.Time{}
		case missing.IsZero():
			missing = time.Now()
		case time.Since(missing) >= announceGrace && errors.Is(err, ErrConflict):
			c.reason.warn("the cluster's leader rejects this node's record: %v", err)
		case time.Since(missing) >= announceGrace:
			c.reason.set("the cluster's leader does not know this node's current addresses: %v", err)
		}
		if registered {
			changed = nil // a new leader already has the record
		}
		pause := announceInterval
		if !c.voting.Load() {
			pause = probeInterval // readiness waits for the response
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// ensureRegisteredAsMember announces this node if necessary, and reports whether it is now registered or has been
// removed. err explains why neither is known.
func (c *Cluster) ensureRegisteredAsMember(ctx context.Context) (registered, removed bool, err error) {
	// Being marked as removed is not enough: while this node is still in the Raft configuration, the others may need its
	// vote to change that configuration.
	if _, member := c.raftServer(c.NodeID()); !member && c.table.isRemoved(c.NodeID()) {
		return false, true, nil
	}
	if c.voting.Load() && c.isRegisteredAsMember() {
		c.reason.clear()
		return true, false, nil
	}
	a, err := c.announceSelfToLeader(ctx)
	switch {
	case err == nil:
		c.recordVoteReport(a)
		if c.voting.Load() {
			err = c.checkNameIsFree(c.newAnnounceRequest().GetMember())
		}
	case errors.Is(err, ErrRemoved):
		return false, true, nil
	case errors.Is(err, ErrDuplicateID):
		c.failFatally(err)
	}
	return err == nil, false, err
}

// isRegisteredAsMember reports whether the cluster has this node's current record and the leader is in contact with it.
func (c *Cluster) isRegisteredAsMember() bool {
	if _, member := c.raftServer(c.NodeID()); !member || !proto.Equal(c.table.get(c.NodeID()),
		c.newAnnounceRequest().GetMember()) {
		return false
	}
	r := c.raft.Load()
	return r.State() == raft.Leader || time.Since(r.LastContact()) < peerLivenessTimeout(c.cfg.ElectionTimeout)
}

// announceSelfToLeader sends this node's record to the leader: directly, through another member, or else through a join
// address.
func (c *Cluster) announceSelfToLeader(ctx context.Context) (*clusterpb.AnnounceResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	q := c.newAnnounceRequest()
	if _, ok := c.LeaderEpoch(); ok {
		var err error
		if q.Member, err = c.verifyAnnouncement(ctx, q.GetMember()); err != nil {
			return nil, err
		}
		return c.admitAndReportVote(ctx, q)
	}
	a, err := new(clusterpb.AnnounceResponse), error(ErrNoLeader)
	for to := range c.announceTargets(ctx) {
		err = c.callProtobufRPC(ctx, to, link.PurposeRPC, methodAnnounce, q, a)
		peerIsInactive := errors.Is(err, ErrNoCluster) || errors.Is(err, ErrClosed) // removed, starting or stopping
		if !peerIsInactive && !isMembershipChangeRetryable(err) {
			break
		}
	}
	return a, err
}

// announceTargets yields the peers to announce to: the leader, then the other members, then the join addresses. It
// resolves a join address only when it is needed.
func (c *Cluster) announceTargets(ctx context.Context) iter.Seq[link.Peer] {
	return func(yield func(link.Peer) bool) {
		_, leader := c.raft.Load().LeaderWithID()
		ids := []string{string(leader)}
		for _, s := range c.raftServers() {
			if s.ID != leader {
				ids = append(ids, string(s.ID))
			}
		}
		for _, id := range ids {
			if addr, ok := c.addressOf(id); ok && id != c.NodeID() && !yield(link.Peer{Addr: addr, NodeID: id}) {
				return
			}
		}
		for _, entry := range c.cfg.Join {
			if entry == c.PeerAddress() {
				continue
			}
			addrs, _ := c.resolveAddress(ctx, entry) // the next announcement retries a failed lookup
			for _, addr := range addrs {
				if !yield(link.Peer{Addr: addr.String()}) {
					return
				}
			}
		}
	}
}

// serveAnnounce admits a node, or forwards its announcement to the leader (at most one hop).
func (c *Cluster) serveAnnounce(
	ctx context.Context,
	from link.Identity,
	q *clusterpb.AnnounceRequest,
) (*clusterpb.AnnounceResponse, error) {
	clusterID := c.ClusterID()
	switch {
	case clusterID == "" || c.raft.Load() == nil:
		return nil, ErrNoCluster
	case q.GetClusterName() != c.cfg.ClusterName:
		return nil, newError(CodeConflict, "this cluster is named %q, not %q", c.cfg.ClusterName, q.GetClusterName())
	case q.GetClusterId() != "" && q.GetClusterId() != clusterID:
		return nil, newError(CodeConflict, "this is cluster %s, the node belongs to cluster %s", clusterID, q.GetClusterId())
	case !q.GetForwarded() && q.GetMember().GetId() != from.NodeID:
		return nil, newError(CodeInvalid, "the announcement's node id differs from the authenticated one")
	case !isValidMember(q.GetMember()):
		return nil, newError(CodeInvalid, "the announcement lacks an id or a peer address, or a field is too long")
	}
	m, err := c.verifyAnnouncement(ctx, q.GetMember())
	if err != nil {
		return nil, err
	}
	c.peers.markAlive(m.GetId())
	q = proto.CloneOf(q)
	q.Member = m
	return c.admitOrForwardMember(ctx, q)
}

// isValidMember reports whether a record is complete and small enough for the log. Every snapshot and every member will
// hold it.
func isValidMember(m *clusterpb.Member) bool {
	for _, addr := range []string{m.GetPeerAddress(), m.GetApiAddress(), m.GetGossipAddress(), m.GetSentinelAddress()} {
		if len(addr) > maxAddressBytes {
			return false
		}
	}
	if m.GetId() == "" || m.GetPeerAddress() == "" {
		return false
	}
	return len(m.GetId()) <= link.MaxIDBytes &&
		len(m.GetName()) <= MaxNameBytes &&
		len(m.GetSharedSettings()) <= MaxSharedSettingsBytes
}

func (c *Cluster) admitOrForwardMember(
	ctx context.Context, q *clusterpb.AnnounceRequest,
) (*clusterpb.AnnounceResponse, error) {
	if _, ok := c.LeaderEpoch(); !ok && q.GetForwarded() {
		return nil, ErrNotLeader
	}
	q.Forwarded = true
	a := new(clusterpb.AnnounceResponse)
	err := c.tryOnLeader(ctx,
		func(ctx context.Context) (err error) {
			a, err = c.admitAndReportVote(ctx, q)
			return err
		},
		func(ctx context.Context, to link.Peer) error {
			return c.callProtobufRPC(ctx, to, link.PurposeRPC, methodAnnounce, q, a)
		})
	return a, err
}

// markSelfRemoved stops Raft, so that this node starts no elections, and persists the removal.
func (c *Cluster) markSelfRemoved() {
	if err := c.identity.update(func(id *nodeIdentity) { id.Removed = true }); err != nil {
		c.failFatally(err)
		return
	}
	const removed = "the cluster has removed this node: stop it, or empty its data directory and start it as a new node"
	c.reason.set(removed)
	c.log.Warn(removed, "cluster", c.ClusterID())
	c.removedOnce.Do(func() { close(c.removed) })
}

// AddMember invites the node at peerAddress, which must not belong to a cluster yet, and waits until it is a member. It
// can be called on any node.
func (c *Cluster) AddMember(ctx context.Context, peerAddress string) error {
	if c.cfg.Standalone {
		return newError(
			CodeConflict,
			"this server is standalone (storage.type local), so no node can join: start it with storage.type raft",
		)
	}
	if c.raft.Load() == nil {
		return ErrNoCluster
	}
	var a clusterpb.InviteResponse
	q := &clusterpb.InviteRequest{ClusterName: c.cfg.ClusterName, ClusterId: c.ClusterID(), PeerAddress: c.PeerAddress()}
	err := c.callProtobufRPC(ctx, link.Peer{Addr: peerAddress}, link.PurposeBootstrap, methodInvite, q, &a)
	if errors.Is(err, link.ErrUnreachable) {
		return wrapError(
			CodeConflict,
			err,
			"no joinable node is listening at %s: start it with this cluster's peers in its join list, and specify its peer "+
				"address",
			peerAddress,
		)
	}
	if err != nil {
		return err
	}
	tick := time.NewTicker(c.cfg.ElectionTimeout / 5)
	defer tick.Stop()
	for {
		if _, member := c.raftServer(a.GetNodeId()); member {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return wrapError(
				CodeNoLeader,
				context.Cause(ctx),
				"node %s at %s was invited but has not joined yet",
				a.GetNodeId(),
				peerAddress,
			)
		case <-c.ctx.Done():
			return ErrClosed
		}
	}
}
