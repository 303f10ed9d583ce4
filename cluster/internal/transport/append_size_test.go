package transport_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
)

// With requests of 64 entries or 512 KiB, the follower would receive less than half of each of these loads.
func TestAppendEntries_DistantFollowerKeepsUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		entryBytes         int
		interval, duration time.Duration // of the entries
		latency            func(request int64) time.Duration
	}{
		"tiny entries": {100, time.Millisecond, 10 * time.Second,
			func(int64) time.Duration { return 400 * time.Millisecond }},
		"recurring stalls": {100, time.Millisecond, 10 * time.Second, func(request int64) time.Duration {
			return []time.Duration{0, 0, 0, 900 * time.Millisecond}[request%4]
		}},
		"large entries": {64 << 10, 12 * time.Millisecond, 6 * time.Second,
			func(int64) time.Duration { return 300 * time.Millisecond }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var distant atomic.Value
				var requests atomic.Int64
				delay := func(to raft.ServerAddress, args *raft.AppendEntriesRequest) error {
					if distant.Load() == to && len(args.Entries) > 0 {
						time.Sleep(c.latency(requests.Add(1)))
					}
					return nil
				}
				network := transporttest.NewNetwork(time.Second)
				members := threeNodes(t, func(addr raft.ServerAddress) raft.Transport {
					return transport.New(appendHook{network.JoinUnguarded(addr), delay}, nil)
				})
				defer stop(t, members...)
				first := leader(t, members...)
				follower := without(members, first)[0]
				distant.Store(follower.addr)
				data := make([]byte, c.entryBytes)
				for range c.duration / c.interval {
					if err := first.Apply(data, time.Second).Error(); err != nil {
						t.Fatal(err)
					}
					time.Sleep(c.interval)
				}
				if lag := time.Duration(first.LastIndex()-follower.AppliedIndex()) * c.interval; lag > time.Second {
					t.Errorf("the follower is %v behind, want at most 1s", lag)
				}
				distant.Store(raft.ServerAddress(""))
				time.Sleep(time.Second) // for the last delayed request
			})
		})
	}
}

// backlog is a leader's log, which a test sends to one follower as raft does.
type backlog struct {
	*testing.T
	transport *transport.Transport
	log       *raft.InmemStore
	commit    uint64
	next      uint64
	latency   func(entries int) time.Duration // of a request; default: none
	requests  []int                           // the number of entries in each
}

func newBacklog(t *testing.T, entries, entryBytes int) *backlog {
	b := &backlog{T: t, log: raft.NewInmemStore(), commit: uint64(entries), next: 1}
	data := make([]byte, entryBytes)
	for i := range b.commit {
		if err := b.log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: data}); err != nil {
			t.Fatal(err)
		}
	}
	network := transporttest.NewNetwork(time.Second)
	respondToAll(t, network.Join("follower"))
	b.transport = transport.New(appendHook{network.JoinUnguarded("leader"), b.record}, nil)
	b.transport.WrapLog(b.log)
	return b
}

func (b *backlog) record(_ raft.ServerAddress, args *raft.AppendEntriesRequest) error {
	b.requests = append(b.requests, len(args.Entries))
	for i, entry := range args.Entries {
		if want := args.PrevLogEntry + uint64(i) + 1; entry.Index != want {
			b.Errorf("entry %d is in the place of %d", entry.Index, want)
		}
	}
	if b.latency != nil {
		time.Sleep(b.latency(len(args.Entries)))
	}
	return nil
}

// sendUpTo passes the entries up to last to the transport, 64 at a time.
func (b *backlog) sendUpTo(last uint64) {
	for b.next <= last {
		args := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: b.next - 1, PrevLogTerm: 1, LeaderCommitIndex: b.commit}
		for ; b.next <= last && len(args.Entries) < 64; b.next++ {
			entry := new(raft.Log)
			if err := b.log.GetLog(b.next, entry); err != nil {
				b.Fatal(err)
			}
			args.Entries = append(args.Entries, entry)
		}
		var resp raft.AppendEntriesResponse
		if err := b.transport.AppendEntries("id", "follower", args, &resp); err != nil || !resp.Success {
			b.Fatalf("got %+v, %v", resp, err)
		}
	}
}

func (b *backlog) wantRequests(want ...int) {
	b.Helper()
	if !slices.Equal(b.requests, want) {
		b.Errorf("the requests had %v entries, want %v", b.requests, want)
	}
	b.requests = nil
}

func TestAppendEntries_AddsOnlyCommittedEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 5000, 10)
		b.commit = 4900
		b.sendUpTo(5000)
		b.wantRequests(4096, 804, 28, 64, 8)
	})
}

func TestAppendEntries_AddsNoEntriesBeyondUnreadableOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 200, 10)
		if err := b.log.DeleteRange(101, 101); err != nil {
			t.Fatal(err)
		}
		b.sendUpTo(64)
		b.wantRequests(100)
	})
}

func TestAppendEntries_SizeFollowsSpeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 1000, 64<<10)
		b.sendUpTo(128)
		b.wantRequests(8, 16, 32, 64, 64)
		b.latency = func(entries int) time.Duration { return time.Duration(entries) * 250 * time.Millisecond / 16 }
		b.sendUpTo(256)
		b.wantRequests(64, 16)
		b.latency = func(int) time.Duration { return 500 * time.Millisecond }
		b.sendUpTo(328)
		b.wantRequests(16, 8, 12, 18, 27)
	})
}

// The link carries 2 Mbit/s, at which 512 KiB would take longer than a request's timeout.
func TestAppendEntries_AddsLittleOnSlowLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 2000, 1<<10)
		b.latency = func(entries int) time.Duration { return time.Duration(entries) * 4 * time.Millisecond }
		b.sendUpTo(2000)
		if got := slices.Max(b.requests); got > 128 {
			t.Errorf("a request had %d entries, want at most 128, which take half a second", got)
		}
	})
}

func TestAppendEntries_SizeGrowsFromOneLargeEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 21, 500<<10)
		b.latency = func(int) time.Duration { return 400 * time.Millisecond }
		b.sendUpTo(21)
		b.wantRequests(1, 2, 3, 5, 8, 2)
	})
}

// Raft reads the added entries once more, which can take longer than a cached response is valid.
func TestAppendEntries_RenewsOldResponseOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 1000, 10)
		b.sendUpTo(64)
		time.Sleep(time.Second)
		b.sendUpTo(1000)
		b.wantRequests(1000, 0)
	})
}
