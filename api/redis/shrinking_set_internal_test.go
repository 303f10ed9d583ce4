package redis

import (
	"runtime"
	"slices"
	"testing"
)

func liveHeapBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Not parallel: it measures the heap.
func TestShrinkingSet_ReleasesMemoryOfRemovedMembers(t *testing.T) {
	const members = 400_000 // several megabytes
	var set shrinkingSet[int]
	empty := liveHeapBytes()
	for n := range members {
		set.add(n)
	}
	full := liveHeapBytes() - empty
	for n := 2; n < members; n++ {
		set.remove(n)
	}
	if left := liveHeapBytes() - empty; left > full/4 {
		t.Errorf("two members hold %d of %d bytes", left, full)
	}
	if got := slices.Sorted(set.all()); !slices.Equal(got, []int{0, 1}) {
		t.Errorf("got the members %v, want 0 and 1", got)
	}
}
