package raftlog

import "time"

// Clock is a node's local time source, which tests replace. The state machine never reads it; it only feeds the time
// that a leader writes to the log (see leaderTimeClock).
type Clock interface {
	// Wall returns the time of day; it may be wrong and may jump.
	Wall() time.Time
	// Monotonic returns the time since an arbitrary fixed point. It never decreases.
	Monotonic() time.Duration
}

// systemClock is the machine's clock.
type systemClock struct{ start time.Time }

// SystemClock returns the machine's clock.
func SystemClock() Clock { return systemClock{start: time.Now()} }

func (c systemClock) Wall() time.Time          { return time.Now() }
func (c systemClock) Monotonic() time.Duration { return time.Since(c.start) }
