package mem

import "github.com/google/btree"

// Go never moves an object, so the small objects of a large structure can keep many spans in use whose other objects
// were freed. Their copies fill the gaps in a few spans.

// Relocation moves the next few objects of a structure to new memory, and reports whether more are left. It copies a
// few kilobytes. The structure may change between two calls. A running snapshot would retain the old objects.
type Relocation func() (more bool)

// Relocation invalidates pointers to records, as packing does.
func (r *Pool[S, T]) Relocation() Relocation {
	return relocateBackwards(func() int { return len(r.chunks) }, func(i int) { r.packChunk(uint32(i)) })
}

// Relocation moves the runs.
func (l *SeqIndex[S]) Relocation() Relocation {
	return relocateBackwards(func() int { return len(l.runs) }, func(i int) { l.runs[i].run = new(*l.runs[i].run) })
}

// relocateBackwards calls move for the indexes of a sequence that may grow and shrink. It misses none that is in it
// throughout, because removals only lower the others' indexes.
func relocateBackwards(length func() int, move func(index int)) Relocation {
	end := length()
	return func() bool {
		end = min(end, length())
		if end > 0 {
			end--
			move(end)
		}
		return end > 0
	}
}

// treeStride is at most the number of items in the smallest leaf of a tree, whose degree must thus be 16 or more.
const treeStride = 15

// TreeRelocation moves the nodes of a tree. It compares an item that may have been deleted meanwhile.
func TreeRelocation[T any](tree *btree.BTreeG[T]) Relocation {
	tree.Clone() // from now on, a write copies each node on its path once
	next, more := tree.Min()
	return func() bool {
		if !more {
			return false
		}
		items := make([]T, 0, treeStride+1)
		tree.AscendGreaterOrEqual(next, func(item T) bool {
			items = append(items, item)
			return len(items) < cap(items)
		})
		if len(items) > 0 {
			tree.ReplaceOrInsert(items[0])
		}
		if more = len(items) > treeStride; more {
			next = items[treeStride]
		}
		return more
	}
}
