package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// execCommand returns the error of a transaction with one command, or its error reply.
func execCommand(t *testing.T, k contract.Keyspace, name string, args ...string) error {
	result := k.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{{Name: name, Args: args}}}})[0]
	if result.Err == nil && result.Replies[0].Kind == keyspace.KindError {
		return errors.New(result.Replies[0].Str)
	}
	return result.Err
}

// freeUntilRejected writes and deletes a large value. It reports whether one of its writes was rejected.
func freeUntilRejected(t *testing.T, k contract.Keyspace) bool {
	for range 20 {
		err := execCommand(t, k, "setrange", "large", "1000000", "x")
		if session.CodeOf(err) == session.CodeOverloaded {
			return true
		}
		if err := errors.Join(err, execCommand(t, k, "del", "large")); err != nil {
			t.Fatal(err)
		}
	}
	return false
}

func TestDefragBacklog_RejectsOnlyWritesOfItsCause(t *testing.T) {
	t.Parallel()
	for name, hasStore := range map[string]bool{"raft": false, "external store": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkDefragBacklog(t, hasStore)
		})
	}
}

func checkDefragBacklog(t *testing.T, hasStore bool) {
	var gapBytes atomic.Int64
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.MemoryBytes = 256 << 20
		config.HeapGapBytes = gapBytes.Load
		if hasStore {
			config.Store = memory.New(config.Clock.Wall)
		}
	})
	shop, blog := c.namedApplication(t, "shop")(0), c.namedApplication(t, "blog")(0)
	for range 10 { // a pass over these takes hundreds of entries
		if err := execCommand(t, shop, "rpush", make([]string, 20_000)...); err != nil {
			t.Fatal(err)
		}
	}

	// A pass gets a share of the elapsed time. With a running clock it would keep up with the writes of a slow machine.
	freezeTogether(c.clocks)
	gapBytes.Store(80 << 20)
	testutil.Eventually(t, "other commands between two rejected writes", func() error {
		if !freeUntilRejected(t, shop) {
			return errors.New("all writes succeeded")
		}
		err := errors.Join(
			execCommand(t, shop, "del", "small"),
			execCommand(t, shop, "get", "small"),
			execCommand(t, blog, "set", "small", "1"),
		)
		if err != nil {
			t.Fatalf("a deletion, a read and another application's write: %v", err)
		}
		if session.CodeOf(execCommand(t, shop, "set", "small", "1")) != session.CodeOverloaded {
			return errors.New("a pass has ended the rejections meanwhile")
		}
		return nil
	})

	want := c.nodes[0].StateIndex() + 10
	testutil.Eventually(t, "entries without any client", func() error {
		if got := c.nodes[0].StateIndex(); got < want {
			return fmt.Errorf("the index is %d, want %d", got, want)
		}
		return nil
	})
	for range 10 { // more than the slots, which a rejection must release
		backupErr, streamErr := startSnapshots(t, c.nodes[0])
		if session.CodeOf(backupErr) != session.CodeOverloaded || session.CodeOf(streamErr) != session.CodeOverloaded {
			t.Fatalf("a backup got %v, and a stream %v; want both rejected", backupErr, streamErr)
		}
	}
	gapBytes.Store(0)
	testutil.Eventually(t, "a write", func() error { return execCommand(t, shop, "set", "small", "1") })
	testutil.Eventually(t, "a backup and a stream", func() error { return errors.Join(startSnapshots(t, c.nodes[0])) })
}

// startSnapshots starts a backup and an event stream with state, and ends them.
func startSnapshots(t *testing.T, n *node.Node) (backupErr, streamErr error) {
	backup, backupErr := n.Backup(t.Context(), operator)
	if backupErr == nil {
		backup.Release()
	}
	stream, streamErr := n.Subscribe(t.Context(), operator, session.SubscribeOptions{State: true})
	if streamErr == nil {
		stream.Close()
	}
	return backupErr, streamErr
}

// Not parallel: it measures the heap.
func TestFragmentedHeap_DropsCompiledScripts(t *testing.T) {
	const scripts, constantBytes = 10, 500_000
	var gapBytes atomic.Int64
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.MemoryBytes = 1 << 30
		config.HeapGapBytes = gapBytes.Load
	})
	shop := c.namedApplication(t, "shop")(0)
	runScripts := func() {
		t.Helper()
		for n := range scripts {
			source := fmt.Sprintf("return #'%0*d'", constantBytes, n)
			if err := execCommand(t, shop, "eval", source, "0"); err != nil {
				t.Fatal(err)
			}
		}
	}
	runScripts()
	before := testutil.LiveHeapBytes()

	gapBytes.Store(120 << 20)
	testutil.Eventually(t, "the release of the sources and constants", func() error {
		if got, want := before-testutil.LiveHeapBytes(), int64(3*scripts*constantBytes/2); got < want {
			return fmt.Errorf("released %d bytes, want %d", got, want)
		}
		return nil
	})
	runScripts()
}

// gatedSnapshotStore blocks the parts of snapshots until its gate is closed.
type gatedSnapshotStore struct {
	storelog.Store
	gate      chan struct{}
	isBlocked atomic.Bool
}

func (s *gatedSnapshotStore) Put(
	ctx context.Context, name string, value []byte, expected string, o ...storelog.WriteOption,
) (string, error) {
	if strings.HasPrefix(name, "part/") {
		s.isBlocked.Store(true)
		<-s.gate
	}
	return s.Store.Put(ctx, name, value, expected, o...)
}

// Only one of the servers writes the snapshot.
func TestSnapshotOverrun_PausesOnlyItsCauseAtAllServers(t *testing.T) {
	t.Parallel()
	store := &gatedSnapshotStore{Store: memory.New(time.Now), gate: make(chan struct{})}
	openGate := sync.OnceFunc(func() { close(store.gate) })
	defer openGate()
	var gapBytes atomic.Int64
	c := startCluster(t, 2, func(_ int, config *node.Config) {
		config.MemoryBytes = 768 << 20
		config.HeapGapBytes = gapBytes.Load
		config.HeapBytes = gapBytes.Load // must grow, or the estimate of the retained memory does not count
		config.Store = store
	})
	connectShop, blog := c.namedApplication(t, "shop"), c.namedApplication(t, "blog")(0)
	shop := connectShop(0)
	must := func(name string, args ...string) {
		t.Helper()
		if err := execCommand(t, shop, name, args...); err != nil {
			t.Fatal(name, err)
		}
	}
	must("setrange", "0", "3999999", "x")
	for n := 1; n < 30; n++ {
		must("copy", "0", fmt.Sprint(n))
	}
	testutil.Eventually(t, "a snapshot", func() error {
		must("set", "filler", strings.Repeat("x", 150_000))
		if !store.isBlocked.Load() {
			return errors.New("none has begun")
		}
		return nil
	})

	gapBytes.Store(500 << 20) // leaves the snapshot 16 MiB
	var overwrite contract.Transaction
	for n := range 5 {
		overwrite.Commands = append(overwrite.Commands,
			contract.Command{Name: "setrange", Args: []string{fmt.Sprint(n), "0", "y"}})
	}
	if err := shop.Exec(t.Context(), []contract.Transaction{overwrite})[0].Err; err != nil {
		t.Fatal(err)
	}
	for server := range 2 {
		k := connectShop(server)
		testutil.Eventually(t, "a rejected write", func() error {
			if err := execCommand(t, blog, "set", "small", "1"); err != nil {
				t.Fatalf("another application's write: %v", err)
			}
			if err := execCommand(t, k, "set", "small", "1"); err == nil || !strings.Contains(err.Error(), "snapshot") {
				return fmt.Errorf("got %v", err)
			}
			return nil
		})
	}

	gapBytes.Store(0)
	openGate()
	testutil.Eventually(t, "a write", func() error { return execCommand(t, shop, "set", "small", "1") })
}
