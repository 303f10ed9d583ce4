package transport_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Without further entries a follower learns of a commit only after CommitTimeout, unless the leader notifies it.
func TestNotifyCommit_BeforeCommitTimeout(t *testing.T) {
	t.Parallel()
	const commitTimeout = 400 * time.Millisecond
	for name, notify := range map[string]bool{"notified": true, "not notified": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				network := transporttest.NewNetwork(time.Second)
				transports := map[raft.ServerAddress]*transport.Transport{}
				var members []*member
				for _, addr := range []raft.ServerAddress{"a", "b", "c"} {
					transports[addr] = network.Join(addr)
					members = append(members, start(t, transports[addr], func(c *raft.Config) { c.CommitTimeout = commitTimeout }))
				}
				bootstrap(t, members...)
				defer stop(t, members...)
				lead := leader(t, members...)
				if err := lead.Apply([]byte("one"), time.Second).Error(); err != nil {
					t.Fatal(err)
				}
				applied := time.Now()
				if notify {
					transports[lead.addr].NotifyCommit(lead.CurrentTerm(), lead.CommitIndex())
				}
				testutil.Eventually(t, "all have applied", func() bool {
					for _, m := range members {
						if m.state.last() != "one" {
							return false
						}
					}
					return true
				})
				took := time.Since(applied)
				if notify && took > commitTimeout/8 {
					t.Errorf("a notified follower took %v", took)
				}
				if !notify && took < commitTimeout/8 {
					t.Errorf("a follower that was not notified took %v: this test proves nothing", took)
				}
			})
		})
	}
}

// A follower that acknowledges after the commit is notified at that point.
func TestNotifyCommit_LateFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		sender := network.Join("leader")
		follower := followerWithTail(t, network.Join("follower"))
		defer stop(t, follower)
		sender.NotifyCommit(2, 3)
		request := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("leader"), Addr: []byte("leader")},
			Term:      2, PrevLogEntry: 3, PrevLogTerm: 1, LeaderCommitIndex: 1,
		}
		var response raft.AppendEntriesResponse
		if err := sender.AppendEntries("follower", "follower", request, &response); err != nil || !response.Success {
			t.Fatalf("append: %+v, %v", response, err)
		}
		synctest.Wait()
		if got := follower.CommitIndex(); got != 3 {
			t.Errorf("commit index %d, want 3", got)
		}
	})
}

// The commit index is capped at the entries that the follower has acknowledged.
func TestNotifyCommit_CappedAtAcknowledged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		sender := network.Join("leader")
		follower := followerWithTail(t, network.Join("follower"))
		defer stop(t, follower)

		// The follower acknowledges entry 3, which it shares with the leader. Its entry 4 differs from the leader's.
		request := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("leader"), Addr: []byte("leader")},
			Term:      2, PrevLogEntry: 3, PrevLogTerm: 1, LeaderCommitIndex: 2,
		}
		var response raft.AppendEntriesResponse
		if err := sender.AppendEntries("follower", "follower", request, &response); err != nil || !response.Success {
			t.Fatalf("append: %+v, %v", response, err)
		}
		sender.NotifyCommit(2, 4)
		synctest.Wait()
		if got := follower.state.last(); got != "common" {
			t.Errorf("the follower applied the %s entry last, want the common one", got)
		}
		sender.NotifyCommit(1, 4) // of another term: not sent at all
		synctest.Wait()
		if got := follower.CommitIndex(); got != 3 {
			t.Errorf("commit index %d, want 3", got)
		}
	})
}
