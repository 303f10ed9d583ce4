package mem

import (
	"hash/maphash"
	"maps"
)

// minShrunkEntries is what the smallest of Go's maps holds.
const minShrunkEntries = 8

// Map is a map that releases the memory of deleted entries, which Go's does not. It copies a shard that has lost half
// of its entries, so no pause is long. It cannot be frozen or iterated over, so its random seed has no visible effect.
type Map[K comparable, V any] struct {
	shards []mapShard[K, V] // nil before the first Put
	seed   maphash.Seed
	n      int
}

type mapShard[K comparable, V any] struct {
	entries map[K]V
	peak    int // the greatest length of entries
}

func (m *Map[K, V]) shard(key K) *mapShard[K, V] {
	return &m.shards[maphash.Comparable(m.seed, key)%tableShards]
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return m.n }

// Get returns the value of a key, or the zero value.
func (m *Map[K, V]) Get(key K) (value V) {
	if m.n == 0 {
		return value
	}
	return m.shard(key).entries[key]
}

// Put inserts or replaces an entry.
func (m *Map[K, V]) Put(key K, value V) {
	if m.shards == nil {
		m.shards = make([]mapShard[K, V], tableShards)
		m.seed = maphash.MakeSeed()
	}
	s := m.shard(key)
	if s.entries == nil {
		s.entries = map[K]V{}
	}
	before := len(s.entries)
	s.entries[key] = value
	m.n += len(s.entries) - before
	s.peak = max(s.peak, len(s.entries))
}

// Delete removes a key's entry, if it has one.
func (m *Map[K, V]) Delete(key K) {
	if m.n == 0 {
		return
	}
	s := m.shard(key)
	before := len(s.entries)
	delete(s.entries, key)
	m.n -= before - len(s.entries)
	if s.peak > minShrunkEntries && len(s.entries) < s.peak/2 {
		s.entries = maps.Collect(maps.All(s.entries)) // maps.Clone would keep the capacity
		s.peak = len(s.entries)
	}
}
