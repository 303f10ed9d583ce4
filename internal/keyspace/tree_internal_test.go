package keyspace

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// checkShape returns the height of a node.
func checkShape(t *testing.T, node *tree[string], narrowest int) (height int) {
	if node.fanout() < narrowest || node.fanout() > maxWidth {
		t.Fatalf("a node has %d entries", node.fanout())
	}
	for i, child := range node.children {
		below := checkShape(t, child, minWidth)
		if i > 0 && below+1 != height {
			t.Fatal("the leaves have different depths")
		}
		height = below + 1
	}
	return height
}

func TestTree_EditsMatchSlice(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	length := func() int { return random.IntN(1 << random.IntN(15)) }
	var got *tree[string]
	var want []string
	for step := range 600 {
		var edits []edit[string]
		var next []string
		done := 0
		for range 1 + random.IntN(8) {
			start := min(done+length(), len(want))
			e := edit[string]{indexSpan: indexSpan{start, min(start+random.IntN(3)*length(), len(want))}}
			for range random.IntN(2) * length() {
				e.items = append(e.items, strings.Repeat(strconv.Itoa(random.IntN(100)), random.IntN(40)))
			}
			edits = append(edits, e)
			next = append(append(next, want[done:start]...), e.items...)
			done = e.end
		}
		got, want = got.edit(edits...), append(next, want[done:]...)
		if step%16 == 0 && got != nil {
			got, _ = got.filter(Unmetered{}, func(s string) bool { return s < "8" })
			want = slices.DeleteFunc(want, func(s string) bool { return s >= "8" })
		}
		if got.len() != len(want) || !slices.Equal(got.slice(indexSpan{0, got.len()}), want) {
			t.Fatalf("step %d: the items differ", step)
		}
		if got == nil {
			continue
		}
		checkShape(t, got, 1)
		if rebuilt := newTree(want); got.bytes != rebuilt.bytes {
			t.Fatalf("step %d: the items have %d bytes, but %d in a new tree", step, got.bytes, rebuilt.bytes)
		}
	}
}
