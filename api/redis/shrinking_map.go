package redis

import (
	"iter"
	"maps"
)

// A Go map or slice keeps the memory of its largest size, but the budget charges only its elements. That matters where
// clients choose both the number of such collections and their sizes.

// isSparse reports whether a collection with room for capacity elements should be rebuilt. The smallest Go map has room
// for eight. Rebuilding at a quarter costs constant time for each removal.
func isSparse(length, capacity int) bool { return capacity > 8 && length < capacity/4 }

// shrinkingMap is a map whose memory follows its size. The zero value is empty.
type shrinkingMap[K comparable, V any] struct {
	entries map[K]V
	peak    int // of len(entries), since the map was made
}

// get returns the value of a key, or the zero value.
func (m *shrinkingMap[K, V]) get(key K) V { return m.entries[key] }

func (m *shrinkingMap[K, V]) put(key K, value V) {
	if m.entries == nil {
		m.entries = map[K]V{}
	}
	m.entries[key] = value
	m.peak = max(m.peak, len(m.entries))
}

func (m *shrinkingMap[K, V]) remove(key K) {
	delete(m.entries, key)
	if isSparse(len(m.entries), m.peak) {
		m.entries = maps.Collect(maps.All(m.entries)) // maps.Clone would keep the capacity
		m.peak = len(m.entries)
	}
}

func (m *shrinkingMap[K, V]) contains(key K) bool {
	_, found := m.entries[key]
	return found
}

func (m *shrinkingMap[K, V]) len() int { return len(m.entries) }

// all iterates over the entries. The caller may remove the current one.
func (m *shrinkingMap[K, V]) all() iter.Seq2[K, V] { return maps.All(m.entries) }

// shrinkingSet is a shrinkingMap without values.
type shrinkingSet[T comparable] struct{ shrinkingMap[T, struct{}] }

func (s *shrinkingSet[T]) add(member T) { s.put(member, struct{}{}) }

func (s *shrinkingSet[T]) all() iter.Seq[T] { return maps.Keys(s.entries) }
