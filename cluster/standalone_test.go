package cluster_test

import (
	"errors"
	"net"
	"testing"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// standalone returns the configuration of a standalone node. Its ports are already in use.
func standalone(t *testing.T) cluster.Config {
	t.Helper()
	cfg := testConfig(t)
	cfg.Standalone, cfg.GossipKeys = true, nil
	cfg.PeerListen, cfg.GossipListen = reservedKeys(t), reservedKeys(t)
	return cfg
}

// reservedKeys returns an address on which the test itself listens.
func reservedKeys(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// The node becomes leader, keeps its log across restarts, and lets no node join.
func TestStandalone_OpensNoPort(t *testing.T) {
	t.Parallel()
	n := open(t, nil, standalone(t)).start()
	write(t, 1, n)
	waitReady(t, n)
	members := n.Members()
	if len(members) != 1 || !members[0].Leader || !members[0].Healthy || members[0].PeerAddress != "" ||
		members[0].GossipAddress != "" {
		t.Errorf("members: %+v", members)
	}
	if err := n.AddMember(t.Context(), testutil.ReserveAddress(t)); !errors.Is(err, cluster.ErrConflict) {
		t.Errorf("join: %v, want ErrConflict", err)
	}
	n.kill()
	n.reopen()
	n.start()
	write(t, 2, n)
	if !n.sm.has(1) {
		t.Error("what was written before the restart is lost")
	}
}

// The directory of a single-node cluster works in standalone mode, and vice versa. That of a multi-node cluster's
// member is rejected and left unchanged.
func TestStandalone_SwitchesMode(t *testing.T) {
	t.Parallel()
	n := open(t, nil, standalone(t)).start()
	write(t, 1, n)
	n.kill()

	inCluster := testConfig(t)
	inCluster.Dir, inCluster.PeerListen = n.cfg.Dir, testutil.ReserveAddress(t)
	alone := n.cfg
	n.cfg = inCluster
	n.reopen()
	n.start()
	write(t, 2, n)
	n.kill()

	n.cfg = alone
	n.reopen()
	n.start()
	write(t, 3, n)
	n.kill()

	n.cfg = inCluster
	n.reopen()
	n.start()
	cfg := testConfig(t)
	cfg.Join, cfg.BootstrapExpect = []string{n.PeerAddress()}, 0
	second := open(t, nil, cfg).start()
	waitReady(t, n, second)
	n.kill()
	if c, err := cluster.Open(alone, new(register)); !errors.Is(err, cluster.ErrInvalid) {
		t.Errorf("directory of a multi-node cluster's member: %v, want ErrInvalid", err)
		if err == nil {
			_ = c.Shutdown(t.Context())
		}
	}
	n.reopen()
	n.start()
	write(t, 4, n, second)
	for _, v := range []uint64{1, 2, 3} {
		if !n.sm.has(v) {
			t.Errorf("%d is lost", v)
		}
	}
}

func TestStandalone_RejectsPeerSettings(t *testing.T) {
	t.Parallel()
	cfg := standalone(t)
	cfg.Join = []string{"127.0.0.1:1"}
	if err := cfg.Validate(); err == nil {
		t.Error("a standalone node with a join address is valid")
	}
}
