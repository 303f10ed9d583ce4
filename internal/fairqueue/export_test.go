package fairqueue

// NewSlicedSemaphore is NewProcessorSemaphore with one slot, and with yield in place of runtime.Gosched.
func NewSlicedSemaphore(yield func()) *Semaphore {
	s := NewSemaphore(1, "commands")
	s.yield = yield
	return s
}
