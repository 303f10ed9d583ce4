package keyspace

import (
	"iter"
	"math"

	"github.com/hydrastore/hydrastore/internal/packed"
)

// A leaf keeps each item as one record of a packed.List. The short strings of an item that was read from a tree
// therefore share the memory of its whole leaf.

// itemFields points to the fields of an item. Those that its type lacks are nil.
type itemFields struct {
	hash        *uint64
	score       *float64
	name, value *string
}

// fieldsOf takes a pointer to an item. It lists the types that a tree can hold.
func fieldsOf(item any) itemFields {
	switch item := item.(type) {
	case *dictEntry[struct{}]:
		return itemFields{hash: &item.hash, name: &item.name}
	case *dictEntry[string]:
		return itemFields{hash: &item.hash, name: &item.name, value: &item.value}
	case *dictEntry[float64]:
		return itemFields{hash: &item.hash, score: &item.value, name: &item.name}
	case *scoredMember:
		return itemFields{score: &item.score, name: &item.name}
	}
	return itemFields{name: item.(*string)}
}

// pack writes the hash and the name first, where dict.find expects them.
func (f *itemFields) pack(b *packed.Builder) {
	if f.hash != nil {
		b.AddNumber(*f.hash)
	}
	b.AddText(*f.name)
	if f.score != nil {
		b.AddNumber(math.Float64bits(*f.score))
	}
	if f.value != nil {
		b.AddText(*f.value)
	}
	b.EndRecord()
}

// unpack is the inverse of pack.
func (f *itemFields) unpack(r *packed.Reader) {
	if f.hash != nil {
		*f.hash = r.Number()
	}
	*f.name = r.Text()
	if f.score != nil {
		*f.score = math.Float64frombits(r.Number())
	}
	if f.value != nil {
		*f.value = r.Text()
	}
}

// item returns an item of a leaf.
func (t *tree[T]) item(i int) (item T) {
	fields, record := fieldsOf(&item), t.items.Record(i)
	fields.unpack(&record)
	return item
}

// itemsIn iterates over an index range of a leaf. The range must not be empty.
func (t *tree[T]) itemsIn(s indexSpan) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		var item T
		fields, records := fieldsOf(&item), t.items.Record(s.start)
		for i := s.start; i < s.end; i++ {
			fields.unpack(&records)
			if !yield(i, item) {
				return
			}
		}
	}
}

// newLeaf returns a leaf with at least one item.
func newLeaf[T any](items packed.List) *tree[T] {
	t := &tree[T]{items: items, count: items.Len()}
	_, sharesNames := any(t).(*tree[scoredMember]) // with the dict of its sorted set, which counts them
	for i := range t.count {
		t.bytes += withSizeClassWaste(items.InlineBytes(i))
	}
	for _, s := range items.LongStrings() {
		t.bytes += longStringOverhead
		if !sharesNames {
			t.bytes += AllocSize(s)
		}
	}
	return t
}

// withSizeClassWaste returns what an item may take of its leaf, once that is rounded up to a size class. That adds
// less than a sixth, except where a leaf is so wide that itemOverhead covers the rest.
func withSizeClassWaste(bytes int) int { return bytes + max(1, (bytes-1)/6) }

// leafWriter spreads a known number of items evenly over as few new leaves as possible.
type leafWriter[T any] struct {
	builder packed.Builder
	left    int // the items that are in no finished leaf
	leaves  []*tree[T]
}

// room returns the number of items that the current leaf still takes.
func (w *leafWriter[T]) room() int { return firstPartLen(w.left) - w.builder.Len() }

func (w *leafWriter[T]) add(items []T) {
	for len(items) > 0 {
		n := min(len(items), w.room())
		for i := range items[:n] {
			fields := fieldsOf(&items[i])
			fields.pack(&w.builder)
		}
		items = items[n:]
		w.finishFullLeaf()
	}
}

// copyFrom adds an index range of the items of a leaf.
func (w *leafWriter[T]) copyFrom(leaf *tree[T], s indexSpan) {
	for s.len() > 0 {
		n := min(s.len(), w.room())
		w.builder.CopyRecords(&leaf.items, s.start, s.start+n)
		s.start += n
		w.finishFullLeaf()
	}
}

func (w *leafWriter[T]) finishFullLeaf() {
	if w.room() == 0 {
		w.left -= w.builder.Len()
		w.leaves = append(w.leaves, newLeaf[T](w.builder.List()))
	}
}
