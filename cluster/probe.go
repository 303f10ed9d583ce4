package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// probeRound is the result of probing every known address once.
type probeRound struct {
	// responses are by node id. They omit this node and nodes of differently named clusters.
	responses map[string]*clusterpb.Probe
	// missing lists the addresses behind which a cluster may exist: join addresses that did not resolve or respond, and
	// nodes that were discovered too late for this round.
	missing []string
}

// probeAllPeers probes every known address.
func (b *bootstrapper) probeAllPeers(ctx context.Context) probeRound {
	var (
		mu     sync.Mutex
		wg     sync.WaitGroup
		round  = probeRound{responses: map[string]*clusterpb.Probe{}}
		probed = b.addressesToProbe()
	)
	for _, addr := range probed {
		wg.Go(func() {
			responses, err := b.probeEachIP(ctx, addr)
			if err != nil {
				b.reportUnreachable(addr, err)
			} else {
				b.unreachable.recordSuccess(addr)
			}
			mu.Lock()
			defer mu.Unlock()
			for _, a := range responses {
				round.responses[a.GetPeer().GetId()] = a
			}
			if err != nil && slices.Contains(b.c.cfg.Join, addr) {
				round.missing = append(round.missing, addr)
			}
		})
	}
	wg.Wait()
	delete(round.responses, b.selfCandidate().ID)
	for _, addr := range b.addressesToProbe() {
		if !slices.Contains(probed, addr) {
			round.missing = append(round.missing, addr)
		}
	}
	slices.Sort(round.missing)
	return round
}

// probeEachIP probes all IP addresses of addr (host:port) and returns the responses. It also returns an error unless
// all IPv4 addresses or all IPv6 addresses responded. One family is enough, because a node with both may listen on one.
func (b *bootstrapper) probeEachIP(ctx context.Context, addr string) ([]*clusterpb.Probe, error) {
	targets, err := b.c.resolveAddress(ctx, addr)
	if err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	responses, errs := make([]*clusterpb.Probe, len(targets)), make([]error, len(targets))
	for i, target := range targets {
		wg.Go(func() { responses[i], errs[i] = b.probe(ctx, target.String()) })
	}
	wg.Wait()
	responses = slices.DeleteFunc(responses, func(a *clusterpb.Probe) bool { return a == nil })
	errByIs4 := map[bool]error{}
	for i, target := range targets {
		if errs[i] != nil && len(targets) > 1 {
			errs[i] = fmt.Errorf("%s: %s", target, describeConnError(errs[i]))
		}
		errByIs4[target.Addr().Is4()] = cmp.Or(errByIs4[target.Addr().Is4()], errs[i])
	}
	if slices.Contains(slices.Collect(maps.Values(errByIs4)), nil) {
		return responses, nil
	}
	return responses, cmp.Or(errs...)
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
	id := b.c.identity.get()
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
		member := &clusterpb.Member{Id: peer.GetId(), Name: peer.GetName(), PeerAddress: peer.GetPeerAddress()}
		if !isValidMember(member) || peer.GetId() == b.c.NodeID() {
			continue
		}
		if !old && len(b.known) >= maxKnownPeers {
			continue
		}
		if old && i > 0 {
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
	if p := b.c.identity.get().Proposal; p != nil {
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
