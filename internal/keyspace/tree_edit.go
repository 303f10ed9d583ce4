package keyspace

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/packed"
)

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
		return append(nodes, t.editedLeaves(offset, edits)...)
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

// editedLeaves is appendEdited for a leaf.
func (t *tree[T]) editedLeaves(offset int, edits []edit[T]) []*tree[T] {
	w := leafWriter[T]{left: t.count}
	for _, e := range edits {
		w.left -= min(e.end-offset, t.count) - max(e.start-offset, 0)
		if e.start >= offset {
			w.left += len(e.items)
		}
	}
	next := 0
	for _, e := range edits {
		if e.start >= offset {
			w.copyFrom(t, indexSpan{next, e.start - offset})
			w.add(e.items)
		}
		next = min(e.end-offset, t.count)
	}
	w.copyFrom(t, indexSpan{next, t.count})
	return w.leaves
}

// filter returns a tree of the items that keep accepts. It takes O(n), and charges filterCost for each item as it goes,
// so that m can pause or end it.
func (t *tree[T]) filter(m Meter, keep func(T) bool) (*tree[T], error) {
	var leaves []*tree[T]
	var kept packed.Builder
	for leaf := range t.leaves() {
		if err := m.Charge(Work(leaf.count) * filterCost); err != nil {
			return nil, err
		}
		next := 0 // the first item that is neither copied nor dropped
		for i, item := range leaf.itemsIn(indexSpan{0, leaf.count}) {
			if !keep(item) {
				kept.CopyRecords(&leaf.items, next, i)
				next = i + 1
			}
		}
		if next == 0 {
			leaves = append(leaves, leaf)
			continue
		}
		kept.CopyRecords(&leaf.items, next, leaf.count)
		if kept.Len() > 0 {
			leaves = append(leaves, newLeaf[T](kept.List()))
		}
	}
	return newRoot(leaves), nil
}

// appendParents appends as few inner nodes as can hold the children. It takes ownership of the slice. The nodes share
// no memory, so that none keeps another alive. They have little spare capacity, which no quota would count.
func appendParents[T any](nodes, children []*tree[T]) []*tree[T] {
	fitsOneNode := 0 < len(children) && len(children) <= maxWidth
	if spare := cap(children) - len(children); fitsOneNode && spare <= 1+len(children)/8 {
		return append(nodes, newParent(children))
	}
	for len(children) > 0 {
		n := firstPartLen(len(children))
		nodes = append(nodes, newParent(slices.Clone(children[:n])))
		children = children[n:]
	}
	return nodes
}

// firstPartLen returns the width of the first node, if n > 0 entries are spread evenly over as few nodes as possible.
func firstPartLen(n int) int {
	parts := (n + maxWidth - 1) / maxWidth
	return (n + parts - 1) / parts
}

// appendMerged appends as few nodes as can hold the entries of two neighbours.
func appendMerged[T any](nodes []*tree[T], left, right *tree[T]) []*tree[T] {
	if len(left.children) > 0 {
		return appendParents(nodes, mergeNarrow(slices.Concat(left.children, right.children)))
	}
	return append(nodes, mergedLeaves(left, right)...)
}

func mergedLeaves[T any](left, right *tree[T]) []*tree[T] {
	w := leafWriter[T]{left: left.count + right.count}
	w.copyFrom(left, indexSpan{0, left.count})
	w.copyFrom(right, indexSpan{0, right.count})
	return w.leaves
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
		merged = appendMerged(merged[:last], merged[last], node)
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
