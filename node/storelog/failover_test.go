package storelog_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// After a failover to a replica that lacks the newest writes, no server continues from the lost entries.
func TestFailover_DiscardsLostEntries(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a, b := start(t, store, nil), start(t, store, nil)
	a.submit(t, policy("kept"))
	before := store.Snapshot()
	lost := a.submit(t, policy("lost"))
	b.confirm(t)
	history := a.ID()
	if b.ID() != history || !b.knows("lost") {
		t.Fatal("the second server does not know what the first has written")
	}

	store.Restore(before)
	for i, s := range []*serverRecord{a, b} {
		s.confirm(t)
		if s.knows("lost") || !s.knows("kept") {
			t.Errorf(
				"after the failover server %d knows the lost entry: %t, the kept one: %t",
				i,
				s.knows("lost"),
				s.knows("kept"),
			)
		}
	}
	after := a.submit(t, policy("new"))
	b.confirm(t)
	if after > lost+1 {
		t.Errorf("the next entry has index %d, want at most %d: the store has forgotten the lost one", after, lost+1)
	}
	if !b.knows("new") || b.knows("lost") {
		t.Errorf("the second server knows the new entry: %t, the lost one: %t", b.knows("new"), b.knows("lost"))
	}
	if a.ID() == history || a.ID() != b.ID() {
		t.Errorf(
			"the servers name the history %q and %q after %q: index tokens of the lost one must mean nothing",
			a.ID(),
			b.ID(),
			history,
		)
	}
	testutil.Eventually(t, "first values are written again", func() error {
		if a.seeds.Load() < 2 {
			return errors.New("the hook ran once")
		}
		return nil
	})
	wantEqual(t, a, b)
}

// If the writer notices the failover first, its command must be evaluated against the store's state.
func TestFailover_WriteUsesStoreState(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, func(c *configuration) { c.Poll = time.Hour })
	a.submit(t, policy("kept"))
	before := store.Snapshot()
	a.submit(t, policy("again"))
	store.Restore(before)
	a.submit(t, policy("again")) // fails if the lost entry is still applied
	a.submit(t, policy("more"))
	fresh := start(t, store, nil)
	wantEqual(t, a, fresh)
}

// The promoted replica has the head that the writer knows, but not the entry that it has just written.
func TestFailover_BetweenEntryAndHead(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a := start(t, store, nil)
	a.submit(t, policy("before"))
	var once sync.Once
	store.setFault(func(name string, done bool) error {
		if done && strings.HasPrefix(name, "entry/") {
			once.Do(func() { store.lose(t, name, "") })
		}
		return nil
	})
	a.submit(t, policy("during"))
	b := start(t, store, nil)
	if !b.knows("during") || b.metric(t, "store_gaps_total") != 0 {
		t.Error("the head refers to an entry that the store does not have")
	}
}

// The promoted replica lacks a part that was written before the failover.
func TestFailover_BetweenSnapshotPartsAndHead(t *testing.T) {
	t.Parallel()
	store := newMemory()
	var first atomic.Pointer[string]
	store.setFault(func(name string, done bool) error {
		if done && strings.HasPrefix(name, "part/") && first.CompareAndSwap(nil, &name) {
			store.lose(t, name, "")
		}
		return nil
	})
	a := start(t, store, snapshotEvery(2))
	a.submit(t, policy("one"))
	a.submit(t, policy("two"))
	a.awaitSnapshots(t, 1)
	lost, _, _ := strings.Cut(strings.TrimPrefix(*first.Load(), "part/"), "/")
	if strings.Contains(string(store.Snapshot()["head"].Value), lost) {
		t.Error("the head refers to a snapshot that lacks a part")
	}
	wantEqual(t, a, start(t, store, nil))
}

// failoverAtDelete is a store that returns to the state before its newest snapshot when the first deletion arrives.
type failoverAtDelete struct {
	*faultyStore
	replica    atomic.Pointer[memory.State]
	once       sync.Once
	firstError chan error
}

func (f *failoverAtDelete) Delete(ctx context.Context, name, version string, o ...storelog.WriteOption) (err error) {
	f.once.Do(func() {
		f.Restore(*f.replica.Load())
		f.firstError <- f.Store.Delete(ctx, name, version, o...)
	})
	return f.Store.Delete(ctx, name, version, o...)
}

// A deletion that a snapshot allowed must not reach a replica that lacks the snapshot.
func TestFailover_BetweenSnapshotAndDeletion(t *testing.T) {
	t.Parallel()
	store := &failoverAtDelete{faultyStore: newMemory(), firstError: make(chan error, 1)}
	store.setFault(func(name string, done bool) error {
		if !done && strings.HasSuffix(name, "/000000") {
			before := store.Snapshot()
			store.replica.Store(&before)
		}
		return nil
	})
	a := start(t, store, snapshotEvery(1))
	a.submit(t, policy("one"))
	a.awaitSnapshots(t, 1)
	a.submit(t, policy("two"))
	testutil.Eventually(t, "a deletion", func() bool { return len(store.firstError) > 0 })
	if err := <-store.firstError; !errors.Is(err, storelog.ErrChanged) {
		t.Errorf("the deletion returned %v, want ErrChanged", err)
	}
}
