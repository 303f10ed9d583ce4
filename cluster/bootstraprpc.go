package cluster

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// serveProbe responds with this node's bootstrap state.
func (b *bootstrapper) serveProbe(_ context.Context, from link.Identity, q *clusterpb.Probe) (*clusterpb.Probe, error) {
	if q.GetPeer().GetId() != from.NodeID {
		return nil, newError(CodeInvalid, "the probe's node id differs from the authenticated one")
	}
	if q.GetClusterName() == b.c.cfg.ClusterName && b.c.ClusterID() == "" {
		b.recordDiscoveredPeers(q)
	}
	return b.localBootstrapState(), nil
}

// serveClusterProposal stores a proposal.
func (b *bootstrapper) serveClusterProposal(
	_ context.Context, from link.Identity, q *clusterpb.AcceptRequest,
) (*clusterpb.AcceptResponse, error) {
	p := proposalFromProto(q.GetProposal())
	if !p.hasNode(from.NodeID) {
		return nil, newError(CodeInvalid, "the proposal does not list the node that sent it")
	}
	stored, err := b.acceptClusterProposal(p)
	if err != nil {
		b.c.failFatally(err)
		return nil, err
	}
	return &clusterpb.AcceptResponse{Proposal: proposalToProto(stored)}, nil
}

// serveJoinInvitation adds the address of an inviting cluster to the probe targets.
func (b *bootstrapper) serveJoinInvitation(
	_ context.Context, _ link.Identity, q *clusterpb.InviteRequest,
) (*clusterpb.InviteResponse, error) {
	if q.GetClusterName() != b.c.cfg.ClusterName {
		return nil, newError(
			CodeConflict,
			"the node belongs to a cluster named %q, not %q",
			b.c.cfg.ClusterName,
			q.GetClusterName(),
		)
	}
	if id := b.c.ClusterID(); id != "" && id != q.GetClusterId() {
		return nil, newError(CodeConflict, "the node belongs to cluster %s already", id)
	}
	if len(q.GetPeerAddress()) > maxAddressBytes {
		return nil, newError(CodeInvalid, "the address has %d bytes, at most %d", len(q.GetPeerAddress()), maxAddressBytes)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.invited, q.GetPeerAddress()) && len(b.invited) < maxKnownPeers {
		b.invited = append(b.invited, q.GetPeerAddress())
	}
	return &clusterpb.InviteResponse{NodeId: b.c.NodeID()}, nil
}

func candidateToProto(p bootstrapCandidate) *clusterpb.Peer {
	return &clusterpb.Peer{Id: p.ID, Name: p.Name, PeerAddress: p.PeerAddress}
}

func candidateFromProto(p *clusterpb.Peer) bootstrapCandidate {
	return bootstrapCandidate{ID: p.GetId(), Name: p.GetName(), PeerAddress: p.GetPeerAddress()}
}

func candidatesToProto(list []bootstrapCandidate) []*clusterpb.Peer {
	out := make([]*clusterpb.Peer, 0, len(list))
	for _, p := range list {
		out = append(out, candidateToProto(p))
	}
	return out
}

func candidatesFromProto(list []*clusterpb.Peer) []bootstrapCandidate {
	out := make([]bootstrapCandidate, 0, len(list))
	for _, p := range list {
		out = append(out, candidateFromProto(p))
	}
	return out
}

func proposalToProto(p *proposedCluster) *clusterpb.Proposal {
	if p == nil {
		return nil
	}
	return &clusterpb.Proposal{ClusterId: p.ClusterID, Peers: candidatesToProto(p.Peers)}
}

// proposalFromProto returns nil for no proposal.
func proposalFromProto(p *clusterpb.Proposal) *proposedCluster {
	if p == nil {
		return nil
	}
	return &proposedCluster{ClusterID: p.GetClusterId(), Peers: candidatesFromProto(p.GetPeers())}
}
