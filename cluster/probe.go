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

// probeAll asks every known address where it stands; the answers are by node id,
// those of differently named clusters and of this node itself left out.
func (b *bootstrap) probeAll(ctx context.Context) map[string]*clusterpb.Probe {
	var (
		mu      sync.Mutex
		wg      sync.WaitGroup
		answers = map[string]*clusterpb.Probe{}
	)
	for _, addr := range b.targets() {
		wg.Go(func() {
			a, err := b.probe(ctx, addr)
			if err != nil {
				b.noAnswer(addr, err)
				return
			}
			b.unanswered.answered(addr)
			mu.Lock()
			defer mu.Unlock()
			answers[a.GetPeer().GetId()] = a
		})
	}
	wg.Wait()
	delete(answers, b.self().ID)
	return answers
}

// noAnswer tells operators of an address that stays silent, or that another cluster has.
func (b *bootstrap) noAnswer(addr string, err error) {
	b.c.log.Debug("no answer before bootstrap", "address", addr, "error", err)
	if !slices.Contains(b.c.cfg.Join, addr) {
		return // another node told of it
	}
	why, warn := b.unanswered.failed(addr, err)
	if why != "" {
		b.say("%s does not answer: %s", addr, why)
	}
	if warn {
		b.c.log.Warn("a node of the join list (cluster.join) does not answer", "address", addr, "cause", why)
	}
}

func (b *bootstrap) probe(ctx context.Context, addr string) (*clusterpb.Probe, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a := new(clusterpb.Probe)
	if err := b.c.ask(ctx, link.Peer{Addr: addr}, link.PurposeBootstrap, methodProbe, b.report(), a); err != nil {
		return nil, err
	}
	if a.GetClusterName() != b.c.cfg.ClusterName {
		b.say(
			"the node at %s belongs to a cluster named %q, this one to %q: correct the join list or the name",
			addr,
			a.GetClusterName(),
			b.c.cfg.ClusterName,
		)
		return nil, fmt.Errorf("it belongs to a cluster named %q, this node to %q: change cluster.join or cluster.name",
			a.GetClusterName(), b.c.cfg.ClusterName)
	}
	b.hear(a)
	return a, nil
}

// report says where this node stands.
func (b *bootstrap) report() *clusterpb.Probe {
	id := b.c.ident.get()
	p := &clusterpb.Probe{
		Peer:            toPeer(b.self()),
		ClusterName:     b.c.cfg.ClusterName,
		BootstrapExpect: uint32(b.c.cfg.BootstrapExpect),
		ClusterId:       id.ClusterID,
		Proposal:        toProposal(id.Proposal),
		RunId:           b.c.run,
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	p.Candidates = toPeers(b.candidates)
	for _, k := range b.known {
		if k.progress != "" { // or nodes would keep a dead one known by telling each other of it
			p.Discovered = append(p.Discovered, toPeer(k.candidate))
		}
	}
	return p
}

// hear remembers the nodes without a cluster that a message names, to ask them too.
func (b *bootstrap) hear(m *clusterpb.Probe) {
	if m.GetClusterId() != "" {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.known, func(_ string, k knownPeer) bool { return now.Sub(k.heard) > knownFor })
	for i, peer := range append([]*clusterpb.Peer{m.GetPeer()}, m.GetDiscovered()...) {
		known, old := b.known[peer.GetId()]
		if !wellFormed(&clusterpb.Member{Id: peer.GetId(), Name: peer.GetName(), PeerAddress: peer.GetPeerAddress()}) ||
			peer.GetId() == b.c.NodeID() ||
			(!old && len(b.known) >= maxKnown) ||
			(old && i > 0) {
			continue // at first hand it counts as heard again, at second hand only if it is new
		}
		heard := knownPeer{candidate: fromPeer(peer), heard: now}
		if i == 0 {
			heard.progress = progress(m)
		}
		if !old || heard.progress != known.progress {
			b.spread()
		}
		b.known[peer.GetId()] = heard
	}
}

// progress is the same for a node as long as it has come no further.
func progress(m *clusterpb.Probe) string {
	return fmt.Sprint(fromPeers(m.GetCandidates()), m.GetProposal().GetClusterId())
}

// targets returns the addresses to ask.
func (b *bootstrap) targets() []string {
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
	return slices.DeleteFunc(list, func(a string) bool { return a == b.self().PeerAddress })
}

// self is this node, as a proposal lists it.
func (b *bootstrap) self() candidate {
	return candidate{ID: b.c.NodeID(), Name: b.c.name, PeerAddress: b.c.PeerAddress()}
}
