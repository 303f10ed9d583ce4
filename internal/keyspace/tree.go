package keyspace

import (
	"iter"
	"slices"
	"sort"
)

// A node has at most maxWidth items or children. It is merged with a sibling when it has fewer than minWidth.
const (
	maxWidth = 32
	minWidth = 12
)

// tree is a persistent sequence: a counted B+ tree whose updates copy the paths to the changed leaves
// and never write to an existing node. Access by index takes O(log n). The nil tree is empty.
//
// The shape depends on the history of updates and differs between replicas, so no result may depend on it.
type tree[T any] struct {
	items    []T        // of a leaf
	children []*tree[T] // of an inner node
	count    int        // items in the subtree
	bytes    int        // the sum of their AllocSize if they are strings, so that a list knows its size after a cut
}

func newNode[T any](items []T, children []*tree[T]) *tree[T] {
	t := &tree[T]{items: items, children: children, count: len(items)}
	elements, _ := any(items).([]string)
	for _, element := range elements {
		t.bytes += AllocSize(element)
	}
	for _, child := range children {
		t.count += child.count
		t.bytes += child.bytes
	}
	return t
}

// newTree returns a tree of the items.
func newTree[T any](items []T) *tree[T] { return newRoot(appendLeaves(nil, slices.Clone(items))) }

func (t *tree[T]) len() int {
	if t == nil {
		return 0
	}
	return t.count
}

func (t *tree[T]) fanout() int { return len(t.items) + len(t.children) }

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
	return t.items[i]
}

// search returns the index of the first item that satisfies f, or the length. As for [sort.Search], f must be false for
// a prefix of the sequence and true for the rest.
func (t *tree[T]) search(f func(T) bool) int {
	if t == nil {
		return 0
	}
	if len(t.children) == 0 {
		return sort.Search(len(t.items), func(i int) bool { return f(t.items[i]) })
	}
	child := sort.Search(len(t.children)-1, func(i int) bool { return f(t.children[i+1].at(0)) })
	index := t.children[child].search(f)
	for _, before := range t.children[:child] {
		index += before.count
	}
	return index
}

// allFrom iterates over the items from index i on.
func (t *tree[T]) allFrom(i int) iter.Seq[T] {
	return func(yield func(T) bool) { t.walk(i, yield) }
}

func (t *tree[T]) walk(skip int, yield func(T) bool) bool {
	if skip >= t.len() {
		return true
	}
	for _, child := range t.children {
		if !child.walk(skip, yield) {
			return false
		}
		skip = max(0, skip-child.count)
	}
	for _, item := range t.items[skip:] {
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
		return append(items, t.items[start:end]...)
	}
	for i := 0; end > 0; i++ {
		child := t.children[i]
		items = child.appendSpan(items, indexSpan{start, end})
		start, end = start-child.count, end-child.count
	}
	return items
}

// leaves iterates over the items of each leaf, which the caller must not modify.
func (t *tree[T]) leaves() iter.Seq[[]T] {
	return func(yield func([]T) bool) { t.walkLeaves(yield) }
}

func (t *tree[T]) walkLeaves(yield func([]T) bool) bool {
	for _, child := range t.children {
		if !child.walkLeaves(yield) {
			return false
		}
	}
	return len(t.items) == 0 || yield(t.items)
}
