package storage

import (
	"math"
	"time"
)

// Appends wait while bbolt deletes entries. It reads a page for each large one, and old entries may have left the page
// cache. So a step of 2,048 takes 4 ms at best, but about 0.1 s from a local SSD. The steps therefore follow the clock.
const (
	// minStepEntries is the most that the leader appends at once, so that compaction keeps ahead of the appends.
	minStepEntries = 64
	maxStepEntries = 2048
	// stepTime is how much longer than the fastest one a step should take. The fastest consists mostly of its syncs,
	// which smaller steps would only repeat more often.
	stepTime = 10 * time.Millisecond
)

// deletionSteps sizes the steps of one deletion from the head of the log. It is not safe for concurrent use.
type deletionSteps struct {
	entries uint64 // of the next step
	fastest time.Duration
}

func newDeletionSteps() *deletionSteps {
	return &deletionSteps{entries: minStepEntries, fastest: math.MaxInt64}
}

// observe sizes the next step by the duration of the previous one. The size at most doubles.
func (s *deletionSteps) observe(took time.Duration) {
	s.fastest = min(s.fastest, took)
	extra := max(took-s.fastest, stepTime/2)
	entries := s.entries * uint64(stepTime) / uint64(extra)
	s.entries = min(max(entries, minStepEntries), maxStepEntries)
}
