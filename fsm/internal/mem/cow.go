package mem

import (
	"slices"
	"sync"
)

// Snapshots knows which snapshots of a state are running. Snapshots end on their own goroutines; the state asks once per
// entry, so that a snapshot counts as running for the whole of an entry.
type Snapshots struct {
	mu      sync.Mutex
	last    uint64
	running []uint64 // ascending
}

// Begin registers a new snapshot.
func (s *Snapshots) Begin() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	s.running = append(s.running, s.last)
	return s.last
}

// End forgets a snapshot; a second time it does nothing.
func (s *Snapshots) End(generation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, found := slices.BinarySearch(s.running, generation); found {
		s.running = slices.Delete(s.running, i, i+1)
	}
}

// Bounds returns the oldest and the newest running snapshot, 0 and 0 when there is none.
func (s *Snapshots) Bounds() (oldest, newest uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.running) == 0 {
		return 0, 0
	}
	return s.running[0], s.running[len(s.running)-1]
}
