package keyspace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/packed"
)

// The prefixes collide under FNV-1a. A hash whose state is no wider than its result keeps such a collision under any
// common suffix, so that a few of them combine to hundreds.
func TestHashName_SeparatesCollisionsOfFNV(t *testing.T) {
	t.Parallel()
	const a, b = "\x5c\x74\x7f\x41\xf5\x31\x00\x69", "\xb3\x36\xca\xc9\x7b\x2f\x00\xf9"
	for _, length := range []int{len(a), packed.MaxInlineBytes, 1 << 16} {
		suffix := strings.Repeat("x", length-len(a))
		if hashName(a+suffix) == hashName(b+suffix) {
			t.Errorf("names of %d bytes: got a collision", length)
		}
	}
}

func TestHashName_DoesNotCopyTheName(t *testing.T) { // not parallel: other tests' allocations would count
	name := strings.Repeat("x", 1<<16)
	if got := testing.AllocsPerRun(10, func() { hashName(name) }); got > 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}

// fullSmallDict returns maxSmall entries whose names differ only at their end.
func fullSmallDict(hash func(name string) uint64) dict[float64] {
	entries := make([]dictEntry[float64], maxSmall)
	for i := range entries {
		name := paddedName(i)
		entries[i] = dictEntry[float64]{value: float64(i), hash: hash(name), name: name}
	}
	return dict[float64]{newTree(entries)}
}

func paddedName(i int) string { return fmt.Sprintf("%0*d", packed.MaxInlineBytes-1, i) }

// collidingWith returns a hash function under which all names collide with one.
func collidingWith(name string) func(string) uint64 {
	return func(string) uint64 { return hashName(name) }
}

func TestDict_FindsNameAmongCollisions(t *testing.T) {
	t.Parallel()
	for _, i := range []int{0, 1, maxWidth, maxSmall - 1, maxSmall} {
		name := paddedName(i)
		if index, found := fullSmallDict(collidingWith(name)).find(name); index != i || found != (i < maxSmall) {
			t.Errorf("name %d: got the index %d, found %v", i, index, found)
		}
	}
}

// BenchmarkDictFind searches a small dict for a missing name. It reports the time for each unit of work that findCost
// charges; the costs assume a nanosecond.
func BenchmarkDictFind(b *testing.B) {
	missing := paddedName(maxSmall)
	d := fullSmallDict(hashName)
	for b.Loop() {
		d.find(missing)
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(d.findCost(missing)), "ns/unit")
}
