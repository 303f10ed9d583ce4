package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// Timing and limits of peer discovery.
const (
	probeInterval    = 200 * time.Millisecond // between rounds, plus up to 50% jitter
	minProbeInterval = 10 * time.Millisecond  // between rounds after a state change
	maxFastRounds    = 32                     // limit on probe rounds started early; each full wait allows one more
	probeTimeout     = 2 * time.Second        // per probe
	joinTimeout      = 15 * time.Second       // per join attempt
	maxKnownPeers    = 64                     // remembered nodes without a cluster
	knownPeerTTL     = 30 * time.Second       // since the last contact
)

// bootstrapper drives a node until it belongs to a cluster. DESIGN.md describes the protocol. In short:
//
//  1. The nodes probe each other's state.
//  2. When every join address has responded and all nodes see the same bootstrap_expect candidates, the one with the
//     lowest id proposes them as the cluster.
//  3. Each node stores that proposal durably and never accepts another.
//  4. The cluster exists once a node learns that all candidates have stored it.
type bootstrapper struct {
	c *Cluster

	unreachable *unreachableAddresses // addresses of the join list
	rejections  *unreachableAddresses // clusters that rejected this node, by id

	reasons []string // this round's status messages; guarded by mu

	mu         sync.Mutex // held while storing a proposal, so that only one is accepted
	candidates []bootstrapCandidate
	known      map[string]discoveredPeer
	invited    []string // addresses to probe in addition to Config.Join

	// joining is the id of the cluster that this node is trying to join, or nil. While it is set, the node accepts no
	// proposal. It is written under mu. Handshakes read it without mu, because they must not wait for the disk.
	joining atomic.Pointer[string]

	wakeup     chan struct{} // starts the next round early after a state change
	fastRounds int           // remaining early rounds, limited because misconfigured peers never settle; used by run only

	seenCluster string // id of an existing cluster that responded since this node started, or ""; used by run only
}

type discoveredPeer struct {
	bootstrapCandidate
	lastSeen time.Time
	progress string // bootstrap state that the peer reported; "" if known only through other nodes
}

func newBootstrapper(c *Cluster) *bootstrapper {
	return &bootstrapper{
		c:           c,
		unreachable: newUnreachableAddresses(),
		rejections:  newUnreachableAddresses(),
		known:       map[string]discoveredPeer{},
		wakeup:      make(chan struct{}, 1),
		fastRounds:  maxFastRounds,
	}
}

// run probes peers until this node belongs to a cluster, then returns nil.
func (b *bootstrapper) run(ctx context.Context) error {
	for {
		done, err := b.runProbeRound(ctx)
		if done || err != nil {
			return err
		}
		if err := b.awaitNextProbeRound(ctx); err != nil {
			return err
		}
	}
}

// awaitNextProbeRound waits for the next round.
func (b *bootstrapper) awaitNextProbeRound(ctx context.Context) error {
	rest := time.After(probeInterval + rand.N(probeInterval/2))
	select {
	case <-time.After(minProbeInterval):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	wakeup := b.wakeup
	if b.fastRounds == 0 {
		wakeup = nil
	}
	select {
	case <-wakeup:
		b.fastRounds--
	case <-rest:
		b.fastRounds = min(b.fastRounds+1, maxFastRounds)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// triggerProbeRound starts the next round early.
func (b *bootstrapper) triggerProbeRound() {
	select {
	case b.wakeup <- struct{}{}:
	default: // already signaled
	}
}

// addStatusReason adds a message to the node status that is published after the current probe round.
func (b *bootstrapper) addStatusReason(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reasons = append(b.reasons, fmt.Sprintf(format, args...))
}

// publishStatusReasons publishes the messages of the current probe round in the node's status.
func (b *bootstrapper) publishStatusReasons() {
	b.mu.Lock()
	reasons := b.reasons
	b.reasons = nil
	b.mu.Unlock()
	slices.Sort(reasons) // responses arrive in any order
	b.c.reason.set("%s", strings.Join(slices.Compact(reasons), "; "))
}

// runProbeRound probes all targets once and takes the next step that the responses allow. An error is fatal: the
// identity could not be stored, or the cluster's shared settings differ.
func (b *bootstrapper) runProbeRound(ctx context.Context) (joined bool, err error) {
	defer b.publishStatusReasons()
	round := b.probeAllPeers(ctx)
	responses := round.responses
	for _, a := range responses {
		if p := proposalFromProto(a.GetProposal()); p.hasNode(b.selfCandidate().ID) {
			if _, err := b.acceptClusterProposal(p); err != nil {
				return false, err
			}
		}
	}
	if p := b.c.identity.get().Proposal; p != nil {
		return b.finishIfProposalAccepted(ctx, p, responses)
	}
	clusters := groupPeersByCluster(responses)
	for id := range clusters {
		b.seenCluster = id
		b.setCandidates(nil)
	}
	switch len(clusters) {
	case 0:
		if b.seenCluster == "" {
			return false, b.proposeCluster(round)
		}
		b.addStatusReason("waiting for cluster %s, which no longer responds at the join addresses: start its members, or "+
			"restart this node to form a new cluster", b.seenCluster)
	case 1:
		for id, members := range clusters {
			return b.join(ctx, id, members)
		}
	default:
		b.addStatusReason(
			"the join addresses belong to different clusters (%s): list nodes of one cluster only",
			strings.Join(slices.Sorted(maps.Keys(clusters)), ", "),
		)
	}
	return false, nil
}

// finishIfProposalAccepted finishes the bootstrap once all other candidates have accepted the same proposal. It sends
// the proposal to those that have not.
func (b *bootstrapper) finishIfProposalAccepted(
	ctx context.Context, p *proposedCluster, responses map[string]*clusterpb.Probe,
) (bool, error) {
	var missing []string
	for _, peer := range p.Peers {
		if peer.ID == b.selfCandidate().ID {
			continue
		}
		a, responded := responses[peer.ID]
		switch agreed := cmp.Or(a.GetClusterId(), a.GetProposal().GetClusterId()); {
		case responded && agreed == p.ClusterID:
			continue
		case responded && agreed != "":
			b.addStatusReason(
				"node %s accepted cluster %s and this node accepted %s, so neither can form: stop these nodes, empty their data "+
					"directories and restart them",
				peer.ID,
				agreed,
				p.ClusterID,
			)
			return false, nil
		case responded:
			b.sendClusterProposal(ctx, peer, p)
		}
		missing = append(missing, peer.PeerAddress)
	}
	if len(missing) > 0 {
		b.addStatusReason("waiting for %s to agree to cluster %s", strings.Join(missing, ", "), p.ClusterID)
		return false, nil
	}
	return true, b.c.identity.update(func(id *nodeIdentity) { id.ClusterID = p.ClusterID })
}

// sendClusterProposal sends the proposal to a node that has none. The next round observes the result.
func (b *bootstrapper) sendClusterProposal(ctx context.Context, to bootstrapCandidate, p *proposedCluster) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var a clusterpb.AcceptResponse
	err := b.c.callProtobufRPC(
		ctx,
		link.Peer{Addr: to.PeerAddress, NodeID: to.ID},
		link.PurposeBootstrap,
		methodAccept,
		&clusterpb.AcceptRequest{Proposal: proposalToProto(p)},
		&a,
	)
	if err != nil {
		b.c.log.Debug("cannot send the bootstrap proposal", "member", to.ID, "address", to.PeerAddress, "error", err)
	}
}

// groupPeersByCluster groups the responding nodes by the cluster they belong to.
func groupPeersByCluster(responses map[string]*clusterpb.Probe) map[string][]*clusterpb.Peer {
	clusters := map[string][]*clusterpb.Peer{}
	for _, a := range responses {
		if id := a.GetClusterId(); id != "" {
			clusters[id] = append(clusters[id], a.GetPeer())
		}
	}
	return clusters
}

// join tries to join an existing cluster through any of its nodes. Meanwhile this node accepts no proposal, because it
// could end up in two clusters.
func (b *bootstrapper) join(ctx context.Context, clusterID string, members []*clusterpb.Peer) (bool, error) {
	if !b.tryMarkJoining(clusterID) {
		return false, nil // a proposal was accepted in the meantime
	}
	defer b.clearJoining()
	for _, m := range members {
		err := b.joinVia(ctx, clusterID, m)
		if err == nil {
			b.c.joined.Store(true)
			return true, b.c.identity.update(func(id *nodeIdentity) { id.ClusterID = clusterID })
		}
		if errors.Is(err, ErrSettingsMismatch) {
			return false, err // settings cannot change without a restart
		}
		b.addStatusReason("cannot join cluster %s at %s: %v", clusterID, m.GetPeerAddress(), err)
		if cause, warn := b.rejections.recordFailure(clusterID, err); warn {
			b.c.log.Warn("cannot join the cluster", "address", m.GetPeerAddress(), "cause", cause)
		}
	}
	return false, nil
}

// tryMarkJoining makes this node reject bootstrap proposals while it tries to join clusterID. It returns false if the
// node has already accepted a proposal.
func (b *bootstrapper) tryMarkJoining(clusterID string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c.identity.get().Proposal != nil {
		return false
	}
	b.joining.Store(&clusterID)
	return true
}

func (b *bootstrapper) clearJoining() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.joining.Store(nil)
}

func (b *bootstrapper) joinVia(ctx context.Context, clusterID string, member *clusterpb.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	var a clusterpb.AnnounceResponse
	err := b.c.callProtobufRPC(
		ctx,
		link.Peer{Addr: member.GetPeerAddress(), NodeID: member.GetId()},
		link.PurposeBootstrap,
		methodAnnounce,
		b.c.newAnnounceRequest(),
		&a,
	)
	if err == nil && a.GetClusterId() != clusterID {
		err = newError(CodeConflict, "the response is from cluster %s", a.GetClusterId())
	}
	return err
}

// proposeCluster proposes a cluster if no other can exist or be forming, all nodes agree on the candidates, and this
// node has the lowest id.
func (b *bootstrapper) proposeCluster(round probeRound) error {
	expect := b.c.cfg.BootstrapExpect
	list := b.selectInitialMembers(round.responses)
	forming := "" // a node that has accepted a proposal without this node
	for id, a := range round.responses {
		if a.GetProposal() != nil {
			forming = max(forming, id)
		}
	}
	if forming != "" || len(round.missing) > 0 {
		b.setCandidates(nil) // keeps the other nodes from proposing, too
	} else {
		b.setCandidates(list)
	}
	switch {
	case expect == 0:
		b.addStatusReason("waiting for a cluster to join at %s", strings.Join(b.c.cfg.Join, ", "))
		return nil
	case forming != "":
		b.addStatusReason("waiting to join the cluster that node %s is forming", forming)
		return nil
	case len(list) < expect:
		b.addStatusReason("waiting for %d nodes to found a cluster, %d are here", expect, len(list))
		return nil
	case len(round.missing) > 0:
		b.addStatusReason("waiting for %s: a new cluster forms only when every address in cluster.join responds",
			strings.Join(round.missing, ", "))
		return nil
	case list[0].ID != b.selfCandidate().ID:
		b.addStatusReason("waiting for node %s to propose a cluster", list[0].ID)
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(round.responses)) {
		a := round.responses[id]
		if int(a.GetBootstrapExpect()) == expect && !slices.Equal(candidatesFromProto(a.GetCandidates()), list) {
			b.addStatusReason("waiting for node %s to see the same %d nodes", id, expect)
			return nil
		}
	}
	_, err := b.acceptClusterProposal(&proposedCluster{ClusterID: newRandomID(), Peers: list})
	return err
}

// setCandidates sets the candidates that this node reports to the others; nil means that it objects to a new cluster.
func (b *bootstrapper) setCandidates(list []bootstrapCandidate) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.candidates, list) {
		b.candidates = list
		b.triggerProbeRound()
	}
}

// selectInitialMembers returns the nodes with which this node would form a cluster: the lowest ids among itself and the
// responders that have no proposal or cluster.
func (b *bootstrapper) selectInitialMembers(responses map[string]*clusterpb.Probe) []bootstrapCandidate {
	expect := b.c.cfg.BootstrapExpect
	list := []bootstrapCandidate{b.selfCandidate()}
	for id, a := range responses {
		switch {
		case a.GetProposal() != nil || a.GetClusterId() != "":
		case int(a.GetBootstrapExpect()) != expect:
			b.c.log.Warn(
				"cannot form a cluster with a node whose cluster.bootstrap_expect differs: use the same value on all nodes",
				"member",
				id,
				"address",
				a.GetPeer().GetPeerAddress(),
				"bootstrap_expect",
				a.GetBootstrapExpect(),
				"here",
				expect,
			)
		default:
			list = append(list, candidateFromProto(a.GetPeer()))
		}
	}
	slices.SortFunc(list, func(x, y bootstrapCandidate) int { return cmp.Compare(x.ID, y.ID) })
	return list[:min(len(list), max(expect, 1))]
}

// acceptClusterProposal stores p unless a proposal is already stored, and returns the stored one. It returns nil if p
// is invalid or this node is joining a cluster.
func (b *bootstrapper) acceptClusterProposal(p *proposedCluster) (*proposedCluster, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id := b.c.identity.get()
	if id.Proposal != nil || id.ClusterID != "" {
		return id.Proposal, nil
	}
	if b.joining.Load() != nil {
		return nil, nil
	}
	if err := b.validateClusterProposal(p); err != nil {
		b.c.log.Warn("rejected a bootstrap proposal; waiting for the next one",
			"error", err)
		return nil, nil
	}
	if err := b.c.identity.update(func(id *nodeIdentity) { id.Proposal = p }); err != nil {
		return nil, err
	}
	b.triggerProbeRound()
	b.c.log.Info("accepted a bootstrap proposal", "cluster", p.ClusterID, "nodes", len(p.Peers))
	return p, nil
}

// validateClusterProposal checks a proposal against this node's configuration.
func (b *bootstrapper) validateClusterProposal(p *proposedCluster) error {
	switch {
	case p.ClusterID == "" || len(p.ClusterID) > link.MaxIDBytes:
		return fmt.Errorf("its cluster id has %d bytes, must have 1 to %d", len(p.ClusterID), link.MaxIDBytes)
	case len(p.Peers) != b.c.cfg.BootstrapExpect:
		return fmt.Errorf("it lists %d nodes, bootstrap_expect is %d here", len(p.Peers), b.c.cfg.BootstrapExpect)
	case !slices.Contains(p.Peers, b.selfCandidate()):
		return errors.New("it does not list this node with its current name and address")
	}
	return nil
}
