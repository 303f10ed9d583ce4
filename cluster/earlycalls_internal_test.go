package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// member opens the peer port of a node that already belongs to the cluster.
func member(t *testing.T, clusterID string) *link.Link {
	t.Helper()
	l, err := link.Open(link.Config{
		Listen: "127.0.0.1:0", GossipKey: []byte("the key of tests"),
		Identity: func() link.Identity { return link.Identity{NodeID: "member", ClusterID: clusterID} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Errorf("close the member's port: %v", err)
		}
	})
	return l
}

// A member calls a node that does not yet know that it belongs to the cluster.
func TestHandle_WaitsForClusterID(t *testing.T) {
	t.Parallel()
	for name, learn := range map[string]func(*testing.T, *Cluster, *link.Link, func()){
		"at bootstrap": func(t *testing.T, c *Cluster, m *link.Link, call func()) {
			p := &proposedCluster{ClusterID: "ours", Peers: []bootstrapCandidate{
				{ID: "member", Name: "member", PeerAddress: m.Addr()}, c.bootstrap.selfCandidate(),
			}}
			if stored, err := c.bootstrap.acceptClusterProposal(p); stored != p || err != nil {
				t.Fatalf("accept = %v, %v", stored, err)
			}
			call()
			if err := c.identity.update(func(id *nodeIdentity) { id.ClusterID = p.ClusterID }); err != nil {
				t.Fatal(err)
			}
		},
		"at admission": func(t *testing.T, c *Cluster, m *link.Link, call func()) {
			admit := func(context.Context, link.Identity, *clusterpb.AnnounceRequest) (*clusterpb.AnnounceResponse, error) {
				call()
				return &clusterpb.AnnounceResponse{ClusterId: "ours"}, nil
			}
			m.RegisterRPCHandler(methodAnnounce, link.PurposeBootstrap, protoHandler(admit))
			m.Serve()
			members := []*clusterpb.Peer{{Id: "member", PeerAddress: m.Addr()}}
			if in, err := c.bootstrap.join(t.Context(), "ours", members); !in || err != nil {
				t.Fatalf("enter = %v, %v", in, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := openAlone(t, 2)
			c.RegisterRPCHandler("echo",
				func(_ context.Context, _ link.Identity, payload []byte) ([]byte, error) { return payload, nil })
			c.link.Serve()
			m := member(t, "ours")
			responded := make(chan struct{})
			var response []byte
			var failure error
			learn(t, c, m, func() {
				go func() {
					defer close(responded)
					to := link.Peer{Addr: c.PeerAddress(), NodeID: c.NodeID()}
					response, failure = m.CallPeer(t.Context(), to, link.PurposeRPC, "echo", []byte("hello"))
				}()
				for c.PeerConnectionStats().HandlersRunning == 0 { // until the call has arrived and is waiting
					select {
					case <-responded:
						t.Errorf("responded before the node knew its cluster: %q, %v", response, failure)
						return
					case <-time.After(time.Millisecond):
					}
				}
			})
			if err := c.startRaft(); err != nil {
				t.Fatal(err)
			}
			<-responded
			if string(response) != "hello" || failure != nil {
				t.Errorf("call = %q, %v; want the response", response, failure)
			}
		})
	}
}
