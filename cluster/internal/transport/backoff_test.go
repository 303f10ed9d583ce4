package transport_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// outage is long enough for raft's backoff, which doubles from 10 ms, to reach its maximum of 10.24 s.
const outage = 40 * time.Second

// A recovered follower gets the log immediately, so the cluster survives the loss of another member at that moment.
func TestWaitForFollowers_ResumesImmediately(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		var members []*member
		for _, addr := range []raft.ServerAddress{"a", "b", "c"} {
			members = append(members, start(t, network.Join(addr), func(c *raft.Config) {
				c.LeaderLeaseTimeout = c.HeartbeatTimeout // as in package cluster
			}))
		}
		bootstrap(t, members...)
		defer stop(t, members...)
		lead := leader(t, members...)
		rest := without(members, lead)
		away, other := rest[0], rest[1]

		network.Isolate(away.addr)
		for range int(outage / time.Second) {
			if err := lead.Apply([]byte("meanwhile"), time.Second).Error(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		network.Heal()
		network.Isolate(other.addr)
		back := time.Now()
		if err := lead.Apply([]byte("last"), time.Second).Error(); err != nil {
			t.Fatalf("the leader and the member that is back are a majority: %v", err)
		}
		if took := time.Since(back); took > time.Second {
			t.Errorf("the first write took %v", took)
		}
		testutil.Eventually(t, "the member that is back has all", func() bool { return away.state.last() == "last" })
	})
}

// Raft must be able to stop a replication goroutine at any time, even while its follower is unreachable.
func TestWaitForFollowers_StopsWhenNotNeeded(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(t *testing.T, n *transporttest.Network, lead, away, other *member) error{
		"the leader stops": func(_ *testing.T, _ *transporttest.Network, lead, _, _ *member) error {
			return lead.Shutdown().Error() // it waits for the goroutine
		},
		"the follower is removed": func(_ *testing.T, _ *transporttest.Network, lead, away, _ *member) error {
			return lead.RemoveServer(raft.ServerID(away.addr), 0, 0).Error()
		},
		"leadership is handed over": func(_ *testing.T, _ *transporttest.Network, lead, _, other *member) error {
			return lead.LeadershipTransferToServer(raft.ServerID(other.addr), other.addr).Error()
		},
		"leadership is lost": func(t *testing.T, n *transporttest.Network, lead, _, _ *member) error {
			n.Isolate(lead.addr)
			testutil.Eventually(t, "the leader steps down", func() bool { return lead.State() != raft.Leader })
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				network := transporttest.NewNetwork(time.Second)
				members := threeNodes(t, guarded(network))
				defer stop(t, members...)
				lead := leader(t, members...)
				rest := without(members, lead)
				waits := func() bool { // a waiting message polls replicates
					before := lead.replicatesCalls.Load()
					time.Sleep(time.Second)
					return lead.replicatesCalls.Load() != before
				}
				network.Isolate(rest[0].addr)
				time.Sleep(outage)
				if !waits() {
					t.Fatal("nothing waits for the follower that is away: this test proves nothing")
				}
				began := time.Now()
				if err := end(t, network, lead, rest[0], rest[1]); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("it took %v", took)
				}
				time.Sleep(time.Second)
				if waits() {
					t.Error("a message still waits for the follower")
				}
			})
		})
	}
}

// A snapshot that waited for its follower is stale, so raft must open the latest one.
func TestInstallSnapshot_FailsOnceAfterWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		leader, follower := network.Join("leader"), network.Join("follower")
		leader.EnableFollowerBackoff(func(raft.ServerID, uint64) bool { return true })
		var received []uint64
		ended := make(chan struct{})
		go func() {
			for {
				select {
				case rpc := <-follower.Consumer():
					switch q := rpc.Command.(type) {
					case *raft.InstallSnapshotRequest:
						received = append(received, q.LastLogIndex)
						rpc.Respond(&raft.InstallSnapshotResponse{Term: 1, Success: true}, nil)
					default:
						rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
					}
				case <-ended:
					return
				}
			}
		}()
		defer close(ended)
		send := func(index uint64) error {
			q := &raft.InstallSnapshotRequest{Term: 1, LastLogIndex: index}
			return leader.InstallSnapshot("id", "follower", q, &raft.InstallSnapshotResponse{}, strings.NewReader(""))
		}
		network.Isolate("follower")
		if err := send(1); err == nil {
			t.Fatal("a snapshot passed the cut")
		}
		second := make(chan error, 1)
		go func() { second <- send(2) }()
		time.Sleep(time.Minute)
		select {
		case err := <-second:
			t.Fatalf("the second snapshot did not wait: %v", err)
		default:
		}
		network.Heal()
		heartbeat := &raft.AppendEntriesRequest{Term: 1}
		if err := leader.AppendEntries("id", "follower", heartbeat, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		if err := <-second; err == nil {
			t.Error("the second snapshot was sent after a minute")
		}
		if err := send(3); err != nil {
			t.Errorf("the newest snapshot: %v", err)
		}
		if !slices.Equal(received, []uint64{3}) {
			t.Errorf("the follower got the snapshots %v, want the newest", received)
		}
	})
}
