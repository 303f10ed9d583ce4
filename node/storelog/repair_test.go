package storelog_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// crash stops a server without its graceful steps.
func (s *serverRecord) crash() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = s.Close(ctx)
}

// startWithSnapshots returns a server whose log has two snapshots and then the entry of the policy "last".
func startWithSnapshots(t *testing.T, store *faultyStore) *serverRecord {
	t.Helper()
	s := newServer(t, store, snapshotEvery(2))
	s.confirm(t)
	for _, name := range []string{"first", "second", "third", "fourth", "last"} {
		s.submit(t, policy(name))
		if err := s.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// gaps are the records whose loss makes the log of startWithSnapshots unreadable.
func gaps() map[string]struct{ prefix, text string } {
	return map[string]struct{ prefix, text string }{"entry": {"entry/", "last"}, "snapshots": {"part/", "first"}}
}

func TestGap_ClosedByServerWithState(t *testing.T) {
	t.Parallel()
	for name, gap := range gaps() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a := startWithSnapshots(t, store)
			history := a.ID()
			store.lose(t, gap.prefix, gap.text)
			b := launch(t, store, nil)
			b.awaitUnready(t, "lost a part of the log")
			if err := a.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			b.awaitServing(t)
			wantEqual(t, a, b)
			if !b.knows("last") || b.ID() != history || b.metric(t, "store_gaps_total") == 0 {
				t.Error("an entry is lost, the history was renamed, or the gap was not counted")
			}
		})
	}
}

func TestGap_ClosedBeforeLastServerStops(t *testing.T) {
	t.Parallel()
	for name, gap := range gaps() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a := startWithSnapshots(t, store)
			store.lose(t, gap.prefix, gap.text)
			if err := a.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			if !start(t, store, nil).knows("last") {
				t.Error("an entry is lost")
			}
		})
	}
}

func TestGap_FailsShutdownThatCannotCloseIt(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := startWithSnapshots(t, store)
	store.lose(t, "entry/", "last")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	store.setFault(func(name string, _ bool) error {
		if strings.HasSuffix(name, "/000000") { // the shutdown's time ends during the snapshot
			cancel()
		}
		return ctx.Err()
	})
	if err := a.Close(ctx); err == nil {
		t.Error("the last server has stopped without an error, although an entry is lost")
	}
}

// The server keeps polling while it writes its last snapshot, and must not start a second one.
func TestGap_ClosedBeforeLastServerStopsOnSlowStore(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := startWithSnapshots(t, store)
	if err := a.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	store.lose(t, "entry/", "last")
	var reads atomic.Int64
	store.beforeGet.Store(new(func(context.Context, string) { reads.Add(1) }))
	var first atomic.Pointer[string]
	store.setFault(func(name string, done bool) error {
		switch {
		case done || !strings.HasSuffix(name, "/000000"):
		case !first.CompareAndSwap(nil, &name):
			return errors.New("too slow for a second snapshot")
		default:
			goal := reads.Load() + 10
			testutil.Eventually(t, "several polls", func() bool { return reads.Load() >= goal })
		}
		return nil
	})
	if err := a.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !start(t, store, nil).knows("last") {
		t.Error("an entry is lost")
	}
}

// Reloading after the failover would stop at the gap, and discard the only copy of the entries after it.
func TestGap_ServerKeepsStateAfterFailover(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	for _, name := range []string{"before", "evicted", "after"} {
		a.submit(t, policy(name))
	}
	store.lose(t, "entry/", "evicted")
	replica := store.Snapshot()
	a.submit(t, policy("unreplicated"))
	store.Restore(replica)
	a.awaitUnready(t, "lost a part of the log")
	if !a.knows("evicted") || !a.knows("after") {
		t.Fatal("the server has discarded its state")
	}
	if err := a.RepairLog(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if b := start(t, store, nil); !b.knows("evicted") || !b.knows("unreplicated") {
		t.Error("the repaired log lacks an entry")
	}
}

func TestRepairLog_OnSlowStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := newMemory()
		a := start(t, &slowPartStore{Store: store, timePerPart: 6 * time.Second}, nil)
		a.fillSeveralParts(t)
		a.submit(t, policy("evicted"))
		store.lose(t, "entry/", "evicted")
		replica := store.Snapshot()
		a.submit(t, policy("unreplicated"))
		store.Restore(replica)
		a.awaitUnready(t, "lost a part of the log")

		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if err := a.RepairLog(ctx, false); err == nil || store.count("part/") > 0 {
			t.Errorf("a canceled repair returned %v and left %d parts", err, store.count("part/"))
		}
		ctx, a.onSnapshot = context.WithCancel(t.Context())
		if err := a.RepairLog(ctx, false); err == nil || store.count("part/") > 0 {
			t.Errorf("a repair that was canceled after its upload returned %v and left %d parts", err, store.count("part/"))
		}
		if err := a.RepairLog(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		wantEqual(t, a, start(t, store, nil))
	})
}

// A repair from a server that stopped at a gap would revert the server that is about to close the gap.
func TestRepairLog_RejectedWhileOtherServerIsActive(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := startWithSnapshots(t, store)
	store.lose(t, "entry/", "last")
	b := launch(t, store, nil)
	b.awaitUnready(t, "lost a part of the log")
	wantRejected := func(reason string) {
		if err := b.RepairLog(t.Context(), false); session.CodeOf(err) != session.CodeConflict ||
			!strings.Contains(err.Error(), "--force") {
			t.Fatalf("repair despite %s: got %v, want %s", reason, err, session.CodeConflict)
		}
	}
	wantRejected("a heartbeat")
	store.setFault(func(name string, done bool) error {
		if !done && strings.HasSuffix(name, "/000000") {
			store.setFault(nil)
			store.ahead.Store(int64(2 * time.Minute)) // the heartbeat expires
			wantRejected("a snapshot in progress")
		}
		return nil
	})
	if err := a.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.awaitServing(t)
	if !b.knows("last") {
		t.Error("an entry is lost")
	}
}

func TestGap_BypassedByOtherSnapshot(t *testing.T) {
	t.Parallel()
	store := newMemory()
	startWithSnapshots(t, store).crash()
	store.lose(t, "part/", "fourth")
	if b := start(t, store, nil); !b.knows("fourth") || !b.knows("last") {
		t.Error("an entry is lost")
	}
}

// No server has the lost entry, so only an operator can decide to continue without it.
func TestRepairLog_CutsLogAtGap(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := startWithSnapshots(t, store)
	if err := a.RepairLog(t.Context(), false); session.CodeOf(err) != session.CodeConflict {
		t.Errorf("repair of an intact log: got %v, want %s", err, session.CodeConflict)
	}
	a.submit(t, policy("lost"))
	a.submit(t, policy("after"))
	a.crash()
	store.lose(t, "entry/", "lost")
	b, c := launch(t, store, nil), launch(t, store, nil)
	b.awaitUnready(t, "after entry 5")
	c.awaitUnready(t, "hydrastore cluster repair")
	testutil.Eventually(t, "the repair", func() error { return b.RepairLog(t.Context(), true) })
	c.awaitServing(t)
	c.submit(t, policy("new"))
	wantEqual(t, b, c, start(t, store, nil))
	if !c.knows("last") || c.knows("after") || c.ID() == a.ID() {
		t.Error("want the entries before the gap, none after it, and a new history")
	}
}

func TestEmptyStore_ServerKeepsStateUntilRepair(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]func(*testing.T) memory.State{
		"empty": func(*testing.T) memory.State { return memory.State{} },
		"another log": func(t *testing.T) memory.State {
			other := newMemory()
			startWithSnapshots(t, other).crash()
			return other.Snapshot()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := newMemory()
			a, b := start(t, store, nil), start(t, store, nil)
			a.submit(t, policy("kept"))
			b.confirm(t)
			store.Restore(content(t))
			for _, s := range []*serverRecord{a, b} {
				s.awaitUnready(t, "do not restart it")
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				_, _, write := s.Submit(ctx, policy("rejected"))
				cancel()
				if session.CodeOf(write) != session.CodeUnavailable || !s.knows("kept") || s.seeds.Load() > 1 {
					t.Errorf("a write got %v; want %s, the old state and no new first admin", write, session.CodeUnavailable)
				}
			}
			store.ahead.Store(int64(2 * time.Minute)) // the heartbeat of the other log's server expires
			if err := a.RepairLog(t.Context(), false); err != nil {
				t.Fatal(err)
			}
			b.awaitServing(t)
			b.submit(t, policy("new"))
			wantEqual(t, a, b, start(t, store, nil))
			if !a.knows("kept") || a.knows("rejected") || a.knows("last") {
				t.Error("the repaired log does not hold exactly the server's state")
			}
		})
	}
}

func TestEmptyStore_ServerResumesWhenDataReturns(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	a.submit(t, policy("kept"))
	history, before := a.ID(), store.Snapshot()
	store.Restore(memory.State{})
	a.awaitUnready(t, "the store is empty")
	store.Restore(before)
	a.awaitServing(t)
	if !a.knows("kept") || a.ID() != history {
		t.Error("the state or the history has changed")
	}
}

func TestEmptyStore_RestartedServerStartsNoNewLog(t *testing.T) {
	t.Parallel()
	store, marker := newMemory(), filepath.Join(t.TempDir(), "store.used")
	withMarker := func(c *configuration) { c.MarkerFile = marker }
	a := start(t, store, withMarker)
	a.submit(t, policy("lost"))
	testutil.Eventually(t, "the marker file", func() error { _, err := os.Stat(marker); return err })
	a.crash()
	store.Restore(memory.State{})
	a = launch(t, store, withMarker)
	a.awaitUnready(t, marker)
	if err := a.RepairLog(t.Context(), false); session.CodeOf(err) != session.CodeConflict || store.count("") > 0 {
		t.Errorf("repair without data: got %v and %d records, want %s and none", err, store.count(""), session.CodeConflict)
	}
	if err := os.Remove(marker); err != nil {
		t.Fatal(err)
	}
	a.awaitServing(t)
}
