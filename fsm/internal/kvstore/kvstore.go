// Package kvstore stores the plain keys of one database, ordered by hash and by expiry. Both orders depend on the
// content alone, so all replicas scan, expire and evict alike.
//
// Neighbouring keys share one packed bucket, so that a key with a short name and a short value is no object of its own
// for the garbage collector.
package kvstore

import (
	"bytes"
	"iter"
	"math"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/packed"
)

// Item is a key with its content. In one that a Table has returned, the value is the result of keyspace.Pack, and
// short strings share the memory of a whole bucket; see packed.Detach.
type Item struct {
	Hash [32]byte
	Name string
	keyspace.Entry
}

// itemOverhead covers the hash and the expiry of an item, its share of a small bucket, and its entry in a half-full
// index by expiry.
const itemOverhead = 112

// Size returns the accounted bytes; 0 for nil.
func (it *Item) Size() int64 {
	if it == nil {
		return 0
	}
	return int64(itemOverhead + keyspace.AllocSize(it.Name) + it.Value.Size())
}

// Detach makes an item that a Table has returned stop sharing the memory of its bucket.
func (it *Item) Detach() {
	it.Name = packed.Detach(it.Name)
	switch v := it.Value.(type) {
	case keyspace.String:
		it.Value = keyspace.String(packed.Detach(string(v)))
	case keyspace.PackedValue:
		it.Value = keyspace.PackedValue(packed.Detach(string(v)))
	}
}

// Expired reports whether the item no longer exists at a time in Unix milliseconds.
func (it *Item) Expired(now int64) bool { return it.ExpireAt != 0 && it.ExpireAt < now }

// Table is a set of items with distinct hashes. The zero Table is empty. Reads may run concurrently with each other.
type Table struct {
	buckets              *btree.BTreeG[*bucket] // cover all hashes, unless there are none
	expiries             *btree.BTreeG[expiry]
	Len, Expiring        int   // all items, and those with an expiry
	Bytes, ExpiringBytes int64 // the sums of their sizes
}

const bucketDegree = 16

// MaxBucketBytes bounds the part of Bytes that is in buckets and trees. A write copies its neighbours' share of that.
func (t *Table) MaxBucketBytes() int64 {
	return min(t.Bytes, int64(t.Len)*(itemOverhead+2*packed.MaxInlineBytes))
}

// Get returns the item with a hash, even if it has expired, or nil.
func (t *Table) Get(hash [32]byte) *Item {
	if t.Len == 0 {
		return nil
	}
	return t.bucketOf(hash).get(hash)
}

func (t *Table) bucketOf(hash [32]byte) (found *bucket) {
	t.buckets.AscendGreaterOrEqual(&bucket{last: hash}, func(b *bucket) bool {
		found = b
		return false
	})
	return found
}

// Put replaces the item with the same hash. An item without a value deletes it. Put returns the replaced item, or nil.
// It takes ownership of the item's strings.
func (t *Table) Put(it *Item) (old *Item) {
	if t.buckets == nil {
		t.buckets, t.expiries = btree.NewG(bucketDegree, bucketLess), btree.NewG(expiryDegree, expiry.less)
		t.buckets.ReplaceOrInsert(&bucket{last: [32]byte(bytes.Repeat([]byte{math.MaxUint8}, len(it.Hash)))})
	}
	b := t.bucketOf(it.Hash)
	old = b.get(it.Hash)
	if old == nil && it.Value == nil {
		return nil
	}
	t.store(b.with(it))
	if old != nil {
		t.Len--
		t.Bytes -= old.Size()
	}
	if it.Value != nil {
		t.Len++
		t.Bytes += it.Size()
	}
	t.reindex(old, it)
	return old
}

// store replaces the bucket with the same range. It merges a small one with the next, and splits a large one.
func (t *Table) store(b *bucket) {
	if b.len() < minBucketLen {
		if next := t.bucketAfter(b); next != nil {
			t.buckets.Delete(b)
			b = b.mergedWith(next)
		}
	}
	if b.len() > maxBucketLen {
		lower, upper := b.halves()
		t.buckets.ReplaceOrInsert(lower)
		b = upper
	}
	t.buckets.ReplaceOrInsert(b)
}

// bucketAfter returns the bucket of the next range, or nil.
func (t *Table) bucketAfter(previous *bucket) (next *bucket) {
	t.buckets.AscendGreaterOrEqual(previous, func(b *bucket) bool {
		if b.last != previous.last {
			next = b
		}
		return next == nil
	})
	return next
}

// AllFrom iterates in hash order over the items whose hash is not below start.
func (t *Table) AllFrom(start [32]byte) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		if t.buckets == nil {
			return
		}
		t.buckets.AscendGreaterOrEqual(&bucket{last: start}, func(b *bucket) bool {
			for i, _ := b.search(start); i < b.len(); i++ {
				if !yield(b.itemAt(i)) {
					return false
				}
			}
			return true
		})
	}
}

// FirstFrom returns the first item of AllFrom, or nil.
func (t *Table) FirstFrom(start [32]byte) *Item {
	for it := range t.AllFrom(start) {
		return it
	}
	return nil
}

// All iterates over all items in hash order.
func (t *Table) All() iter.Seq[*Item] { return t.AllFrom([32]byte{}) }

// BeginRelocation makes the next Put of each item move the nodes of the indexes that lead to it to new memory.
func (t *Table) BeginRelocation() {
	if t.buckets != nil {
		t.buckets.Clone() // from now on, a write copies each node on its path once
		t.expiries.Clone()
	}
}

// Freeze returns All for the current content, in constant time. It must not run concurrently with Put; the result may.
func (t *Table) Freeze() iter.Seq[*Item] {
	var frozen Table
	if t.Len > 0 {
		frozen.buckets = t.buckets.Clone()
	}
	return frozen.All()
}
