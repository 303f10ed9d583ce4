package fairqueue

// NewTimeSlicedSlot is NewTimeSlicedSemaphore with one slot, and with yield in place of runtime.Gosched.
func NewTimeSlicedSlot(yield func()) *Semaphore {
	s := NewSemaphore(1, "pipelines")
	s.yield = yield
	return s
}
