package fairqueue

import "time"

// idlePass is the longest pass through the run queue in which no request has run.
const idlePass = 50 * time.Microsecond

// YieldWhileBusy lets other goroutines run until none is runnable, or until limit has passed. yield is runtime.Gosched,
// except in tests.
//
// Go's scheduler gives every goroutine up to 10 ms at a time, so one that always computes leaves little to requests
// that wait several times. Called between computations with their duration, YieldWhileBusy gives those requests half of
// the processor, and leaves none of it idle.
func YieldWhileBusy(limit time.Duration, yield func()) {
	for end := time.Now().Add(limit); time.Now().Before(end); {
		began := time.Now()
		yield()
		if time.Since(began) <= idlePass {
			return
		}
	}
}
