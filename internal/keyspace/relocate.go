package keyspace

import (
	"cmp"
	"slices"
	"strings"
)

// Go never moves an object, so one small string keeps a whole span of the heap in use. Copies of the remaining strings
// fill the gaps in a few spans, and the garbage collector frees the others.

const (
	// maxRelocatedElements bounds one call of Relocate to about a millisecond.
	maxRelocatedElements = 2 * maxWidth
	// maxRelocatedBytes is the largest size class of Go's allocator. A longer string has a span of its own.
	maxRelocatedBytes = 32 << 10
)

// relocatable is implemented by all values of this package.
type relocatable interface {
	// relocate returns an equal value whose members in an index range are in new memory.
	relocate(r *relocator, s indexSpan) Value
}

// Relocate returns a value that equals v, with some of its members in new memory, and the work of that. A caller that
// relocates the whole value begins with end = math.MaxInt, and passes the returned value and end to the next call,
// until end is 0. The value may be changed between two calls; members that move past end are then skipped.
//
// v must be a value of this package. The work is not deterministic.
func Relocate(v Value, end int) (_ Value, nextEnd int, _ Work) {
	end = min(end, memberCount(v))
	s := indexSpan{max(0, end-maxRelocatedElements), end}
	var r relocator
	relocated := v.(relocatable).relocate(&r, s)
	return relocated, s.start, r.work
}

// memberCount returns the length of the sequence whose index ranges relocate takes.
func memberCount(v Value) int {
	switch v := v.(type) {
	case stream:
		return v.entries.older.len()
	case collection:
		return v.Len()
	}
	return 1
}

// relocator copies strings, and counts the work.
type relocator struct{ work Work }

func (r *relocator) clone(s string) string {
	r.work += insertCost
	if len(s) > maxRelocatedBytes {
		return s
	}
	r.work += CopyCost(len(s))
	return strings.Clone(s)
}

// mapSpan replaces each item in an index range by the result of f.
func (t *tree[T]) mapSpan(s indexSpan, f func(T) T) *tree[T] {
	if s.len() == 0 {
		return t
	}
	items := t.slice(s)
	for i := range items {
		items[i] = f(items[i])
	}
	return t.edit(edit[T]{s, items})
}

func (s String) relocate(r *relocator, _ indexSpan) Value { return String(r.clone(string(s))) }

func (p PackedValue) relocate(r *relocator, _ indexSpan) Value {
	return PackedValue(r.clone(string(p)))
}

func (l list) relocate(r *relocator, s indexSpan) Value { return list{l.items.mapSpan(s, r.clone)} }

func (h Hash) relocate(r *relocator, s indexSpan) Value {
	h.fields.entries = h.fields.entries.mapSpan(s, func(e dictEntry[string]) dictEntry[string] {
		return dictEntry[string]{value: r.clone(e.value), hash: e.hash, name: r.clone(e.name)}
	})
	return h
}

func (s set) relocate(r *relocator, span indexSpan) Value {
	s.members.entries = s.members.entries.mapSpan(span, func(e dictEntry[struct{}]) dictEntry[struct{}] {
		return dictEntry[struct{}]{hash: e.hash, name: r.clone(e.name)}
	})
	return s
}

// relocate keeps one copy of each name for both trees, as Size assumes.
func (z sortedSet) relocate(r *relocator, s indexSpan) Value {
	var edits []edit[dictEntry[float64]]
	z.ranks = z.ranks.mapSpan(s, func(m scoredMember) scoredMember {
		if len(m.name) > maxRelocatedBytes { // it stays, and finding it in the dict would take milliseconds
			r.work += insertCost
			return m
		}
		r.work += z.scores.findCost(m.name) + leafCost
		i, _ := z.scores.find(m.name)
		e := z.scores.entries.at(i)
		e.name = r.clone(m.name)
		edits = append(edits, edit[dictEntry[float64]]{indexSpan{i, i + 1}, []dictEntry[float64]{e}})
		return scoredMember{e.name, m.score}
	})
	slices.SortFunc(edits, func(a, b edit[dictEntry[float64]]) int { return cmp.Compare(a.start, b.start) })
	z.scores.entries = z.scores.entries.edit(edits...)
	return z
}

// relocate copies the newest entries with the last range of the older ones.
func (s stream) relocate(r *relocator, span indexSpan) Value {
	s.entries.older = s.entries.older.mapSpan(span, r.clone)
	if span.start == 0 {
		s.entries.newest = s.entries.newest.mapSpan(indexSpan{0, s.entries.newest.len()}, r.clone)
	}
	return s
}
