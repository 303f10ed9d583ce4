package fairqueue

import "time"

// Go's scheduler has no priorities, and lets a goroutine, or a chain of goroutines that wake each other, run for 10 ms.
// A check has several steps and a login has dozens, and each step would wait that long behind a busy caller. So a
// backlog and a long computation run in shorter time slices, with a Pause after each.

const (
	minTimeSlice = time.Millisecond
	// maxTimeSlice is the time after which Go preempts a goroutine anyway.
	maxTimeSlice = 10 * time.Millisecond
	// maxPauseRatio lengthens the slice after a long pause, so that the work keeps a fifth of the time on a busy node.
	maxPauseRatio = 4
)

// timeSlice is the use of a processor between two pauses. The zero value is a new slice of minTimeSlice.
type timeSlice struct{ used, lastPause time.Duration }

func (s *timeSlice) length() time.Duration {
	return min(max(s.lastPause/maxPauseRatio, minTimeSlice), maxTimeSlice)
}

func (s *timeSlice) isUsedUp() bool { return s.used >= s.length() }

// renew calls pause, and begins the next slice.
func (s *timeSlice) renew(pause func()) {
	began := time.Now()
	pause()
	*s = timeSlice{lastPause: time.Since(began)}
}

// NewCheckpoint divides a long computation into time slices. The computation calls checkpoint at least once a
// millisecond, from one goroutine and without holding a lock. pause is Pause, except in tests.
func NewCheckpoint(pause func()) (checkpoint func()) {
	var slice timeSlice
	began := time.Now()
	return func() {
		slice.used = time.Since(began)
		if slice.isUsedUp() {
			slice.renew(pause)
			began = time.Now()
		}
	}
}
