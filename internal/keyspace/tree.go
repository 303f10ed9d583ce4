package keyspace

import (
	"iter"
	"sort"

	"github.com/hydrastore/hydrastore/internal/packed"
)

// A node has at most maxWidth items or children. It is merged with a sibling when it has fewer than minWidth.
const (
	maxWidth = packed.MaxRecords
	minWidth = 12
)

// tree is a persistent sequence: a counted B+ tree whose updates copy the paths to the changed leaves
// and never write to an existing node. Access by index takes O(log n). The nil tree is empty.
//
// The shape depends on the history of updates and differs between replicas, so no result may depend on it.
type tree[T any] struct {
	items    packed.List // of a leaf; see tree_leaf.go
	children []*tree[T]  // of an inner node
	count    int         // items in the subtree
	bytes    int         // that they take, without the nodes; the shape does not affect it
}

func newParent[T any](children []*tree[T]) *tree[T] {
	t := &tree[T]{children: children}
	for _, child := range children {
		t.count += child.count
		t.bytes += child.bytes
	}
	return t
}

// newTree returns a tree of the items. It takes ownership of their strings.
func newTree[T any](items []T) *tree[T] {
	w := leafWriter[T]{left: len(items)}
	w.add(items)
	return newRoot(w.leaves)
}

func (t *tree[T]) len() int {
	if t == nil {
		return 0
	}
	return t.count
}

func (t *tree[T]) itemBytes() int {
	if t == nil {
		return 0
	}
	return t.bytes
}

// size estimates the bytes of heap that the tree occupies. It depends on the items alone.
func (t *tree[T]) size() int { return treeOverhead + t.len()*itemOverhead + t.itemBytes() }

func (t *tree[T]) fanout() int { return t.items.Len() + len(t.children) }

// locateChild returns the child that holds index i, and the index within that child.
func (t *tree[T]) locateChild(i int) (child, offset int) {
	for child < len(t.children)-1 && i >= t.children[child].count {
		i -= t.children[child].count
		child++
	}
	return child, i
}

func (t *tree[T]) at(i int) T {
	for len(t.children) > 0 {
		child, offset := t.locateChild(i)
		t, i = t.children[child], offset
	}
	return t.item(i)
}

// first is at(0), but faster.
func (t *tree[T]) first() T {
	for len(t.children) > 0 {
		t = t.children[0]
	}
	return t.item(0)
}

// search returns the index of the first item that satisfies f, or the length. As for [sort.Search], f must be false for
// a prefix of the sequence and true for the rest.
func (t *tree[T]) search(f func(T) bool) int {
	if t == nil {
		return 0
	}
	if len(t.children) == 0 {
		return sort.Search(t.count, func(i int) bool { return f(t.item(i)) })
	}
	child := sort.Search(len(t.children)-1, func(i int) bool { return f(t.children[i+1].first()) })
	index := t.children[child].search(f)
	for _, before := range t.children[:child] {
		index += before.count
	}
	return index
}

// isFollowedBy reports whether the items ascend strictly from the last one of t, which must not be empty.
func (t *tree[T]) isFollowedBy(items []T, compare func(T, T) int) bool {
	previous := t.at(t.len() - 1)
	for _, item := range items {
		if compare(previous, item) >= 0 {
			return false
		}
		previous = item
	}
	return true
}

// allFrom iterates over the items from index i on.
func (t *tree[T]) allFrom(i int) iter.Seq[T] {
	return func(yield func(T) bool) { t.walk(i, yield) }
}

func (t *tree[T]) walk(skip int, yield func(T) bool) bool {
	if skip >= t.len() {
		return true
	}
	if len(t.children) == 0 {
		return t.walkItems(skip, yield)
	}
	for _, child := range t.children {
		if !child.walk(skip, yield) {
			return false
		}
		skip = max(0, skip-child.count)
	}
	return true
}

// walkItems is walk for a leaf.
func (t *tree[T]) walkItems(skip int, yield func(T) bool) bool {
	for _, item := range t.itemsIn(indexSpan{skip, t.count}) {
		if !yield(item) {
			return false
		}
	}
	return true
}

// readSpan returns the items of an index range in a new slice, and charges each at the given cost.
func (t *tree[T]) readSpan(tx Tx, s indexSpan, each Work) ([]T, error) {
	if err := chargeElements(tx, int64(s.len()), each); err != nil {
		return nil, err
	}
	return t.slice(s), nil
}

// slice returns the items of an index range in a new slice.
func (t *tree[T]) slice(s indexSpan) []T { return t.appendSpan(make([]T, 0, s.len()), s) }

// appendSpan appends the items of an index range, which may extend beyond the node.
func (t *tree[T]) appendSpan(items []T, s indexSpan) []T {
	start, end := max(s.start, 0), min(s.end, t.len())
	if start >= end {
		return items
	}
	if len(t.children) == 0 {
		for _, item := range t.itemsIn(indexSpan{start, end}) {
			items = append(items, item)
		}
		return items
	}
	for i := 0; end > 0; i++ {
		child := t.children[i]
		items = child.appendSpan(items, indexSpan{start, end})
		start, end = start-child.count, end-child.count
	}
	return items
}

// leaves iterates over the leaves in order.
func (t *tree[T]) leaves() iter.Seq[*tree[T]] {
	return func(yield func(*tree[T]) bool) { t.walkLeaves(yield) }
}

func (t *tree[T]) walkLeaves(yield func(*tree[T]) bool) bool {
	if t == nil {
		return true
	}
	for _, child := range t.children {
		if !child.walkLeaves(yield) {
			return false
		}
	}
	return len(t.children) > 0 || yield(t)
}
