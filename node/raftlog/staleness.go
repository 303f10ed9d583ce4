package raftlog

import (
	"sync"
	"time"
)

// maxPoints limits the confirmations that wait for their index to be applied. Beyond it, a new one replaces the last.
const maxPoints = 64

// stalenessTracker tracks the maximum staleness of this node's data: the time since the last leadership confirmation
// whose commit index is applied locally.
type stalenessTracker struct {
	clock   Clock
	applied func() uint64

	mu     sync.Mutex
	points []commitObservation // ascending in time and index; at most the first one is already applied
	valid  bool                // points[0] is applied
}

// commitObservation records that commit was the highest committed index at time at.
type commitObservation struct {
	at     time.Duration
	commit uint64
}

func newStalenessTracker(c Clock, applied func() uint64) *stalenessTracker {
	return &stalenessTracker{clock: c, applied: applied}
}

// recordLeaderCommitIndex records that a confirmed leader had commit index commit at the given local monotonic time.
func (f *stalenessTracker) recordLeaderCommitIndex(at time.Duration, commit uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.points); n > 0 && at <= f.points[n-1].at {
		return
	}
	if len(f.points) >= maxPoints {
		f.points = f.points[:maxPoints-1]
	}
	f.points = append(f.points, commitObservation{at, commit})
	f.pruneAppliedObservationsLocked()
}

// staleness returns the maximum staleness of this node's data, or false if there has been no confirmation since the
// start.
func (f *stalenessTracker) staleness() (time.Duration, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pruneAppliedObservationsLocked()
	if !f.valid {
		return 0, false
	}
	return max(0, f.clock.Monotonic()-f.points[0].at), true
}

func (f *stalenessTracker) pruneAppliedObservationsLocked() {
	applied := f.applied()
	for i := len(f.points) - 1; i >= 0; i-- {
		if f.points[i].commit <= applied {
			f.points, f.valid = append(f.points[:0], f.points[i:]...), true
			return
		}
	}
}
