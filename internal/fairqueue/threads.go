package fairqueue

import (
	"context"
	"math/bits"
	"os"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// Time slices do not bound the work that floods cause outside their turns, such as accepting connections and assisting
// the garbage collector. Each step of a request waits behind that work in Go's run queue. The kernel, unlike Go,
// prefers a thread that has just woken up. So during floods, the process has more threads than processors, and the
// backlogs leave the spare ones to other work. docs/adr/0204 has the measurements.

const (
	// spareThreads is what GOMAXPROCS is raised by. With two, the others' median latency was twice as high.
	spareThreads = 6
	// spareThreadsTime counts from the last sign of a flood. The spare threads can hide one that continues.
	spareThreadsTime  = 10 * time.Second
	floodPollInterval = 100 * time.Millisecond

	// The run queue is congested if minSlowPolls of the last eight polls were slowPoll late. One application's backlog
	// makes about a quarter of them so late.
	slowPoll     = 10 * time.Millisecond
	minSlowPolls = 7

	// A pause polls for a free processor. It waits at most as long as it would in a run queue that stalls. With 10 ms,
	// floods got five times as many turns as without spare threads, and logins failed beside them.
	processorPollInterval = 300 * time.Microsecond
	maxProcessorWait      = stallDelay
)

// threadLimit owns GOMAXPROCS. Its methods are safe for concurrent use.
type threadLimit struct {
	mu sync.Mutex // held while GOMAXPROCS changes
	// processors is GOMAXPROCS without the spare threads, or 0 while there are none.
	processors atomic.Int64
	// polling is held by the one pause that polls for a free processor. Several would count each other as busy.
	polling sync.Mutex
}

// Processors returns how many goroutines can compute at once: GOMAXPROCS without the spare threads. Pools of slots are
// sized with it. It is safe for concurrent use.
func Processors() int {
	processContention.threads.mu.Lock()
	defer processContention.threads.mu.Unlock()
	if processors := processContention.threads.processors.Load(); processors > 0 {
		return int(processors)
	}
	return runtime.GOMAXPROCS(0)
}

// AddThreadsDuringFloods raises GOMAXPROCS while FloodReduction is above 0 or the run queue is congested, until ctx is
// done. That affects the whole process, so only an executable may call it, once. It returns at once outside Linux, and
// if GOMAXPROCS is set.
func AddThreadsDuringFloods(ctx context.Context) {
	if runtime.GOOS != "linux" || os.Getenv("GOMAXPROCS") != "" {
		return
	}
	floodMonitor{pause: Pause, reduction: FloodReduction, setSpare: processContention.threads.setSpare}.run(ctx)
}

// floodMonitor decides when the process has spare threads. Tests replace its functions.
type floodMonitor struct {
	pause     func()
	reduction func() float64
	setSpare  func(isWanted bool)
}

// run polls until ctx is done, and then removes the spare threads. A poll ends with a pause, so it is as late as a
// message from the network would be.
func (m floodMonitor) run(ctx context.Context) {
	defer m.setSpare(false)
	var slowPolls uint8 // a bit for each of the last eight polls
	var until time.Time
	for {
		due := time.Now().Add(floodPollInterval)
		select {
		case <-time.After(floodPollInterval):
		case <-ctx.Done():
			return
		}
		m.pause()
		slowPolls <<= 1
		if time.Since(due) >= slowPoll {
			slowPolls |= 1
		}
		if bits.OnesCount8(slowPolls) >= minSlowPolls || m.reduction() > 0 {
			until = time.Now().Add(spareThreadsTime)
		}
		m.setSpare(time.Now().Before(until))
	}
}

// setSpare adds or removes the spare threads, which briefly stops the world. It adds none if a container's CPU limit
// has lowered GOMAXPROCS: they would use up that limit sooner, and the kernel would then stop all threads.
func (l *threadLimit) setSpare(isWanted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasSpare := l.processors.Load() > 0
	switch cpus := runtime.NumCPU(); {
	case isWanted && !hasSpare && runtime.GOMAXPROCS(0) == cpus:
		l.processors.Store(int64(cpus))
		runtime.GOMAXPROCS(cpus + spareThreads)
	case !isWanted && hasSpare:
		runtime.SetDefaultGOMAXPROCS()
		l.processors.Store(0)
	}
}

// awaitFreeProcessor keeps a backlog off the spare threads. With them, the scheduler resumes a paused goroutine at
// once, although other goroutines have all processors. busy is busyGoroutines, except in tests.
func (l *threadLimit) awaitFreeProcessor(busy func() int64) {
	processors := l.processors.Load()
	if processors == 0 {
		return
	}
	end := time.Now().Add(maxProcessorWait)
	l.polling.Lock()
	defer l.polling.Unlock()
	for busy() > processors && time.Now().Before(end) {
		time.Sleep(processorPollInterval)
	}
}

// busyGoroutines returns the number of running and runnable goroutines, including the caller.
func busyGoroutines() int64 {
	samples := []metrics.Sample{
		{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"},
	}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}
