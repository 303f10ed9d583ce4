package fairqueue

import "time"

// NewTimeSlicedSlot returns a Semaphore with one slot and time slices, and with pause in place of Pause.
func NewTimeSlicedSlot(pause func()) *Semaphore {
	s := NewSemaphore(1, "pipelines")
	s.pause = pause
	return s
}

// NewTurnsWithOneSlot is NewTurns for any number of processors.
func NewTurnsWithOneSlot(c TurnsConfig) *Turns {
	t := NewTurns(c)
	t.slots.free = 1
	return t
}

// ContinueSlice plays a goroutine that has waited for a processor since it got its slot.
func (t *Turns) ContinueSlice(waited time.Duration, hasBacklog bool, yield func()) {
	t.continueSlice(&handover{at: time.Now().Add(-waited), hasBacklog: hasBacklog}, yield)
}

// ContinueUsedSlice is like Turns.ContinueSlice, for a slot whose backlog has used up its time slice.
func (s *Semaphore) ContinueUsedSlice(waited time.Duration) {
	granted := slot{semaphore: s}
	granted.continueTimeSlice(&handover{at: time.Now().Add(-waited), slice: timeSlice{minTimeSlice}, hasBacklog: true})
}
