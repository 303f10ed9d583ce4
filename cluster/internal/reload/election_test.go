package reload_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/reload"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// timeout and all other durations in this file pass on synctest's clock.
const timeout = 500 * time.Millisecond

type node struct {
	*raft.Raft
	addr raft.ServerAddress
}

// startNodes starts three voters with election timers.
func startNodes(t *testing.T, network *transporttest.Network) []node {
	t.Helper()
	voters := raft.Configuration{Servers: []raft.Server{
		{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"},
	}}
	var nodes []node
	for _, voter := range voters.Servers {
		cfg := raft.DefaultConfig()
		cfg.LocalID = voter.ID
		cfg.Logger = hclog.NewNullLogger()
		reload.SetTimeouts(cfg, timeout)
		store := raft.NewInmemStore()
		transport := network.Join(voter.Address)
		r, err := raft.NewRaft(cfg, &raft.MockFSM{}, store, store, raft.NewDiscardSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Shutdown().Error() })
		if err := r.BootstrapCluster(voters).Error(); err != nil {
			t.Fatal(err)
		}
		go func() {
			if err := reload.New(r).RunElectionTimer(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		nodes = append(nodes, node{r, voter.Address})
	}
	return nodes
}

func (n node) leads() bool { return n.State() == raft.Leader }

// awaitLeader waits until all nodes follow one of them.
func awaitLeader(t *testing.T, nodes []node) (leader node, followers []node) {
	t.Helper()
	testutil.Eventually(t, "one leader", func() bool {
		i := slices.IndexFunc(nodes, node.leads)
		if i < 0 {
			return false
		}
		leader = nodes[i]
		followers = slices.Delete(slices.Clone(nodes), i, i+1)
		return !slices.ContainsFunc(followers, func(n node) bool {
			return n.Leader() != leader.addr || n.LastIndex() != leader.LastIndex()
		})
	})
	return leader, followers
}

func TestElectionTimer_BoundsFailover(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		oneFollowerLags bool
		limit           time.Duration
	}{
		"equal logs": {false, timeout * 3 / 2},
		// The follower with the longer log may time out first. Raft then delays its second try by up to 2 timeouts.
		"one follower lags": {true, timeout * 7 / 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				network := transporttest.NewNetwork(timeout)
				nodes := startNodes(t, network)
				for range 100 {
					leader, followers := awaitLeader(t, nodes)
					if c.oneFollowerLags {
						network.Cut(leader.addr, followers[0].addr)
						if err := leader.Apply(nil, 0).Error(); err != nil {
							t.Fatal(err)
						}
					}
					network.Isolate(leader.addr)
					time.Sleep(c.limit)
					synctest.Wait()
					if !slices.ContainsFunc(followers, node.leads) {
						t.Fatalf("no leader %v after the loss of the previous one", c.limit)
					}
					network.Heal()
				}
			})
		})
	}
}

func TestElectionTimer_KeepsLeaderThroughShortSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(timeout)
		leader, followers := awaitLeader(t, startNodes(t, network))
		for range 100 {
			network.Isolate(followers[0].addr)
			time.Sleep(timeout / 2)
			if got := followers[0].Leader(); got != leader.addr {
				t.Fatalf("the follower's leader is %q after half a timeout, want %q", got, leader.addr)
			}
			network.Heal()
			time.Sleep(timeout)
		}
	})
}
