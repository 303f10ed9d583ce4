package ttlmap

import (
	"iter"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
)

// Shared holds one Map for each owner, under a common limit. An owner may use all the room that the others leave. At
// the limit, the owner with the most entries loses one, so no owner displaces the entries of one that has fewer.
type Shared[V any] struct {
	newMap func() *Map[V]
	shares []share[V] // sorted by owner; none is empty
	len    int
}

type share[V any] struct {
	owner   string
	entries *Map[V]
}

// NewShared returns an empty Shared that calls newMap for each owner.
func NewShared[V any](newMap func() *Map[V]) *Shared[V] { return &Shared[V]{newMap: newMap} }

// Len returns the number of entries of all owners, including expired ones.
func (s *Shared[V]) Len() int { return s.len }

func (s *Shared[V]) search(owner string) (index int, found bool) {
	return slices.BinarySearchFunc(s.shares, owner, func(h share[V], owner string) int {
		return strings.Compare(h.owner, owner)
	})
}

// Has is Map.Has for an owner.
func (s *Shared[V]) Has(owner string, key Key) bool {
	i, found := s.search(owner)
	return found && s.shares[i].entries.Has(key)
}

// Get is Map.Get for an owner.
func (s *Shared[V]) Get(owner string, key Key, nowMS int64) *Entry[V] {
	if i, found := s.search(owner); found {
		return s.shares[i].entries.Get(key, nowMS)
	}
	return nil
}

// GetForUpdate is Map.GetForUpdate for an owner.
func (s *Shared[V]) GetForUpdate(owner string, key Key) *Entry[V] {
	if i, found := s.search(owner); found {
		return s.shares[i].entries.GetForUpdate(key)
	}
	return nil
}

// Put inserts or replaces an entry. If the key is new and there are maxLen entries or more, it evicts the first entry
// of the owner that has the most.
func (s *Shared[V]) Put(owner string, e Entry[V], maxLen int) {
	if !s.Has(owner, e.Key) {
		if s.len >= max(maxLen, 1) {
			s.evict(owner)
		}
		s.len++
	}
	i, found := s.search(owner)
	if !found {
		s.shares = slices.Insert(s.shares, i, share[V]{owner, s.newMap()})
	}
	s.shares[i].entries.Put(e, s.len)
}

// evict makes room for an entry of owner, which loses a tie.
func (s *Shared[V]) evict(owner string) {
	largest := s.shares[0]
	for _, h := range s.shares {
		excess := h.entries.Len() - largest.entries.Len()
		if excess > 0 || (excess == 0 && h.owner == owner) {
			largest = h
		}
	}
	s.Delete(largest.owner, largest.entries.first().Key)
}

// Delete removes an owner's entry for a key, if it has one.
func (s *Shared[V]) Delete(owner string, key Key) {
	if !s.Has(owner, key) {
		return
	}
	i, _ := s.search(owner)
	s.shares[i].entries.Delete(key)
	s.len--
	if s.shares[i].entries.Len() == 0 {
		s.shares = slices.Delete(s.shares, i, i+1)
	}
}

// Expire removes a bounded number of expired entries.
func (s *Shared[V]) Expire(nowMS int64) {
	before := s.len
	for _, h := range s.shares {
		s.len -= h.entries.Len()
		h.entries.Expire(nowMS)
		s.len += h.entries.Len()
		if before-s.len >= maxExpiries {
			break
		}
	}
	if s.len < before {
		s.shares = slices.DeleteFunc(s.shares, func(h share[V]) bool { return h.entries.Len() == 0 })
	}
}

// Relocations returns Map.Relocation of each owner.
func (s *Shared[V]) Relocations() (all []mem.Relocation) {
	for _, h := range s.shares {
		all = append(all, h.entries.Relocation())
	}
	return all
}

// OwnedEntry is an entry of a Shared.
type OwnedEntry[V any] struct {
	Owner string
	*Entry[V]
}

// Freeze is Map.Freeze for all owners, in the order of their names.
func (s *Shared[V]) Freeze() iter.Seq[OwnedEntry[V]] {
	var owners []string
	var frozen []iter.Seq[*Entry[V]]
	for _, h := range s.shares {
		owners = append(owners, h.owner)
		frozen = append(frozen, h.entries.Freeze())
	}
	return func(yield func(OwnedEntry[V]) bool) {
		for i, entries := range frozen {
			for e := range entries {
				if !yield(OwnedEntry[V]{owners[i], e}) {
					return
				}
			}
		}
	}
}
