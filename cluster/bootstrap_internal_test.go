package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
)

// openAlone opens a node that expects n nodes at bootstrap. It is shut down when the test ends.
func openAlone(t *testing.T, n int) *Cluster {
	t.Helper()
	cfg := DefaultConfig()
	cfg.Dir, cfg.BootstrapExpect = t.TempDir(), n
	cfg.PeerListen, cfg.GossipListen = "127.0.0.1:0", "127.0.0.1:0"
	cfg.GossipKeys = [][]byte{[]byte("the key of tests")}
	cfg.Logger = slog.New(slog.DiscardHandler)
	cfg.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	c, err := Open(cfg, new(recordingFSM))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if err := c.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return c
}

// awaitLeading waits until c leads.
func awaitLeading(t *testing.T, c *Cluster) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if _, ok := c.LeaderEpoch(); ok {
			return
		}
	}
	t.Fatal("the node does not lead")
}

// With two nodes of one id, from a copied data directory, every response looks like a state change.
func TestBootstrap_LimitsFastRounds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBootstrapper(nil)
		rounds := func(d time.Duration) (n int) {
			for end := time.Now().Add(d); time.Now().Before(end); n++ {
				b.triggerProbeRound()
				if err := b.awaitNextProbeRound(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			return n
		}
		if n, want := rounds(maxFastRounds*minProbeInterval), maxFastRounds; n != want {
			t.Errorf("%d rounds at first, want %d: a state change starts a round early", n, want)
		}
		if n, most := rounds(time.Minute), int(2*time.Minute/probeInterval); n > most {
			t.Errorf("%d rounds in a minute of nothing but news, want at most %d", n, most)
		}
	})
}

// Nodes must not keep a dead peer known forever by reporting it to each other.
func TestBootstrap_ExpiresDeadPeer(t *testing.T) {
	t.Parallel()
	b := openAlone(t, 3).bootstrap
	dead := bootstrapCandidate{ID: "dead", Name: "dead", PeerAddress: "127.0.0.1:1"}
	other := &clusterpb.Probe{
		Peer:       candidateToProto(bootstrapCandidate{ID: "other", Name: "other", PeerAddress: "127.0.0.1:2"}),
		Discovered: candidatesToProto([]bootstrapCandidate{dead}),
	}
	wantReported := func(want bool, when string) {
		t.Helper()
		got := false
		for _, p := range b.localBootstrapState().Discovered {
			got = got || p.Id == dead.ID
		}
		if got != want {
			t.Errorf("%s: reported to others = %v, want %v", when, got, want)
		}
	}
	b.recordDiscoveredPeers(other)
	if _, known := b.known[dead.ID]; !known {
		t.Error("it is not probed")
	}
	wantReported(false, "learned from another node")
	b.recordDiscoveredPeers(&clusterpb.Probe{Peer: candidateToProto(dead)})
	wantReported(true, "direct contact")
	k := b.known[dead.ID]
	k.lastSeen = k.lastSeen.Add(-knownPeerTTL - time.Second)
	b.known[dead.ID] = k
	b.recordDiscoveredPeers(other)
	wantReported(false, "long dead, but still reported by another node")
}

// A joining node accepts no proposal, because both could succeed.
func TestBootstrap_RejectsProposalWhileJoining(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 2)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	entered := make(chan bool, 1)
	go func() {
		in, _ := c.bootstrap.join(ctx, "existing", []*clusterpb.Peer{{Id: "member", PeerAddress: silent.Addr().String()}})
		entered <- in
	}()
	conn, err := silent.Accept() // the join request is pending
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	p := &proposedCluster{
		ClusterID: "other",
		Peers:     []bootstrapCandidate{{ID: "0", Name: "0", PeerAddress: "127.0.0.1:1"}, c.bootstrap.selfCandidate()},
	}
	if stored, err := c.bootstrap.acceptClusterProposal(p); stored != nil || err != nil ||
		c.identity.get().Proposal != nil {
		t.Errorf("accept while joining = %v, %v; want a rejection", stored, err)
	}
	cancel()
	if <-entered {
		t.Error("the node joined without being admitted")
	}
	if stored, err := c.bootstrap.acceptClusterProposal(p); stored != p || err != nil {
		t.Errorf("accept afterwards = %v, %v; want the proposal", stored, err)
	}
	if in, err := c.bootstrap.join(t.Context(), "existing", nil); in || err != nil {
		t.Errorf("enter after a proposal was agreed to = %v, %v; want false", in, err)
	}
}

// raft.BootstrapCluster stored the term but not the configuration.
func TestSeed_ResumesAfterCrash(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 1)
	p := &proposedCluster{ClusterID: "made", Peers: []bootstrapCandidate{c.bootstrap.selfCandidate()}}
	if err := c.identity.update(func(id *nodeIdentity) { id.ClusterID, id.Proposal = p.ClusterID, p }); err != nil {
		t.Fatal(err)
	}
	if err := c.store.StableStore().SetUint64([]byte("CurrentTerm"), 1); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitLeading(t, c)
}

// The node joined a cluster while holding the proposal of a failed bootstrap.
func TestSeed_IgnoresProposalOfOtherCluster(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 1)
	p := &proposedCluster{ClusterID: "never made", Peers: []bootstrapCandidate{c.bootstrap.selfCandidate()}}
	if err := c.identity.update(func(id *nodeIdentity) { id.ClusterID, id.Proposal = "joined", p }); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if servers := c.raftServers(); len(servers) != 0 {
		t.Errorf("the configuration is %v, want none before the cluster sends one", servers)
	}
}

// Raft or gossip that starts while the node is stopping would keep running.
func TestStart_AbortsDuringShutdown(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 1)
	if err := c.identity.update(func(id *nodeIdentity) { id.ClusterID = "ours" }); err != nil {
		t.Fatal(err)
	}
	c.cancel() // Shutdown has run and found neither
	if err := c.startRaft(); err == nil || c.raft.Load().State() != raft.Shutdown {
		t.Errorf("Raft: got %v, and it is %v", err, c.raft.Load().State())
	}
	if err := c.startGossip(); err == nil || !errors.Is(c.gossip.Load().SetMeta(t.Context(), nil), gossip.ErrShutdown) {
		t.Errorf("gossip: got %v, and it runs", err)
	}
}
