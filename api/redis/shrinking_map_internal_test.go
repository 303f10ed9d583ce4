package redis

import (
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Not parallel: it measures the heap.
func TestShrinkingSet_ReleasesMemoryOfRemovedMembers(t *testing.T) {
	const members = 400_000 // several megabytes
	var set shrinkingSet[int]
	empty := testutil.LiveHeapBytes()
	for n := range members {
		set.add(n)
	}
	full := testutil.LiveHeapBytes() - empty
	for n := 2; n < members; n++ {
		set.remove(n)
	}
	if left := testutil.LiveHeapBytes() - empty; left > full/4 {
		t.Errorf("two members hold %d of %d bytes", left, full)
	}
	if got := slices.Sorted(set.all()); !slices.Equal(got, []int{0, 1}) {
		t.Errorf("got the members %v, want 0 and 1", got)
	}
}
