package cluster

import (
	"context"
	"errors"
	"slices"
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
	id := c.ident.get()
	incarnation := id.Incarnation
	if record := c.table.get(id.NodeID); record.GetRunId() == c.runID {
		incarnation = record.GetIncarnation() // verifyAnnouncement may have raised it
	}
	return &clusterpb.AnnounceRequest{
		ClusterName: c.cfg.ClusterName,
		ClusterId:   id.ClusterID,
		Member: &clusterpb.Member{
			Id: id.NodeID, Name: c.name, PeerAddress: c.PeerAddress(), ApiAddress: c.cfg.APIAddress,
			GossipAddress: c.gossipAddress(), FormatLevel: c.cfg.FormatLevel, Incarnation: incarnation,
			SharedSettings: c.cfg.SharedSettings,
			RunId:          c.runID,
		},
	}
}

// announceLoop announces this node whenever the cluster lacks its current record. The response also informs a node that
// missed its own removal.
func (c *Cluster) announceLoop(ctx context.Context) {
	tick := time.NewTicker(announceInterval)
	defer tick.Stop()
	var missing time.Time // when announcements began to fail
	for {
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
		case time.Since(missing) >= announceGrace:
			c.reason.set("the cluster's leader does not know this node's current addresses: %v", err)
		}
		if registered {
			changed = nil // a new leader already has the record
		}
		select {
		case <-changed:
		case <-tick.C:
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
	if c.isRegisteredAsMember() {
		c.reason.clear()
		return true, false, nil
	}
	err = c.announceSelfToLeader(ctx)
	switch {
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

// announceSelfToLeader sends this node's record to the leader, directly or through another node.
func (c *Cluster) announceSelfToLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	q := c.newAnnounceRequest()
	if _, ok := c.LeaderEpoch(); ok {
		m, err := c.verifyAnnouncement(ctx, q.GetMember())
		if err != nil {
			return err
		}
		return c.admitMember(ctx, m)
	}
	err := error(ErrNoLeader)
	for _, to := range c.announceTargets() {
		err = c.callProtobufRPC(ctx, to, link.PurposeRPC, methodAnnounce, q, new(clusterpb.AnnounceResponse))
		if err == nil || !isMembershipChangeRetryable(err) {
			return err
		}
	}
	return err
}

// announceTargets returns the peers to announce to: the leader, then the other members, then the join addresses.
func (c *Cluster) announceTargets() []link.Peer {
	var list []link.Peer
	_, leader := c.raft.Load().LeaderWithID()
	add := func(id string) {
		if addr, ok := c.addressOf(id); ok && id != c.NodeID() {
			list = append(list, link.Peer{Addr: addr, NodeID: id})
		}
	}
	if leader != "" {
		add(string(leader))
	}
	for _, s := range c.raftServers() {
		if s.ID != leader {
			add(string(s.ID))
		}
	}
	for _, addr := range c.cfg.Join {
		known := slices.ContainsFunc(list, func(p link.Peer) bool { return p.Addr == addr })
		if !known && addr != c.PeerAddress() {
			list = append(list, link.Peer{Addr: addr})
		}
	}
	return list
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
	if err := c.admitOrForwardMember(ctx, q); err != nil {
		return nil, err
	}
	return &clusterpb.AnnounceResponse{ClusterId: clusterID}, nil
}

// isValidMember reports whether a record is complete and small enough for the log. Every snapshot and every member will
// hold it.
func isValidMember(m *clusterpb.Member) bool {
	for _, addr := range []string{m.GetPeerAddress(), m.GetApiAddress(), m.GetGossipAddress()} {
		if len(addr) > maxAddressBytes {
			return false
		}
	}
	return m.GetId() != "" && len(m.GetId()) <= link.MaxIDBytes && len(m.GetSharedSettings()) <= MaxSharedSettingsBytes &&
		m.GetPeerAddress() != "" &&
		len(m.GetName()) <= MaxNameBytes
}

func (c *Cluster) admitOrForwardMember(ctx context.Context, q *clusterpb.AnnounceRequest) error {
	if _, ok := c.LeaderEpoch(); ok {
		return c.admitMember(ctx, q.GetMember())
	}
	if q.GetForwarded() {
		return ErrNotLeader
	}
	q.Forwarded = true
	return c.tryOnLeader(ctx,
		func(ctx context.Context) error { return c.admitMember(ctx, q.GetMember()) },
		func(ctx context.Context, to link.Peer) error {
			return c.callProtobufRPC(ctx, to, link.PurposeRPC, methodAnnounce, q, new(clusterpb.AnnounceResponse))
		})
}

// markSelfRemoved stops Raft, so that this node starts no elections, and persists the removal.
func (c *Cluster) markSelfRemoved() {
	if err := c.ident.update(func(id *nodeIdentity) { id.Removed = true }); err != nil {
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
