package storelog_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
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
		if s.confirm(t); s.knows("lost") || !s.knows("kept") {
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

// A store that has lost everything gets a new log.
func TestFailover_EmptyStoreStartsNewLog(t *testing.T) {
	t.Parallel()
	store := newMemory()
	a, b := start(t, store, nil), start(t, store, nil)
	a.submit(t, policy("lost"))
	b.confirm(t)
	history := a.ID()
	store.Restore(memory.State{})
	b.submit(t, policy("new"))
	for i, s := range []*serverRecord{a, b} {
		if s.confirm(t); s.knows("lost") || !s.knows("new") || s.ID() == history {
			t.Errorf(
				"server %d knows the lost entry: %t, the new one: %t, of history %q after %q",
				i,
				s.knows("lost"),
				s.knows("new"),
				s.ID(),
				history,
			)
		}
	}
	wantEqual(t, a, b)
}
