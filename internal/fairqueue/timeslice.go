package fairqueue

import "time"

// An application can keep the slots of several semaphores busy, and with them every processor. Each step of another
// request, and of apply, then waits tens of milliseconds in the run queue. So a slot that one flow uses without a break
// has a time slice, after which it rests if the run queue is slow.

const (
	// timeSlice is the use of a slot after which it passes through the run queue.
	timeSlice = 5 * time.Millisecond
	// maxUsePerHold limits what one request counts towards timeSlice. A longer hold has mostly waited, for the state's
	// lock or for a processor, which must not make a flow of cheap requests rest.
	maxUsePerHold = time.Millisecond
	// congestedPass is the longest pass through the run queue without a rest. Hundreds of short requests fit into it.
	congestedPass = 5 * time.Millisecond
	// restPasses is the length of a rest, in passes. Three let the others run several steps.
	restPasses = 3
	// maxRest limits a rest, because a pass is also slow if the whole process was paused.
	maxRest = 100 * time.Millisecond
)

// restIfCongested ends a time slice. yield is runtime.Gosched, except in tests.
func restIfCongested(yield func()) {
	began := time.Now()
	yield()
	if pass := time.Since(began); pass > congestedPass {
		time.Sleep(min(restPasses*pass, maxRest))
	}
}
