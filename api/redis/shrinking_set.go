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

// shrinkingSet is a set whose memory follows its size. The zero value is empty.
type shrinkingSet[T comparable] struct {
	members map[T]struct{}
	peak    int // of len(members), since the map was made
}

func (s *shrinkingSet[T]) add(member T) {
	if s.members == nil {
		s.members = map[T]struct{}{}
	}
	s.members[member] = struct{}{}
	s.peak = max(s.peak, len(s.members))
}

func (s *shrinkingSet[T]) remove(member T) {
	delete(s.members, member)
	if isSparse(len(s.members), s.peak) {
		s.members = maps.Collect(maps.All(s.members)) // maps.Clone would keep the capacity
		s.peak = len(s.members)
	}
}

func (s *shrinkingSet[T]) contains(member T) bool {
	_, found := s.members[member]
	return found
}

func (s *shrinkingSet[T]) len() int { return len(s.members) }

func (s *shrinkingSet[T]) all() iter.Seq[T] { return maps.Keys(s.members) }
