// Package kvstore stores the plain keys of one database, ordered by hash and by expiry. Both orders depend on the
// content alone, so all replicas scan, expire and evict alike.
package kvstore

import (
	"bytes"
	"iter"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Item is a key with its content. It is immutable once stored.
type Item struct {
	Hash [32]byte
	Name string
	keyspace.Entry
}

// itemOverhead is the size class of an Item, and its pointers in two half-full trees.
const itemOverhead = 80 + 32

// Size returns the accounted bytes; 0 for nil.
func (it *Item) Size() int64 {
	if it == nil {
		return 0
	}
	return int64(itemOverhead + keyspace.AllocSize(it.Name) + it.Value.Size())
}

// Expired reports whether the item no longer exists at a time in Unix milliseconds.
func (it *Item) Expired(now int64) bool { return it.ExpireAt != 0 && it.ExpireAt < now }

// Table is a set of items with distinct hashes. The zero Table is empty. Reads may run concurrently with each other.
type Table struct {
	byHash, byExpiry     *btree.BTreeG[*Item]
	Len, Expiring        int   // all items, and those with an expiry
	Bytes, ExpiringBytes int64 // the sums of their sizes
}

const degree = 16

func hashLess(a, b *Item) bool { return bytes.Compare(a.Hash[:], b.Hash[:]) < 0 }

func expiryLess(a, b *Item) bool {
	return a.ExpireAt < b.ExpireAt || (a.ExpireAt == b.ExpireAt && hashLess(a, b))
}

// Get returns the item with a hash, even if it has expired, or nil.
func (t *Table) Get(hash [32]byte) *Item {
	if t.Len == 0 {
		return nil
	}
	it, _ := t.byHash.Get(&Item{Hash: hash})
	return it
}

// Put replaces the item with the same hash. An item without a value deletes it. Put returns the replaced item, or nil.
func (t *Table) Put(it *Item) (old *Item) {
	if t.byHash == nil {
		t.byHash, t.byExpiry = btree.NewG(degree, hashLess), btree.NewG(degree, expiryLess)
	}
	if it.Value == nil {
		old, _ = t.byHash.Delete(it)
	} else {
		old, _ = t.byHash.ReplaceOrInsert(it)
		t.Bytes += it.Size()
	}
	if old != nil && old.ExpireAt != 0 {
		t.byExpiry.Delete(old)
		t.ExpiringBytes -= old.Size()
	}
	if it.Value != nil && it.ExpireAt != 0 {
		t.byExpiry.ReplaceOrInsert(it)
		t.ExpiringBytes += it.Size()
	}
	t.Len = t.byHash.Len()
	t.Expiring = t.byExpiry.Len()
	t.Bytes -= old.Size()
	return old
}

// AllFrom iterates in hash order over the items whose hash is not below start.
func (t *Table) AllFrom(start [32]byte) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		if t.Len > 0 {
			t.byHash.AscendGreaterOrEqual(&Item{Hash: start}, yield)
		}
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

// NextToExpire returns the item that expires next after a stored one, or first of all if after is nil; nil if none.
func (t *Table) NextToExpire(after *Item) (next *Item) {
	if t.Expiring == 0 {
		return nil
	}
	if after == nil {
		next, _ = t.byExpiry.Min()
		return next
	}
	t.byExpiry.AscendGreaterOrEqual(after, func(it *Item) bool {
		if it != after {
			next = it
		}
		return next == nil
	})
	return next
}

// Freeze returns All for the current content, in constant time. It must not run concurrently with Put; the result may.
func (t *Table) Freeze() iter.Seq[*Item] {
	frozen := Table{Len: t.Len}
	if t.Len > 0 {
		frozen.byHash = t.byHash.Clone()
	}
	return frozen.All()
}
