package mem_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Not parallel: it measures the heap.
func TestMap_ReleasesDeletedEntries(t *testing.T) {
	const count, keepOneIn = 160_000, 16
	var m mem.Map[int, int]
	empty := testutil.LiveHeapBytes()
	for key := range count {
		m.Put(key, -1)
		m.Put(key, key+1)
	}
	full := testutil.LiveHeapBytes() - empty
	for key := range 2 * count {
		if key%keepOneIn != 0 {
			m.Delete(key)
		}
	}
	if left := testutil.LiveHeapBytes() - empty; left > full/4 || m.Len() != count/keepOneIn {
		t.Errorf("%d of %d entries take %d of %d bytes", m.Len(), count, left, full)
	}
	for key := range count {
		want := 0
		if key%keepOneIn == 0 {
			want = key + 1
		}
		if got := m.Get(key); got != want {
			t.Fatalf("key %d: got %d, want %d", key, got, want)
		}
	}
}
