package fsm_test

import (
	"bytes"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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

// spanFillers returns a span's worth of objects for the size classes that indexes and chunks of records have.
func spanFillers() (objects []any) {
	const spanBytes = 8 << 10
	for _, size := range []int{64, 256, 512, 1024, 1280, 1536, 2048, 2304, 2688} {
		for range spanBytes / size {
			objects = append(objects, make([]byte, size), make([]*byte, size/8))
		}
	}
	return objects
}

// An application can store strings of any size between its other writes, and delete them. Not parallel, as above.
func TestDefragment_ReleasesSpansOfIndexes(t *testing.T) {
	const count, perEntry, maxGapBytes = 16_000, 32, 4 << 20
	for name, commands := range map[string]func(n int) []*fsmpb.Command{
		"keys with a TTL": func(n int) []*fsmpb.Command {
			return []*fsmpb.Command{ofShop(operation("set", fmt.Sprint(n), "", "ex", fmt.Sprint(1000+n)), n)}
		},
		"anonymous sessions": func(n int) []*fsmpb.Command { return []*fsmpb.Command{ofShop(overwrite(n, "cart", ""), n)} },
		"tombstones": func(n int) []*fsmpb.Command {
			return []*fsmpb.Command{ofShop(overwrite(n, "cart", "shop/1"), n), ofShop(operation("del", sessionKey(n+1)), n)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var reportedGapBytes int64
			a := newShop(t, fsm.Options{HeapGapBytes: func() int64 { return reportedGapBytes }})
			gapBytes := func() int64 { return testutil.UsedSpanBytes() - testutil.LiveHeapBytes() }
			before := gapBytes()
			var fillers [][]any
			for first := 0; first < count; first += perEntry {
				var entry []*fsmpb.Command
				for n := range perEntry {
					entry = append(entry, commands(first+n)...)
				}
				a.apply(entry...)
				a.entries = nil
				fillers = append(fillers, spanFillers())
			}
			runtime.KeepAlive(fillers)
			sparse := gapBytes() - before

			reportedGapBytes = math.MaxInt64
			for entry := range 500 {
				a.apply()
				if entry%10 == 0 {
					runtime.GC() // the pass's own garbage would leave gaps
				}
			}
			dense := gapBytes() - before
			if sparse <= maxGapBytes || dense > maxGapBytes {
				t.Errorf("the gaps went from %d to %d bytes, want them to fall below %d", sparse, dense, maxGapBytes)
			}
			runtime.KeepAlive(a)
		})
	}
}
