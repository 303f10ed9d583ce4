package fairqueue

import "time"

// Go's scheduler has no priorities, and lets a goroutine, or a chain of goroutines that wake each other, run for 10 ms.
// A check has several steps and a login has dozens, and each step would wait that long behind a busy caller. So a
// backlog and a long computation run in shorter time slices, with a Rest after each. docs/adr/0192 has the trade-offs.

const (
	minTimeSlice = time.Millisecond
	// maxTimeSlice is the time after which Go preempts a goroutine anyway.
	maxTimeSlice = 10 * time.Millisecond
	// maxRest limits every rest, because a slice is also long if the whole process was stopped.
	maxRest = 200 * time.Millisecond
	// idlePause is the longest pause in which no other work of note has run: about two short requests.
	idlePause = 200 * time.Microsecond
	// minSleep is the resolution of Go's timers on an idle processor.
	minSleep = time.Millisecond
	// extensionDivisor leaves a backlog a fifth of the time, while pauses take less than 40 ms.
	extensionDivisor = 4
)

// Rest follows work that has taken used. It lets other work go first, until a pause finds none or as much time has
// passed again, at most 200 ms. It returns the time by which its last pause or sleep has exceeded that limit. pause is
// Pause, except in tests.
//
// Rest sleeps between its pauses, or resting goroutines and processes would take each other for such work.
func Rest(used time.Duration, pause func()) (excess time.Duration) {
	end := time.Now().Add(min(used, maxRest))
	for time.Now().Before(end) {
		began := time.Now()
		pause()
		paused, left := time.Since(began), time.Until(end)
		if paused <= idlePause || left < minSleep {
			break
		}
		time.Sleep(min(2*paused, left))
	}
	return max(0, time.Since(end))
}

// timeSlice is the use of a processor between two rests. The zero value is a new slice of minTimeSlice.
type timeSlice struct {
	used time.Duration // below zero if the slice is extended
}

// use counts at most the rest of the slice, because a long duration is often a wait for a lock or the collector.
func (s *timeSlice) use(d time.Duration) { s.used = min(s.used+d, minTimeSlice) }

func (s *timeSlice) isUsedUp(r reduction) bool { return s.used >= r.apply(minTimeSlice) }

// renew rests, and begins the next slice. lostTime converts the excess of the rest to the time that is made up for.
func (s *timeSlice) renew(pause func(), lostTime func(time.Duration) time.Duration) {
	excess := Rest(s.used, pause)
	s.used = 0
	s.extend(lostTime(excess))
}

// extend makes up for a time in which other work has had the processors.
func (s *timeSlice) extend(lost time.Duration) {
	s.used = max(s.used-lost/extensionDivisor, minTimeSlice-maxTimeSlice)
}

// NewCheckpoint divides a long computation into time slices. The computation calls checkpoint at least once a
// millisecond, from one goroutine and without holding a lock. pause is Pause, except in tests.
func NewCheckpoint(pause func()) (checkpoint func()) {
	var slice timeSlice
	began := time.Now()
	return func() {
		slice.use(time.Since(began))
		if slice.isUsedUp(0) {
			slice.renew(pause, processContention.reduction().apply)
		}
		began = time.Now()
	}
}

// NewCostCheckpoint is NewCheckpoint for a goroutine that starts work in other goroutines, and knows its cost.
// yield is as for Turns.Take.
func NewCostCheckpoint(yield func()) (checkpoint func(cost time.Duration)) {
	if yield != nil {
		return newCostCheckpoint(simulatedScheduler(yield))
	}
	return newCostCheckpoint(newScheduler())
}

func newCostCheckpoint(s scheduler) (checkpoint func(cost time.Duration)) {
	var slice timeSlice
	return func(cost time.Duration) {
		slice.use(cost)
		if slice.isUsedUp(0) {
			slice.renew(s.pause, s.reducedBy(s.contention.reduction()))
		}
	}
}
