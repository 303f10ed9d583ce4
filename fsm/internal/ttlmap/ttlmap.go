// Package ttlmap is a bounded map whose entries expire. Its behaviour depends only on the sequence of calls, so all
// replicas expire and evict alike. Concurrency is as in package mem.
package ttlmap

import (
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
)

// Key identifies an entry. Shorter keys are padded with zeros.
type Key = [32]byte

// Entry is a key with its value. V should hold no pointers.
type Entry[V any] struct {
	Value    V
	Key      Key
	ExpiryMS int64  // exclusive
	serial   uint64 // the order of the Put calls; 0 = a free slot
}

// EvictionOrder is the order in which a Map removes entries.
type EvictionOrder uint8

const (
	// ByInsertion removes the entry that was put first. An expired entry waits for those before it.
	ByInsertion EvictionOrder = iota
	// ByExpiry removes the entry that expires first, and breaks ties by insertion.
	ByExpiry
)

// maxExpiries bounds the work of one Expire. It exceeds what a usual log entry adds.
const maxExpiries = 4096

const (
	// maxPacks bounds the chunks that one Expire packs.
	maxPacks = 32
	// The heap shrinks when it uses less than heapSparsePart of a capacity above minHeapCapacity.
	heapSparsePart  = 4
	minHeapCapacity = 1024
)

// Map holds entries until Expire or an eviction removes them. Pointers to entries are valid until the next write.
type Map[V any] struct {
	order       EvictionOrder
	hasher      mem.Hasher
	snapshotGen *uint64
	entries     mem.Pool[uint32, Entry[V]]
	byKey       mem.Table[uint32]
	heap        []uint32                  // of slots; binary, in the order of removal
	positions   mem.Array[uint32, uint32] // of each slot in heap
	serial      uint64
}

// New returns an empty map. Each write reads the generation of the newest running snapshot from *snapshotGen.
func New[V any](order EvictionOrder, hasher mem.Hasher, snapshotGen *uint64) *Map[V] {
	m := &Map[V]{order: order, hasher: hasher, snapshotGen: snapshotGen}
	m.entries.Attach(&m.positions)
	return m
}

// Len returns the number of entries, including expired ones.
func (m *Map[V]) Len() int { return len(m.heap) }

// Relocation moves the entries. It counts as a write.
func (m *Map[V]) Relocation() mem.Relocation { return m.entries.Relocation() }

func (m *Map[V]) find(key Key) (slot uint32) {
	if len(m.heap) == 0 {
		return 0
	}
	return m.byKey.Find(m.hasher.HashUntrusted(key[:]), func(slot uint32) bool { return m.entries.At(slot).Key == key })
}

// Has reports whether a key has an entry, even an expired one.
func (m *Map[V]) Has(key Key) bool { return m.find(key) != 0 }

// Get returns an entry for reading, or nil if it is missing or has expired.
func (m *Map[V]) Get(key Key, nowMS int64) *Entry[V] {
	if slot := m.find(key); slot != 0 && m.entries.At(slot).ExpiryMS > nowMS {
		return m.entries.At(slot)
	}
	return nil
}

// GetForUpdate returns an entry for writing, even an expired one, or nil. The entry keeps its position. The caller must
// not change Key, nor ExpiryMS in a map that is ordered ByExpiry.
func (m *Map[V]) GetForUpdate(key Key) *Entry[V] {
	if slot := m.find(key); slot != 0 {
		return m.entries.Mutable(slot, *m.snapshotGen)
	}
	return nil
}

// Put inserts or replaces an entry. If the key is new and there are maxLen entries or more, it evicts the first one.
func (m *Map[V]) Put(e Entry[V], maxLen int) {
	if slot := m.find(e.Key); slot != 0 {
		m.remove(slot)
	} else if len(m.heap) >= max(maxLen, 1) {
		m.remove(m.heap[0])
	}
	slot := m.entries.Alloc(*m.snapshotGen)
	m.serial++
	e.serial = m.serial
	*m.entries.Mutable(slot, *m.snapshotGen) = e
	m.byKey.Insert(m.hasher.HashUntrusted(e.Key[:]), slot)
	m.heap = append(m.heap, 0)
	m.siftHeapEntry(len(m.heap)-1, slot)
}

// Delete removes a key's entry, if it has one.
func (m *Map[V]) Delete(key Key) {
	if slot := m.find(key); slot != 0 {
		m.remove(slot)
	}
}

// DeleteFunc removes the entries that match. It visits all entries, in an order that differs between replicas.
func (m *Map[V]) DeleteFunc(match func(*Entry[V]) bool) {
	for slot := uint32(1); slot < m.entries.Len; slot++ {
		if e := m.entries.At(slot); e.serial != 0 && match(e) {
			m.remove(slot)
		}
	}
}

// Expire removes a bounded number of expired entries from the front.
func (m *Map[V]) Expire(nowMS int64) {
	for n := 0; n < maxExpiries && len(m.heap) > 0 && m.entries.At(m.heap[0]).ExpiryMS <= nowMS; n++ {
		m.remove(m.heap[0])
	}
	m.shrink()
}

// shrink releases some memory of removed entries, unless a snapshot would retain it.
func (m *Map[V]) shrink() {
	if *m.snapshotGen != 0 {
		return
	}
	for n := 0; n < maxPacks && m.entries.IsSparse(); n++ {
		m.entries.PackNext()
	}
	if cap(m.heap) > max(minHeapCapacity, heapSparsePart*len(m.heap)) {
		m.heap = slices.Clone(m.heap)
	}
}

// Freeze returns the current entries in insertion order. Putting them into an empty map restores this one. The caller
// must advance the snapshot generation before the next write.
func (m *Map[V]) Freeze() iter.Seq[*Entry[V]] {
	return m.entries.Freeze().Sorted(func(e *Entry[V]) uint64 { return e.serial })
}

// first returns the entry that is removed next. The map must not be empty.
func (m *Map[V]) first() *Entry[V] { return m.entries.At(m.heap[0]) }

func (m *Map[V]) remove(slot uint32) {
	position, last := int(*m.positions.At(slot)), m.heap[len(m.heap)-1]
	m.heap = m.heap[:len(m.heap)-1]
	if last != slot {
		m.siftHeapEntry(position, last)
	}
	e := m.entries.Mutable(slot, *m.snapshotGen)
	m.byKey.Remove(m.hasher.HashUntrusted(e.Key[:]), slot)
	*e = Entry[V]{}
	m.entries.Release(slot)
}

func (m *Map[V]) evictsBefore(a, b uint32) bool {
	x, y := m.entries.At(a), m.entries.At(b)
	if m.order == ByExpiry && x.ExpiryMS != y.ExpiryMS {
		return x.ExpiryMS < y.ExpiryMS
	}
	return x.serial < y.serial
}

// siftHeapEntry moves a hole in the heap up or down to where slot belongs, and stores slot there.
func (m *Map[V]) siftHeapEntry(hole int, slot uint32) {
	index := func(slot uint32) { m.heap[hole], *m.positions.At(slot) = slot, uint32(hole) }
	for ; hole > 0 && m.evictsBefore(slot, m.heap[(hole-1)/2]); hole = (hole - 1) / 2 {
		index(m.heap[(hole-1)/2])
	}
	for child := 2*hole + 1; child < len(m.heap); hole, child = child, 2*child+1 {
		if child+1 < len(m.heap) && m.evictsBefore(m.heap[child+1], m.heap[child]) {
			child++
		}
		if !m.evictsBefore(m.heap[child], slot) {
			break
		}
		index(m.heap[child])
	}
	index(slot)
}
