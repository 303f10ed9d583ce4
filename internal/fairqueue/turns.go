package fairqueue

import (
	"cmp"
	"context"
	"math"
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
//     slot rests instead.
//  4. If all that took long, the slot starts several waiting computations at once. Other work could otherwise limit it
//     to one for each pass through the run queue, a few dozen a second.
type Turns struct {
	slots     *Semaphore
	config    TurnsConfig
	scheduler scheduler

	isUnauthenticated bool // see TurnPools
}

// TurnsConfig configures Turns. Only Work and PerSlice are required.
type TurnsConfig struct {
	Work string // a plural noun for error messages
	// PerSlice is how many computations a slot starts at most in a millisecond of its time slice. It bounds those that
	// first wait for something else, such as a lock.
	PerSlice int
	// MaxCost limits what one turn counts, if no computation takes longer. On a busy node, the wait for a processor also
	// measures the work of other flows. 0 means no limit.
	MaxCost time.Duration
	// AdmitsAll makes Take wait until its context is done, instead of rejecting early. It suits computations that cost
	// little more than their rejection: a flood that waits uses no processor, and one that is rejected returns at once.
	AdmitsAll bool
}

// NewTurns returns Turns without waiting goroutines.
func NewTurns(c TurnsConfig) *Turns {
	c.MaxCost = cmp.Or(c.MaxCost, math.MaxInt64)
	slots := NewSemaphore(max(2, runtime.GOMAXPROCS(0)), c.Work)
	slots.admitsAll = c.AdmitsAll
	slots.contender.contention = &processContention
	return &Turns{slots: slots, config: c, scheduler: newScheduler()}
}

// Take waits for a turn of flow. yield is nil, except in tests, where it replaces both runtime.Gosched and Pause. The
// errors are those of Semaphore.Acquire. Take can rest for 200 ms after the wait, whatever its context.
func (t *Turns) Take(ctx context.Context, flow string, yield func()) error {
	return t.TakeAt(ctx, []string{flow}, yield)
}

// TakeAt is Take for a path of a Queue, whose first element is the flow. All paths of one Turns must have the same
// length; those of Take have one element.
func (t *Turns) TakeAt(ctx context.Context, path []string, yield func()) error {
	from, err := t.slots.acquire(ctx, path)
	if err != nil {
		return err
	}
	if from != nil && from.withoutSlot {
		return nil
	}
	heldSince, backlog := time.Now(), 0
	if from != nil {
		heldSince, backlog = from.at, from.backlog
	}
	s := t.scheduler
	if yield != nil {
		s = simulatedScheduler(yield)
	}
	slice := t.continueSlice(path[0], from, s)
	delay := time.Since(heldSince)
	s.contention.observeDelay(delay, backlog)
	if overdue := t.turnsDueIn(delay); overdue > 0 {
		r := t.reductionFor(path[0], t.slots.waitingCount(), s.contention)
		t.slots.startWithoutSlot(int(float64(overdue) * float64(1-r)))
	}
	t.slots.release(path[0], slice)
	return nil
}

// reductionFor returns the reduction of a slot that flow holds, with that many requests waiting.
func (t *Turns) reductionFor(flow string, waiting int, c *contention) reduction {
	if t.isUnauthenticated {
		return c.reductionOf(waiting)
	}
	return c.reductionOfFlow(flow, waiting)
}

// minRatePeriod is the delay of a slot that PerSlice further computations make up for. These take about a quarter of
// it. A longer delay starts no more.
const minRatePeriod = 64 * time.Millisecond

func (t *Turns) turnsDueIn(d time.Duration) int {
	return int(min(d, minRatePeriod) * time.Duration(t.config.PerSlice) / minRatePeriod)
}

// continueSlice adds a turn to the slot's time slice, and returns the slice for the slot's next holder. from is nil if
// the slot was free.
func (t *Turns) continueSlice(flow string, from *handover, s scheduler) timeSlice {
	if from == nil {
		s.yield()
		return timeSlice{}
	}
	slice, minCost := from.slice, minTimeSlice/time.Duration(t.config.PerSlice)
	slice.used += min(max(time.Since(from.at), minCost), t.config.MaxCost)
	s.contention.floods.observe(flow, from.backlog)
	r := t.reductionFor(flow, from.backlog, s.contention)
	switch {
	case !slice.isUsedUp(r):
	case from.backlog > 0:
		slice.renew(s.pause, s.reducedBy(r))
	default:
		s.yield()
		slice = timeSlice{}
	}
	return slice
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
