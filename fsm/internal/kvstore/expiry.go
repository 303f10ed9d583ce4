package kvstore

import (
	"encoding/binary"
	"iter"
)

// expiry is an entry of the index by expiry. It stands for all items with that time and that prefix of their hash,
// nearly always one. The whole hash would take more memory than many a key's name and value.
type expiry struct {
	at     int64
	prefix uint64
}

// expiryDegree makes the capacity of a node, which doubles from half of it, just suffice for a full one.
const expiryDegree = 32

func expiryOf(it *Item) expiry { return expiry{it.ExpireAt, prefixOf(it.Hash)} }

func (e expiry) less(other expiry) bool {
	return e.at < other.at || (e.at == other.at && e.prefix < other.prefix)
}

// isVolatile reports whether it is a key with an expiry. It may be nil, or have no value.
func (it *Item) isVolatile() bool { return it != nil && it.Value != nil && it.ExpireAt != 0 }

// reindex follows the replacement of old, which may be nil, in the buckets.
func (t *Table) reindex(old, it *Item) {
	if old.isVolatile() {
		t.Expiring--
		t.ExpiringBytes -= old.Size()
		if !t.hasItemsOf(expiryOf(old)) {
			t.expiries.Delete(expiryOf(old))
		}
	}
	if it.isVolatile() {
		t.Expiring++
		t.ExpiringBytes += it.Size()
		t.expiries.ReplaceOrInsert(expiryOf(it))
	}
}

// itemsOf iterates in hash order over the items that e stands for.
func (t *Table) itemsOf(e expiry) iter.Seq[*Item] {
	var start [32]byte
	binary.BigEndian.PutUint64(start[:], e.prefix)
	return func(yield func(*Item) bool) {
		for it := range t.AllFrom(start) {
			if prefixOf(it.Hash) != e.prefix || (it.ExpireAt == e.at && !yield(it)) {
				return
			}
		}
	}
}

func (t *Table) hasItemsOf(e expiry) bool {
	for range t.itemsOf(e) {
		return true
	}
	return false
}

// EarliestExpiry returns the ExpireAt of NextToExpire(nil), or false if no item has an expiry.
func (t *Table) EarliestExpiry() (int64, bool) {
	if t.Expiring == 0 {
		return 0, false
	}
	e, _ := t.expiries.Min()
	return e.at, true
}

// NextToExpire returns the item that expires next after a stored one, or first of all if after is nil; nil if none.
// Items with the same expiry are in hash order.
func (t *Table) NextToExpire(after *Item) (next *Item) {
	if t.Expiring == 0 {
		return nil
	}
	from, _ := t.expiries.Min()
	if after != nil {
		from = expiryOf(after)
	}
	t.expiries.AscendGreaterOrEqual(from, func(e expiry) bool {
		for it := range t.itemsOf(e) {
			if after == nil || e != from || compareHashes(it.Hash, after.Hash) > 0 {
				next = it
				return false
			}
		}
		return true
	})
	return next
}
