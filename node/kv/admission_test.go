package kv_test

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestAdmission_BusyApplicationLeavesProcessorToOthersAndItsLogouts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop, blog := newDjangoApplication(t, s, "shop"), newDjangoApplication(t, s, "blog")
		conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: shop}, "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := nodetest.Exec(s, shop, "set", djangoKey, djangoSession(1)); err != nil {
			t.Fatal(err)
		}
		kv.HoldQuickSlots(t, conn)
		for _, command := range [][]string{{"get", "k"}, {"incr", "k"}} {
			if _, err := nodetest.Exec(s, shop, command[0], command[1:]...); session.CodeOf(err) != session.CodeOverloaded {
				t.Errorf("%s of the busy application: got %v, want overloaded", command[0], err)
			}
			if _, err := nodetest.Exec(s, blog, command[0], command[1:]...); err != nil {
				t.Errorf("%s of another application: %v", command[0], err)
			}
		}
		if _, err := nodetest.Exec(s, shop, "set", "k", "v"); err != nil {
			t.Errorf("a plain write of the busy application needs no dry run, but got %v", err)
		}
		if reply, err := nodetest.Exec(s, shop, "del", djangoKey); err != nil || reply.Int != 1 {
			t.Errorf("a logout of the busy application: got %v and %v, want one deleted key", reply, err)
		}
		results := conn.Exec(t.Context(), []contract.Transaction{
			{Commands: []contract.Command{{Name: "del", Args: []string{"missing"}}}},
			{Commands: []contract.Command{{Name: "get", Args: []string{"k"}}}},
		})
		if len(results) != 2 || results[0].Err != nil || session.CodeOf(results[1].Err) != session.CodeOverloaded {
			t.Errorf("a read behind a deletion: got %v, want only the read to be overloaded", results)
		}
	})
}

func TestAdmission_LongPipelineNeedsSlotBeforeEncoding(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, "shop")}, "")
		if err != nil {
			t.Fatal(err)
		}
		kv.HoldQuickSlots(t, conn)
		set := []contract.Transaction{{Commands: []contract.Command{{Name: "set", Args: []string{"k", "v"}}}}}
		if err := conn.Exec(t.Context(), set)[0].Err; err != nil {
			t.Errorf("one write: %v", err)
		}
		if err := conn.Exec(t.Context(), slices.Repeat(set, 100))[0].Err; session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("a hundred writes: got %v, want overloaded", err)
		}
	})
}

// It is not parallel, because it counts allocations.
func TestAdmission_RejectsWatchBeforeWorkOnItsKeys(t *testing.T) {
	s := nodetest.New(t, nodetest.Options{})
	conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, "shop")}, "")
	if err != nil {
		t.Fatal(err)
	}
	kv.RejectAtAdmission(conn)
	keys := slices.Repeat([]string{"k"}, 10_000)
	allocations := testing.AllocsPerRun(3, func() { _, err = conn.Watch(t.Context(), 0, keys) })
	if session.CodeOf(err) != session.CodeOverloaded || int(allocations) >= len(keys) {
		t.Errorf("got %v after %v allocations, want overloaded and fewer than one for each key", err, allocations)
	}
}

func TestScript_TransactionStopsAtDeadline(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, "shop")}, "")
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	load := contract.Transaction{Commands: []contract.Command{{Name: "script", Args: []string{"load", "return 1"}}}}
	if got := conn.Exec(ended, []contract.Transaction{load})[0]; session.CodeOf(got.Err) != session.CodeOverloaded {
		t.Errorf("got %v and %v, want overloaded", got.Replies, got.Err)
	}
}

// The memory of unsent replies is limited by their size. It is not parallel, because it measures the heap.
func TestReplies_DoNotRetainLargeValues(t *testing.T) {
	const valueBytes, reads = 1 << 20, 30
	s := nodetest.New(t, nodetest.Options{})
	created, err := s.CreateApplication(t.Context(), operator,
		session.Application{Name: "shop", SessionPatterns: []string{"s:{id}"}})
	if err != nil {
		t.Fatal(err)
	}
	exec := func(command ...string) keyspace.Reply {
		reply, err := nodetest.Exec(s, created.Key, command[0], command[1:]...)
		if err != nil || reply.Kind == keyspace.KindError {
			t.Fatalf("%s: %v, %v", command[0], reply, err)
		}
		return reply
	}
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	large := strings.Repeat("x", valueBytes)
	exec("set", "s:string", large)
	exec("hset", "s:hash", "small", "value", "large", large)
	for _, read := range [][]string{{"getrange", "s:string", "0", "9"}, {"hget", "s:hash", "small"}, {"hkeys", "s:hash"}} {
		before := heap()
		var replies []keyspace.Reply
		for range reads {
			replies = append(replies, exec(read...))
		}
		if grown := heap() - before; grown > reads*valueBytes/4 {
			t.Errorf("%d replies of %s keep %d bytes", len(replies), read[0], grown)
		}
		runtime.KeepAlive(replies)
	}
}
