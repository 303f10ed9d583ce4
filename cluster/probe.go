package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// probeAllPeers probes every known address and returns the responses by node id. It omits this node and nodes of
// differently named clusters.
func (b *bootstrapper) probeAllPeers(ctx context.Context) map[string]*clusterpb.Probe {
	var (
		mu        sync.Mutex
		wg        sync.WaitGroup
		responses = map[string]*clusterpb.Probe{}
	)
	for _, addr := range b.addressesToProbe() {
		wg.Go(func() {
			a, err := b.probe(ctx, addr)
			if err != nil {
				b.reportUnreachable(addr, err)
				return
			}
			b.unreachable.recordSuccess(addr)
			mu.Lock()
			defer mu.Unlock()
			responses[a.GetPeer().GetId()] = a
		})
	}
	wg.Wait()
	delete(responses, b.selfCandidate().ID)
	return responses
}

// reportUnreachable reports a join address that keeps failing or belongs to another cluster.
func (b *bootstrapper) reportUnreachable(addr string, err error) {
	b.c.log.Debug("bootstrap probe failed", "address", addr, "error", err)
	if !slices.Contains(b.c.cfg.Join, addr) {
		return // learned from another node
	}
	cause, warn := b.unreachable.recordFailure(addr, err)
	if cause != "" {
		b.addStatusReason("%s is unreachable: %s", addr, cause)
	}
	if warn {
		b.c.log.Warn("a node of the join list (cluster.join) is unreachable", "address", addr, "cause", cause)
	}
}

func (b *bootstrapper) probe(ctx context.Context, addr string) (*clusterpb.Probe, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a := new(clusterpb.Probe)
	if err := b.c.callProtobufRPC(ctx, link.Peer{Addr: addr}, link.PurposeBootstrap, methodProbe, b.localBootstrapState(),
		a); err != nil {
		return nil, err
	}
	if a.GetClusterName() != b.c.cfg.ClusterName {
		b.addStatusReason(
			"the node at %s belongs to a cluster named %q, this one to %q: correct the join list or the name",
			addr,
			a.GetClusterName(),
			b.c.cfg.ClusterName,
		)
		return nil, fmt.Errorf("it belongs to a cluster named %q, this node to %q: change cluster.join or cluster.name",
			a.GetClusterName(), b.c.cfg.ClusterName)
	}
	b.recordDiscoveredPeers(a)
	return a, nil
}

// localBootstrapState returns this node's bootstrap state.
func (b *bootstrapper) localBootstrapState() *clusterpb.Probe {
	id := b.c.ident.get()
	p := &clusterpb.Probe{
		Peer:            candidateToProto(b.selfCandidate()),
		ClusterName:     b.c.cfg.ClusterName,
		BootstrapExpect: uint32(b.c.cfg.BootstrapExpect),
		ClusterId:       id.ClusterID,
		Proposal:        proposalToProto(id.Proposal),
		RunId:           b.c.runID,
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	p.Candidates = candidatesToProto(b.candidates)
	for _, k := range b.known {
		if k.progress != "" { // direct contacts only, or a dead node would never expire
			p.Discovered = append(p.Discovered, candidateToProto(k.bootstrapCandidate))
		}
	}
	return p
}

// recordDiscoveredPeers remembers the nodes without a cluster that the probe message m lists, so that they are probed
// too.
func (b *bootstrapper) recordDiscoveredPeers(m *clusterpb.Probe) {
	if m.GetClusterId() != "" {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.known, func(_ string, k discoveredPeer) bool { return now.Sub(k.lastSeen) > knownPeerTTL })
	for i, peer := range append([]*clusterpb.Peer{m.GetPeer()}, m.GetDiscovered()...) {
		known, old := b.known[peer.GetId()]
		if !isValidMember(&clusterpb.Member{Id: peer.GetId(), Name: peer.GetName(), PeerAddress: peer.GetPeerAddress()}) ||
			peer.GetId() == b.c.NodeID() ||
			(!old && len(b.known) >= maxKnownPeers) ||
			(old && i > 0) {
			continue // only direct contact refreshes a known node
		}
		peerInfo := discoveredPeer{bootstrapCandidate: candidateFromProto(peer), lastSeen: now}
		if i == 0 {
			peerInfo.progress = probeSummary(m)
		}
		if !old || peerInfo.progress != known.progress {
			b.triggerProbeRound()
		}
		b.known[peer.GetId()] = peerInfo
	}
}

// probeSummary summarizes a node's bootstrap state, for detecting changes.
func probeSummary(m *clusterpb.Probe) string {
	return fmt.Sprint(candidatesFromProto(m.GetCandidates()), m.GetProposal().GetClusterId())
}

// addressesToProbe returns the addresses to probe.
func (b *bootstrapper) addressesToProbe() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := append(slices.Clone(b.c.cfg.Join), b.invited...)
	for _, k := range b.known {
		list = append(list, k.PeerAddress)
	}
	if p := b.c.ident.get().Proposal; p != nil {
		for _, peer := range p.Peers {
			list = append(list, peer.PeerAddress)
		}
	}
	slices.Sort(list)
	list = slices.Compact(list)
	return slices.DeleteFunc(list, func(a string) bool { return a == b.selfCandidate().PeerAddress })
}

// selfCandidate returns this node as a candidate.
func (b *bootstrapper) selfCandidate() bootstrapCandidate {
	return bootstrapCandidate{ID: b.c.NodeID(), Name: b.c.name, PeerAddress: b.c.PeerAddress()}
}
