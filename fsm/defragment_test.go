package fsm_test

import (
	"bytes"
	"fmt"
	"math"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func alwaysFragmented() int64 { return math.MaxInt64 }

// Not parallel: it measures the heap.
func TestDefragment_ReleasesSparseSpans(t *testing.T) {
	const count, perSpan = 3500, 7 // Go's spans of 48 KiB hold seven strings of this size
	value := strings.Repeat("x", 6900)
	var gapBytes int64
	a := newShop(t, fsm.Options{HeapGapBytes: func() int64 { return gapBytes }})
	empty := testutil.UsedSpanBytes()
	for n := range count {
		a.done(operation("set", fmt.Sprint(n), value))
	}
	for n := range count {
		if n%perSpan != 0 {
			a.done(operation("del", fmt.Sprint(n)))
		}
	}
	a.entries = nil
	before, firstIndex := snapshotOf(t, a.m), a.index+1
	empty += int64(cap(before))
	sparse := testutil.UsedSpanBytes() - empty
	// Go fills the free slots of one span after the other. Garbage of this size, or a collection during the pass, would
	// scatter the copies. A node's threshold allows for the gaps that this leaves, but here they exceed the state.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	gapBytes = math.MaxInt64
	for range 64 {
		a.apply()
	}
	dense, accounted := testutil.UsedSpanBytes()-empty, a.m.MemoryBytes()
	if sparse < 3*accounted || dense > 2*accounted {
		t.Errorf("the spans of a state of %d bytes went from %d to %d bytes", accounted, sparse, dense)
	}
	control := restored(t, before, fsm.Options{})
	for i, entry := range a.entries {
		if _, err := control.Apply(firstIndex+uint64(i), term, entry); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(snapshotOf(t, a.m), snapshotOf(t, control)) {
		t.Error("the defragmented state differs from the control")
	}
}
