package keyspace

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// worstItemBytes measures the heap per item of trees whose nodes all have the same width, and returns the maximum.
func worstItemBytes[T any]() (worst float64) {
	for width := minWidth; width <= maxWidth; width++ {
		parents := make([]*tree[T], 400)
		before := testutil.LiveHeapBytes()
		for i := range parents {
			leaves := make([]*tree[T], width)
			for j := range leaves {
				leaves[j] = newNode(make([]T, width), nil)
			}
			parents[i] = newNode(nil, leaves)
		}
		root := newRoot(parents)
		heap := testutil.LiveHeapBytes() - before
		worst = max(worst, float64(heap)/float64(root.len()))
	}
	return worst
}

// A client can choose the width of the nodes by the elements that it removes. Not parallel: it measures the heap.
func TestElementOverheads_CoverEveryNodeWidth(t *testing.T) {
	for name, c := range map[string]struct{ charged, taken float64 }{
		"list":       {listElementOverhead, worstItemBytes[string]()},
		"set":        {setMemberOverhead, worstItemBytes[dictEntry[struct{}]]()},
		"hash":       {hashFieldOverhead, worstItemBytes[dictEntry[string]]()},
		"sorted set": {scoredMemberOverhead, worstItemBytes[dictEntry[float64]]() + worstItemBytes[scoredMember]()},
	} {
		if c.taken > c.charged {
			t.Errorf("an element of a %s takes %.1f bytes, but counts %.0f", name, c.taken, c.charged)
		}
	}
}
