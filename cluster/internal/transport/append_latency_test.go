package transport_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
)

func TestAppendLatency_IsThatOfSlowestResponsiveFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		leader := network.Join("leader")
		for _, addr := range []raft.ServerAddress{"near", "far"} {
			respondToAll(t, network.Join(addr))
		}
		send := func(to raft.ServerAddress, delay time.Duration, entries ...*raft.Log) {
			t.Helper()
			network.Delay("leader", to, delay)
			request := &raft.AppendEntriesRequest{Term: 1, Entries: entries}
			if err := leader.AppendEntries(raft.ServerID(to), to, request, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
		}

		send("near", time.Millisecond, &raft.Log{Index: 1})
		send("far", 40*time.Millisecond, &raft.Log{Index: 1})
		wantAppendLatency(t, leader, "the first requests", 40*time.Millisecond)
		send("far", 440*time.Millisecond, &raft.Log{Index: 2})
		wantAppendLatency(t, leader, "one stall", 140*time.Millisecond)
		for range 10 {
			send("near", 200*time.Millisecond)
			send("far", 200*time.Millisecond)
		}
		wantAppendLatency(t, leader, "heartbeats", 140*time.Millisecond)
		for i := range uint64(23) {
			send("far", 0, &raft.Log{Index: 3 + i})
		}
		if got := leader.AppendLatency(); got < 25*time.Millisecond || got > 40*time.Millisecond {
			t.Errorf("after some fast requests: got %v, want about two thirds of the long-term 46 ms", got)
		}
		for range 11 {
			send("near", 200*time.Millisecond)
		}
		wantAppendLatency(t, leader, "a follower's silence", time.Millisecond)
	})
}

func wantAppendLatency(t *testing.T, tr *transport.Transport, after string, want time.Duration) {
	t.Helper()
	if got := tr.AppendLatency(); got != want {
		t.Errorf("after %s: got %v, want %v", after, got, want)
	}
}
