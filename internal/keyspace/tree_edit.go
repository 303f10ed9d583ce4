package keyspace

import "slices"

// edit replaces an index range of a tree by items. Either may be empty.
type edit[T any] struct {
	indexSpan
	items []T
}

func (t *tree[T]) insert(i int, items ...T) *tree[T] { return t.edit(edit[T]{indexSpan{i, i}, items}) }

func (t *tree[T]) replace(i int, item T) *tree[T] {
	return t.edit(edit[T]{indexSpan{i, i + 1}, []T{item}})
}

// removeSpan takes O(log n), however long the range is.
func (t *tree[T]) removeSpan(s indexSpan) *tree[T] { return t.edit(edit[T]{indexSpan: s}) }

// removeAll removes the items at ascending, distinct indexes.
func (t *tree[T]) removeAll(indexes []int) *tree[T] {
	edits := make([]edit[T], len(indexes))
	for i, index := range indexes {
		edits[i].indexSpan = indexSpan{index, index + 1}
	}
	return t.edit(edits...)
}

// edit applies edits whose ranges ascend and do not overlap. All indexes refer to t. It copies each affected node once,
// and does not visit the nodes within a removed range.
func (t *tree[T]) edit(edits ...edit[T]) *tree[T] {
	if len(edits) == 0 {
		return t
	}
	if t == nil {
		t = &tree[T]{}
	}
	var buffer [2]*tree[T]
	return newRoot(t.appendEdited(buffer[:0], 0, edits))
}

// appendEdited appends the nodes that replace t, whose first item has the index offset. They have the height of t and
// may be too narrow. An edit may begin before t or end after it; its items go to the node in which it begins.
func (t *tree[T]) appendEdited(nodes []*tree[T], offset int, edits []edit[T]) []*tree[T] {
	if len(t.children) == 0 {
		return appendLeaves(nodes, t.editedItems(offset, edits))
	}
	children := make([]*tree[T], 0, len(t.children)+1)
	for i, child := range t.children {
		end := offset + child.count
		n := 0 // edits that concern the child
		for n < len(edits) && (edits[n].start < end || i == len(t.children)-1) {
			n++
		}
		switch {
		case n == 0:
			children = append(children, child)
		case n == 1 && edits[0].start < offset && edits[0].end >= end: // removed as a whole
		default:
			children = child.appendEdited(children, offset, edits[:n])
		}
		if n > 0 && edits[n-1].end > end {
			n--
		}
		edits, offset = edits[n:], end
	}
	return appendParents(nodes, mergeNarrow(children))
}

func (t *tree[T]) editedItems(offset int, edits []edit[T]) []T {
	size := len(t.items)
	for _, e := range edits {
		size -= min(e.end-offset, len(t.items)) - max(e.start-offset, 0)
		if e.start >= offset {
			size += len(e.items)
		}
	}
	items, next := make([]T, 0, size), 0
	for _, e := range edits {
		if e.start >= offset {
			items = append(items, t.items[next:e.start-offset]...)
			items = append(items, e.items...)
		}
		next = min(e.end-offset, len(t.items))
	}
	return append(items, t.items[next:]...)
}

// filter returns a new tree of the items that keep accepts. It takes O(n), and charges filterCost for each item as it
// goes, so that m can pause or end it.
func (t *tree[T]) filter(m Meter, keep func(*T) bool) (*tree[T], error) {
	var leaves []*tree[T]
	kept := make([]T, 0, maxWidth)
	for items := range t.leaves() {
		if err := m.Charge(Work(len(items)) * filterCost); err != nil {
			return nil, err
		}
		for i := range items {
			if !keep(&items[i]) {
				continue
			}
			kept = append(kept, items[i])
			if len(kept) == maxWidth {
				leaves = append(leaves, newNode(kept, nil))
				kept = make([]T, 0, maxWidth)
			}
		}
	}
	return newRoot(appendLeaves(leaves, slices.Clone(kept))), nil
}

// appendLeaves appends as few leaves as can hold the items. It takes ownership of the slice.
func appendLeaves[T any](nodes []*tree[T], items []T) []*tree[T] {
	for i := range partCount(items) {
		nodes = append(nodes, newNode(part(items, i), nil))
	}
	return nodes
}

// appendParents is appendLeaves for inner nodes.
func appendParents[T any](nodes, children []*tree[T]) []*tree[T] {
	for i := range partCount(children) {
		nodes = append(nodes, newNode(nil, part(children, i)))
	}
	return nodes
}

func partCount[E any](entries []E) int { return (len(entries) + maxWidth - 1) / maxWidth }

// part returns the i-th of partCount equal parts. Parts share no memory, so that none keeps another alive. They
// have little spare capacity, which no quota would count.
func part[E any](entries []E, i int) []E {
	parts := partCount(entries)
	if spare := cap(entries) - len(entries); parts == 1 && spare <= 1+len(entries)/8 {
		return entries
	}
	size, longer := len(entries)/parts, len(entries)%parts
	return slices.Clone(entries[i*size+min(i, longer) : (i+1)*size+min(i+1, longer)])
}

// mergeNarrow merges, in place, each of the siblings that is too narrow with a neighbour. Only a single node can remain
// too narrow. Its parent then is so too, and merging the parent gives it a neighbour.
func mergeNarrow[T any](siblings []*tree[T]) []*tree[T] {
	merged := siblings[:0]
	for _, node := range siblings {
		last := len(merged) - 1
		if last < 0 || min(merged[last].fanout(), node.fanout()) >= minWidth {
			merged = append(merged, node)
			continue
		}
		previous := merged[last]
		merged = appendLeaves(merged[:last], slices.Concat(previous.items, node.items))
		merged = appendParents(merged, mergeNarrow(slices.Concat(previous.children, node.children)))
		if n := len(merged); n > 1 && merged[n-1].fanout() < minWidth { // merging their children has narrowed the result
			merged = append(merged[:n-2], mergeNarrow(merged[n-2:])...)
		}
	}
	clear(siblings[len(merged):]) // or the parent would keep the replaced nodes alive
	return merged
}

// newRoot returns the tree that consists of siblings, adding or removing levels as needed.
func newRoot[T any](siblings []*tree[T]) *tree[T] {
	if len(siblings) == 0 {
		return nil
	}
	if len(siblings) > 1 {
		return newRoot(appendParents(nil, mergeNarrow(slices.Clone(siblings))))
	}
	root := siblings[0]
	for len(root.children) == 1 {
		root = root.children[0]
	}
	return root
}
