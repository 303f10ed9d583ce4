package mem

import (
	"slices"
	"sync"
)

// SnapshotTracker tracks the running snapshots of a state. They end on their own goroutines. The state reads
// ActiveGenerationRange once per entry, so a snapshot counts as running for a whole entry.
type SnapshotTracker struct {
	mu      sync.Mutex
	last    uint64
	running []uint64 // ascending
}

// Begin registers a new snapshot.
func (s *SnapshotTracker) Begin() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	s.running = append(s.running, s.last)
	return s.last
}

// End unregisters a snapshot. It is idempotent.
func (s *SnapshotTracker) End(generation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, found := slices.BinarySearch(s.running, generation); found {
		s.running = slices.Delete(s.running, i, i+1)
	}
}

// ActiveGenerationRange returns the oldest and the newest running snapshot, or 0 and 0 if there is none.
func (s *SnapshotTracker) ActiveGenerationRange() (oldest, newest uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.running) == 0 {
		return 0, 0
	}
	return s.running[0], s.running[len(s.running)-1]
}
