package keyspace

import (
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/packed"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// measureItem returns the bytes of heap and the size of each item, in a tree whose nodes all have the same width.
func measureItem[T any](width int, item T) (taken, counted float64) {
	parents := make([]*tree[T], 40)
	items := slices.Repeat([]T{item}, width)
	before := testutil.LiveHeapBytes()
	for i := range parents {
		leaves := make([]*tree[T], width)
		for j := range leaves {
			leaves[j] = newTree(items)
		}
		parents[i] = newParent(leaves)
	}
	root := newRoot(parents)
	taken = float64(testutil.LiveHeapBytes()-before) / float64(root.len())
	counted = float64(root.size()) / float64(root.len())
	if _, sharesNames := any(item).(scoredMember); !sharesNames {
		for _, s := range newTree(items[:1]).items.LongStrings() {
			counted -= float64(AllocSize(s)) // all items refer to the same one
		}
	}
	return taken, counted
}

// checkItemSize takes the lowest of several measurements, because the runtime now and then allocates a few kilobytes.
func checkItemSize[T any](t *testing.T, width int, item T) {
	t.Helper()
	var taken, counted float64
	for range 4 {
		taken, counted = measureItem(width, item)
		if taken <= counted {
			return
		}
	}
	t.Errorf("in nodes of %d, the item %#v takes %.1f bytes, but counts %.1f", width, item, taken, counted)
}

// A client can choose the width of the nodes by the elements that it removes. Not parallel: it measures the heap.
func TestTreeSize_CoversEveryNodeWidth(t *testing.T) {
	for _, length := range []int{0, 3, 39, 48, 58, packed.MaxInlineBytes, packed.MaxInlineBytes + 1} {
		text := strings.Repeat("x", length)
		for width := minWidth; width <= maxWidth; width++ {
			checkItemSize(t, width, text)
			checkItemSize(t, width, dictEntry[struct{}]{name: text})
			checkItemSize(t, width, dictEntry[string]{name: text, value: text})
			checkItemSize(t, width, dictEntry[float64]{name: text})
			checkItemSize(t, width, scoredMember{name: text})
		}
	}
}
