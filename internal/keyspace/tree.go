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

// tree is a persistent sequence: a counted B+ tree whose updates copy one path and never write to an existing node.
// Access by index takes O(log n). The nil tree is empty.
//
// The shape depends on the history of updates and differs between replicas, so no result may depend on it.
type tree[T any] struct {
	items    []T        // of a leaf
	children []*tree[T] // of an inner node
	count    int        // items in the subtree
}

func newNode[T any](items []T, children []*tree[T]) *tree[T] {
	t := &tree[T]{items: items, children: children, count: len(items)}
	for _, child := range children {
		t.count += child.count
	}
	return t
}

// newTree returns a tree of the items.
func newTree[T any](items []T) *tree[T] { return newNode(slices.Clone(items), nil).normalizeRoot() }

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

// readSpan returns the items of an index range in a new slice, and counts them against the transaction's work limit.
func (t *tree[T]) readSpan(tx Tx, s indexSpan) ([]T, error) {
	if err := chargeElementCost(tx, int64(s.len())); err != nil {
		return nil, err
	}
	items := make([]T, 0, s.len())
	for item := range t.allFrom(s.start) {
		if len(items) == s.len() {
			break
		}
		items = append(items, item)
	}
	return items, nil
}

func (t *tree[T]) insert(i int, items ...T) *tree[T] {
	if t == nil {
		return newTree(items)
	}
	return t.splice(i, 0, items).normalizeRoot()
}

func (t *tree[T]) replace(i int, item T) *tree[T] { return t.splice(i, 1, []T{item}).normalizeRoot() }

func (t *tree[T]) remove(i int) *tree[T] { return t.splice(i, 1, nil).normalizeRoot() }

// splice returns the tree with removed (0 or 1) items at index i replaced by items. The returned node may have too many
// or too few entries; the caller must rebalance it.
func (t *tree[T]) splice(i, removed int, items []T) *tree[T] {
	if len(t.children) == 0 {
		return newNode(slices.Concat(t.items[:i], items, t.items[i+removed:]), nil)
	}
	child, offset := t.locateChild(i)
	before, after := t.children[:child], t.children[child+1:]
	node := t.children[child].splice(offset, removed, items)
	switch {
	case node.fanout() >= minWidth:
	case len(after) > 0:
		node, after = node.merge(after[0]), after[1:]
	default:
		node, before = before[child-1].merge(node), before[:child-1]
	}
	return newNode(nil, slices.Concat(before, node.split(), after))
}

func (t *tree[T]) merge(next *tree[T]) *tree[T] {
	return newNode(slices.Concat(t.items, next.items), slices.Concat(t.children, next.children))
}

// split halves a node until no part is too wide.
func (t *tree[T]) split() []*tree[T] {
	if t.fanout() <= maxWidth {
		return []*tree[T]{t}
	}
	i, c := len(t.items)/2, len(t.children)/2
	left := newNode(slices.Clone(t.items[:i]), slices.Clone(t.children[:c]))
	right := newNode(slices.Clone(t.items[i:]), slices.Clone(t.children[c:]))
	return append(left.split(), right.split()...)
}

// normalizeRoot adds or removes levels until the node is a valid root.
func (t *tree[T]) normalizeRoot() *tree[T] {
	for t.fanout() > maxWidth {
		t = newNode(nil, t.split())
	}
	if len(t.children) == 1 {
		return t.children[0]
	}
	return t
}
