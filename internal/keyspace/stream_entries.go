package keyspace

// streamEntries is a persistent sequence of StreamEntryElement, by ascending ID. The newest entries wait in a tree of
// their own until they fill a leaf, so that most appends copy no path. The zero value is empty.
//
// The number of those entries differs between replicas, so no result and no cost may depend on it.
type streamEntries struct {
	older  *tree[string]
	newest *tree[string] // fewer than maxWidth
}

func (e streamEntries) len() int { return e.older.len() + e.newest.len() }

// bytes returns the memory of the entries, without the nodes of the trees.
func (e streamEntries) bytes() int { return e.older.itemBytes() + e.newest.itemBytes() }

func (e streamEntries) idAt(i int) StreamID {
	if i < e.older.len() {
		return decodeStreamID(e.older.at(i))
	}
	return decodeStreamID(e.newest.at(i - e.older.len()))
}

// search is [tree.search] by ID.
func (e streamEntries) search(f func(StreamID) bool) int {
	byID := func(entry string) bool { return f(decodeStreamID(entry)) }
	if i := e.newest.search(byID); i > 0 {
		return e.older.len() + i
	}
	return e.older.search(byID)
}

// slice returns the entries of an index range in a new slice.
func (e streamEntries) slice(s indexSpan) []string {
	n := e.older.len()
	return e.newest.appendSpan(e.older.slice(s), indexSpan{s.start - n, s.end - n})
}

func (e streamEntries) walk(yield func(string) bool) {
	if e.older.walk(0, yield) {
		e.newest.walk(0, yield)
	}
}

// append takes ownership of the entries.
func (e streamEntries) append(entries ...string) streamEntries {
	if e.newest.len()+len(entries) >= maxWidth {
		return streamEntries{older: e.asTreeWith(entries)}
	}
	e.newest = e.newest.insert(e.newest.len(), entries...)
	return e
}

// asTreeWith returns one tree of all entries, followed by more.
func (e streamEntries) asTreeWith(more []string) *tree[string] {
	added := append(e.newest.slice(indexSpan{0, e.newest.len()}), more...)
	if len(added) == 0 {
		return e.older
	}
	return e.older.insert(e.older.len(), added...)
}

// removeOldest takes O(log n), however many entries it removes.
func (e streamEntries) removeOldest(n int) streamEntries {
	if n < e.older.len() {
		return streamEntries{e.older.removeSpan(indexSpan{0, n}), e.newest}
	}
	return streamEntries{newest: e.newest.removeSpan(indexSpan{0, n - e.older.len()})}
}

// removeAll removes the entries at ascending, distinct indexes.
func (e streamEntries) removeAll(indexes []int) streamEntries {
	return streamEntries{older: e.asTreeWith(nil).removeAll(indexes)}
}
