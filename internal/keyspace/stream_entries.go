package keyspace

import (
	"slices"
	"sort"
)

// streamEntries is a persistent sequence of StreamEntryElement, by ascending ID. The newest entries wait in a slice
// until they fill a leaf, so that most appends copy no path of the tree. The zero value is empty.
//
// The length of that slice differs between replicas, so no result and no cost may depend on it.
type streamEntries struct {
	older  *tree[string]
	newest []string // fewer than maxWidth
}

func (e streamEntries) len() int { return e.older.len() + len(e.newest) }

// bytes returns the sum of the entries' AllocSize.
func (e streamEntries) bytes() (n int) {
	if e.older != nil {
		n = e.older.bytes
	}
	for _, entry := range e.newest {
		n += AllocSize(entry)
	}
	return n
}

func (e streamEntries) idAt(i int) StreamID {
	if i < e.older.len() {
		return decodeStreamID(e.older.at(i))
	}
	return decodeStreamID(e.newest[i-e.older.len()])
}

// search is [tree.search] by ID.
func (e streamEntries) search(f func(StreamID) bool) int {
	if i := sort.Search(len(e.newest), func(i int) bool { return f(decodeStreamID(e.newest[i])) }); i > 0 {
		return e.older.len() + i
	}
	return e.older.search(func(entry string) bool { return f(decodeStreamID(entry)) })
}

// slice returns the entries of an index range in a new slice.
func (e streamEntries) slice(s indexSpan) []string {
	n := e.older.len()
	return append(e.older.appendSpan(make([]string, 0, s.len()), s), e.newest[max(s.start-n, 0):max(s.end-n, 0)]...)
}

func (e streamEntries) walk(yield func(string) bool) {
	if e.older.walk(0, yield) {
		slices.Values(e.newest)(yield)
	}
}

// append takes ownership of the entries.
func (e streamEntries) append(entries ...string) streamEntries {
	e.newest = slices.Concat(e.newest, entries)
	if len(e.newest) < maxWidth {
		return e
	}
	return streamEntries{older: e.asTree()}
}

func (e streamEntries) asTree() *tree[string] {
	if len(e.newest) == 0 {
		return e.older
	}
	return e.older.insert(e.older.len(), e.newest...)
}

// removeOldest takes O(log n), however many entries it removes.
func (e streamEntries) removeOldest(n int) streamEntries {
	if n < e.older.len() {
		return streamEntries{e.older.removeSpan(indexSpan{0, n}), e.newest}
	}
	return streamEntries{}.append(e.newest[n-e.older.len():]...)
}

// removeAll removes the entries at ascending, distinct indexes.
func (e streamEntries) removeAll(indexes []int) streamEntries {
	return streamEntries{older: e.asTree().removeAll(indexes)}
}
