package cluster

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// A voter keeps voting until its removal from the configuration. Otherwise a leader crash in between could leave the
// others without a quorum forever.
func TestRemoveMember_VotesUntilConfigurationChanges(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 1)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitLeading(t, c)
	c.table.remove(c.NodeID())
	if _, removed, _ := c.ensureRegisteredAsMember(t.Context()); removed {
		t.Error("a node that is still in the configuration takes itself for removed")
	}
}

// Autopilot found the node eligible just before it was removed.
func TestAutopilot_DoesNotPromoteRemovedNode(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 1)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitLeading(t, c)
	r := autopilotRaft{c.raft.Load(), c, t.Context()}
	if err := r.AddVoter("gone", "127.0.0.1:1", 0, 0).Error(); err == nil {
		t.Error("a node that is no member was given a vote")
	}
	if servers := c.raftServers(); len(servers) != 1 {
		t.Errorf("the configuration is %v, want this node alone", servers)
	}
}

// The leader stops while it executes a forwarded change, which may or may not have taken effect.
func TestCallProtobufRPC_PeerStopsDuringCall(t *testing.T) {
	t.Parallel()
	caller, peer := openAlone(t, 3), openAlone(t, 3)
	executing, stopped := make(chan struct{}), make(chan error, 1)
	peer.link.RegisterRPCHandler("hang", link.PurposeBootstrap,
		func(ctx context.Context, _ link.Identity, _ []byte) ([]byte, error) {
			close(executing)
			<-ctx.Done()
			return nil, ctx.Err()
		})
	peer.link.Serve()
	go func() {
		<-executing
		stopped <- peer.Shutdown(t.Context())
	}()
	err := caller.callProtobufRPC(t.Context(), link.Peer{Addr: peer.PeerAddress()}, link.PurposeBootstrap, "hang",
		new(clusterpb.ChangeRequest), new(clusterpb.ChangeRequest))
	if !errors.Is(err, ErrOutcomeUnknown) {
		t.Fatalf("got %v, want ErrOutcomeUnknown", err)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

// A peer that is stopping rejects a call without executing it, so the change can be sent to the next leader.
func TestFromRPCError_RejectedCallIsRetryable(t *testing.T) {
	t.Parallel()
	rejected := errors.Join(link.ErrUnreachable, link.NewCallError(link.CodeClosing, ""))
	if err := fromRPCError(rejected); !isMembershipChangeRetryable(err) {
		t.Errorf("%v is not retried", err)
	}
}

// A node's announced record goes into the log.
func TestAnnounce_LimitsFieldLengths(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", maxAddressBytes+1)
	good := func() *clusterpb.Member {
		return &clusterpb.Member{Id: "id", Name: "name", PeerAddress: long[1:], ApiAddress: long[1:], GossipAddress: long[1:]}
	}
	if !isValidMember(good()) {
		t.Error("a record at the limits is rejected")
	}
	for what, spoil := range map[string]func(*clusterpb.Member){
		"no id":         func(m *clusterpb.Member) { m.Id = "" },
		"long id":       func(m *clusterpb.Member) { m.Id = long },
		"long name":     func(m *clusterpb.Member) { m.Name = long },
		"no address":    func(m *clusterpb.Member) { m.PeerAddress = "" },
		"long address":  func(m *clusterpb.Member) { m.PeerAddress = long },
		"long API's":    func(m *clusterpb.Member) { m.ApiAddress = long },
		"long gossip's": func(m *clusterpb.Member) { m.GossipAddress = long },
	} {
		m := good()
		spoil(m)
		if isValidMember(m) {
			t.Errorf("%s: accepted", what)
		}
	}
}

// The first peer that a returning node tries has been removed, and responds without running Raft.
func TestAnnounce_SkipsRemovedPeer(t *testing.T) {
	t.Parallel()
	leader, removed, returning := openAlone(t, 1), openAlone(t, 1), openAlone(t, 1)
	if err := leader.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitLeading(t, leader)
	returning.cfg.Join = []string{removed.PeerAddress(), leader.PeerAddress()}
	for _, c := range []*Cluster{removed, returning} {
		err := c.identity.update(func(id *nodeIdentity) { id.ClusterID, id.Removed = leader.ClusterID(), c == removed })
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	testutil.Eventually(t, "the returning node's record", func() bool {
		return leader.table.get(returning.NodeID()) != nil
	})
}

// A leaving node gives up after ErrQuorum, so voters that are merely slow must cause another error.
func TestLeave_RetriesAfterProbeTimeout(t *testing.T) {
	t.Parallel()
	c := openAlone(t, 1)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	voters := []string{"a", "b", "c", "d"}
	for _, id := range voters {
		c.peers.recordAnnouncement(&clusterpb.Member{Id: id, PeerAddress: silent.Addr().String()})
	}
	if _, err := c.checkVoterMayLeave(t.Context(), "a", voters); err == nil || errors.Is(err, ErrQuorum) {
		t.Errorf("got %v, want an error other than ErrQuorum", err)
	}
}
