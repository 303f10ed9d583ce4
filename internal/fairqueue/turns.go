package fairqueue

import (
	"context"
	"runtime"
	"time"
)

const (
	// turnSlice is the use of a slot after which it passes through the run queue.
	turnSlice = time.Millisecond
	// congestedSlice is the longest slice without a rest. Hundreds of short requests fit into it.
	congestedSlice = 5 * time.Millisecond
	// maxRest limits a rest, because a slice is also long if the whole process was stopped.
	maxRest = 100 * time.Millisecond
	// restSlices is the length of the rest after a slice that took more than congestedSlice, in such slices. A flood
	// thus gets a third of the time while the processors are busy. Few slices of cheap requests are that long
	// (docs/adr/0191).
	restSlices = 2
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
//  3. After a millisecond of such waits, the slot passes through the run queue again. If they took much longer and
//     the flow has a backlog, the slot rests instead.
type Turns struct {
	slots  *Semaphore
	minUse time.Duration // of a turn
}

// NewTurns returns Turns whose slots each start at most perSlice computations between two passes through the run queue.
// That bounds those that first wait for something else, such as a lock. work is a plural noun for error messages.
func NewTurns(perSlice int, work string) *Turns {
	return &Turns{
		slots:  NewSemaphore(max(2, runtime.GOMAXPROCS(0)), work),
		minUse: turnSlice / time.Duration(perSlice),
	}
}

// Take waits for a turn of flow. yield is runtime.Gosched, except in tests. The errors are those of Semaphore.Acquire.
// Take can rest for 100 ms after the wait, whatever its context.
func (t *Turns) Take(ctx context.Context, flow string, yield func()) error {
	return t.TakeAsMember(ctx, flow, "", yield)
}

// TakeAsMember is Take for a flow whose members, such as subnets, take turns within its share.
func (t *Turns) TakeAsMember(ctx context.Context, flow, member string, yield func()) error {
	from, err := t.slots.acquire(ctx, flow, member)
	if err != nil {
		return err
	}
	var used time.Duration
	if from == nil {
		yield()
	} else {
		used = t.continueSlice(from, yield)
	}
	t.slots.release(flow, timeSlice{used: used})
	return nil
}

// continueSlice adds a turn to the slot's time slice and returns its use, or 0 if the slice has ended.
func (t *Turns) continueSlice(from *handover, yield func()) (used time.Duration) {
	used = from.slice.used + max(time.Since(from.at), t.minUse)
	switch {
	case used < turnSlice:
		return used
	case used > congestedSlice && from.hasBacklog:
		time.Sleep(min(restSlices*used, maxRest))
	default:
		yield()
	}
	return 0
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
