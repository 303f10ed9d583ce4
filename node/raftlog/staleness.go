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
func (t *stalenessTracker) recordLeaderCommitIndex(at time.Duration, commit uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.points); n > 0 && at <= t.points[n-1].at {
		return
	}
	if len(t.points) >= maxPoints {
		t.points = t.points[:maxPoints-1]
	}
	t.points = append(t.points, commitObservation{at, commit})
	t.pruneAppliedObservationsLocked()
}

// age returns the maximum staleness of this node's data, or false if there has been no confirmation since the
// start.
func (t *stalenessTracker) age() (time.Duration, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pruneAppliedObservationsLocked()
	if !t.valid {
		return 0, false
	}
	return max(0, t.clock.Monotonic()-t.points[0].at), true
}

func (t *stalenessTracker) pruneAppliedObservationsLocked() {
	applied := t.applied()
	for i := len(t.points) - 1; i >= 0; i-- {
		if t.points[i].commit <= applied {
			t.points, t.valid = append(t.points[:0], t.points[i:]...), true
			return
		}
	}
}
