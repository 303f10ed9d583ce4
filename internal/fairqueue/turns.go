package fairqueue

import (
	"context"
	"runtime"
	"time"
)

// Turns paces short computations that thousands of goroutines may want to start at once. Its methods are safe for
// concurrent use.
//
// Go's scheduler has no priorities, so the goroutines of Raft and of all other clients would wait behind those. Turns
// therefore keeps them in a fair queue, and has one slot for each processor:
//
//  1. A goroutine that finds a free slot holds it while it passes through the run queue. On an idle node that takes no
//     time. On a busy one, further goroutines queue up meanwhile.
//  2. A goroutine hands its slot on before it computes, so a client that stalls cannot keep it. The successor needs a
//     processor to do the same, so its wait for one measures the computations before it.
//  3. After a time slice of such waits, the slot passes through the run queue again. If the flow has a backlog, the
//     slot also pauses.
type Turns struct {
	slots  *Semaphore
	minUse time.Duration // of a turn
	pause  func()        // Pause, except in tests
}

// NewTurns returns Turns whose slots each start at most perSlice computations between two passes through the run queue.
// That bounds those that first wait for something else, such as a lock. work is a plural noun for error messages.
func NewTurns(perSlice int, work string) *Turns {
	return &Turns{
		slots:  NewSemaphore(max(2, runtime.GOMAXPROCS(0)), work),
		minUse: minTimeSlice / time.Duration(perSlice),
		pause:  Pause,
	}
}

// Take waits for a turn of flow. yield is runtime.Gosched, except in tests. The errors are those of Semaphore.Acquire.
// Take can pause after the wait, whatever its context.
func (t *Turns) Take(ctx context.Context, flow string, yield func()) error {
	return t.TakeAsMember(ctx, flow, "", yield)
}

// TakeAsMember is Take for a flow whose members, such as subnets, take turns within its share.
func (t *Turns) TakeAsMember(ctx context.Context, flow, member string, yield func()) error {
	from, err := t.slots.acquire(ctx, flow, member)
	if err != nil {
		return err
	}
	var slice timeSlice
	if from == nil {
		yield()
	} else {
		slice = t.continueSlice(from, yield)
	}
	t.slots.release(flow, slice)
	return nil
}

// continueSlice adds a turn to the slot's time slice, and returns that slice or the next one. A slice does not grow
// after a long pause, because the computations of its turns have caused that.
func (t *Turns) continueSlice(from *handover, yield func()) timeSlice {
	slice := from.slice
	slice.used += max(time.Since(from.at), t.minUse)
	if !slice.isUsedUp() {
		return slice
	}
	yield()
	if from.hasBacklog {
		t.pause()
	}
	return timeSlice{}
}

const (
	// bytesPerTurn of JSON take up to 0.2 ms to parse and encode, about as long as a short request.
	bytesPerTurn = 2 << 10
	// maxTurns bounds the wait of a large request on a busy node.
	maxTurns = 16
)

// TakeTurnsFor calls takeTurn as often as must precede the processing of that many bytes, at least once. It returns the
// first error. A flow of large requests thus gets no more processor time than one of short requests.
func TakeTurnsFor(bytes int, takeTurn func() error) error {
	for range min(1+bytes/bytesPerTurn, maxTurns) {
		if err := takeTurn(); err != nil {
			return err
		}
	}
	return nil
}
