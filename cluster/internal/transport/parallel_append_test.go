package transport_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// slowLog is a log with delayed writes.
type slowLog struct {
	raft.LogStore
	delay *atomic.Int64 // time.Duration
}

func (l slowLog) StoreLogs(logs []*raft.Log) error {
	time.Sleep(time.Duration(l.delay.Load()))
	return l.LogStore.StoreLogs(logs)
}

// threeSlowNodes returns a three-node cluster with adjustable disk latencies.
func threeSlowNodes(t *testing.T, network *transporttest.Network) (members []*member, disk map[*member]*atomic.Int64) {
	t.Helper()
	disk = map[*member]*atomic.Int64{}
	for _, addr := range []raft.ServerAddress{"a", "b", "c"} {
		way := &atomic.Int64{}
		m := startOn(t, network.Join(addr), func(log raft.LogStore) raft.LogStore { return slowLog{log, way} }, nil)
		members, disk[m] = append(members, m), way
	}
	bootstrap(t, members...)
	return members, disk
}

// Followers write while the leader does, but the entry completes only after the leader's write.
func TestParallelAppend_OverlapsWrites(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ leader, followers, want time.Duration }{
		"disks of one speed":  {40, 40, 40},
		"a slow leader":       {90, 10, 90},
		"slow followers":      {10, 90, 90},
		"a very slow leader":  {900, 10, 900}, // the responses are too old to show liveness
		"very slow followers": {10, 300, 300},
		"all disks are fast":  {0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				members, disk := threeSlowNodes(t, transporttest.NewNetwork(5*time.Second))
				defer stop(t, members...)
				lead := leader(t, members...)
				if err := lead.Apply([]byte("first"), time.Second).Error(); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second) // let all nodes catch up
				for m, way := range disk {
					way.Store(int64(c.followers * time.Millisecond))
					if m == lead {
						way.Store(int64(c.leader * time.Millisecond))
					}
				}
				for range 3 {
					began := time.Now()
					if err := lead.Apply([]byte("next"), time.Second).Error(); err != nil {
						t.Fatal(err)
					}
					if took := time.Since(began); took != c.want*time.Millisecond {
						t.Errorf("an entry took %v, want %v", took, c.want*time.Millisecond)
					}
					time.Sleep(3 * time.Second)
				}
			})
		})
	}
}

// Raft could count the acknowledgments against the old configuration.
func TestParallelAppend_SkipsConfigurationChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const write = 40 * time.Millisecond
		members, disk := threeSlowNodes(t, transporttest.NewNetwork(time.Second))
		defer stop(t, members...)
		lead := leader(t, members...)
		time.Sleep(time.Second) // let all nodes catch up
		follower, last := without(members, lead)[0], lead.LastIndex()
		disk[lead].Store(int64(write))
		change := lead.AddNonvoter("d", "d", 0, time.Second)
		time.Sleep(write / 2)
		if got := follower.LastIndex(); got != last {
			t.Errorf("a follower has entry %d before the leader has written it", got)
		}
		if err := change.Error(); err != nil {
			t.Error(err)
		}
	})
}

// A follower has written the first entry and is slow to write the second.
func TestParallelAppend_DoesNotWaitForLaterEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const write = 40 * time.Millisecond
		members, disk := threeSlowNodes(t, transporttest.NewNetwork(time.Second))
		defer stop(t, members...)
		lead := leader(t, members...)
		time.Sleep(time.Second) // let all nodes catch up
		disk[lead].Store(int64(write))
		began := time.Now()
		first := lead.Apply([]byte("first"), time.Second)
		time.Sleep(write / 2)
		for _, m := range without(members, lead) {
			disk[m].Store(int64(10 * write))
		}
		second := lead.Apply([]byte("second"), time.Second) // the leader writes it as soon as it has written the first
		if err := first.Error(); err != nil || time.Since(began) > 2*write {
			t.Errorf("the first entry took %v, %v; want at most %v", time.Since(began), err, 2*write)
		}
		if err := second.Error(); err != nil {
			t.Error(err)
		}
	})
}

func TestParallelAppend_ResendsLostEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		members, disk := threeSlowNodes(t, network)
		defer stop(t, members...)
		lead := leader(t, members...)
		for _, way := range disk {
			way.Store(int64(10 * time.Millisecond))
		}
		late := without(members, lead)[0]
		for i := range 20 {
			if i%4 == 1 {
				network.Cut(lead.addr, late.addr)
			}
			if err := lead.Apply([]byte{byte(i)}, time.Second).Error(); err != nil {
				t.Fatal(err)
			}
			network.Heal()
		}
		testutil.Eventually(t, "the follower has all", func() bool { return late.state.last() == string([]byte{19}) })
	})
}

// The follower's disk was wiped or restored from a copy.
func TestParallelAppend_FollowerLostItsLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		join := func(addr raft.ServerAddress) *member {
			return start(t, network.Join(addr), func(c *raft.Config) { c.MaxAppendEntries = 2 })
		}
		members := []*member{join("a"), join("b"), join("c")}
		bootstrap(t, members...)
		lead := leader(t, members...)
		for range 9 {
			if err := lead.Apply([]byte("before"), time.Second).Error(); err != nil {
				t.Fatal(err)
			}
		}
		lost := without(members, lead)[0]
		stop(t, lost)
		var messages atomic.Int64
		// otherwise the fake clock would never advance
		network.Drop(func(transport.Message) bool { return messages.Add(1) > 1000 })
		again := join(lost.addr)
		defer stop(t, append(without(members, lost), again)...)
		if err := lead.Apply([]byte("after"), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		testutil.Eventually(t, "the follower has all", func() bool { return again.state.all() == lead.state.all() })
	})
}

// A removed follower would otherwise receive entries forever, after raft has stopped replicating to it.
func TestParallelAppend_SkipsRemovedFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		members, _ := threeSlowNodes(t, transporttest.NewNetwork(time.Second))
		defer stop(t, members...)
		lead := leader(t, members...)
		removed := without(members, lead)[0]
		if err := lead.RemoveServer(raft.ServerID(removed.addr), 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // raft sends the remaining entries and stops
		last := removed.LastIndex()
		for range 5 {
			if err := lead.Apply([]byte("later"), time.Second).Error(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if got := removed.LastIndex(); got > last {
			t.Errorf("the removed node has got entries up to %d, want none after %d", got, last)
		}
	})
}

// Entries sent early are either kept or lost on all nodes, including the old leader, which restarts without them.
func TestParallelAppend_LeaderCrashesDuringWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		members, disk := threeSlowNodes(t, network)
		defer stop(t, members...)
		lead := leader(t, members...)
		if err := lead.Apply([]byte("first"), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		disk[lead].Store(int64(10 * time.Second))
		lost := lead.Apply([]byte("while it writes"), time.Second)
		time.Sleep(100 * time.Millisecond)
		network.Isolate(lead.addr)
		others := without(members, lead)
		next := leader(t, others...)
		if err := next.Apply([]byte("after it"), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		network.Heal()
		if lost.Error() == nil {
			t.Error("the entry of the old leader is called done")
		}
		testutil.Eventually(t, "one history", func() bool {
			for _, m := range members {
				if m.state.last() != "after it" {
					return false
				}
			}
			return true
		})
		for _, m := range members {
			if got, want := m.state.all(), next.state.all(); got != want {
				t.Errorf("%s applied %q, the new leader %q", m.addr, got, want)
			}
		}
	})
}
