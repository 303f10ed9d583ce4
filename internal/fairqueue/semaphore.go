package fairqueue

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// slotCost is the cost of every request for a slot. It is large enough for serviceRate to halve it without rounding.
const slotCost = time.Millisecond

const (
	// slowTurn is the longest pass through the run queue that leaves Raft time for the few passes of a heartbeat.
	slowTurn = 50 * time.Millisecond
	// minTurnsPart of the slots is never withheld, because other work can make the turns slow.
	minTurnsPart = 8
)

// Semaphore limits concurrent work, and shares its slots between flows. Its methods are safe for concurrent use.
type Semaphore struct {
	work        string
	perFlow     int
	maxWithheld int
	yield       func() // at the end of a time slice; nil = no time slices

	mu       sync.Mutex
	free     int
	withheld int            // slots that are neither free nor held; see TakeTurn
	held     map[string]int // by flow
	waiting  Queue[string, slotRequest]
}

// slotRequest is a caller that waits for a slot.
type slotRequest struct {
	flow    string
	granted chan struct{} // closed when the caller has a slot
	used    time.Duration // of the slot's time slice; set before granted is closed
}

// NewSemaphore returns a Semaphore with the given number of slots, at least 1. One flow gets at most half of them,
// rounded up. work is a plural noun for error messages, such as "scripts".
func NewSemaphore(slots int, work string) *Semaphore {
	slots = max(1, slots)
	return &Semaphore{
		work: work, perFlow: math.MaxInt, maxWithheld: max(0, slots-max(2, slots/minTurnsPart)),
		free: slots, held: map[string]int{},
	}
}

// NewProcessorSemaphore returns a Semaphore for work that only computes. One flow gets all processors but one, and at
// least one.
func NewProcessorSemaphore(work string) *Semaphore {
	return NewSemaphore(2*max(1, runtime.GOMAXPROCS(0)-1), work)
}

// NewTimeSlicedSemaphore is NewProcessorSemaphore for work that adds load, such as reading requests. While the run
// queue is slow, a flow with a backlog gets its slots only part of the time. Acquire can then rest for 100 ms after the
// wait, whatever its context.
func NewTimeSlicedSemaphore(work string) *Semaphore {
	s := NewProcessorSemaphore(work)
	s.yield = runtime.Gosched
	return s
}

// NewFlowLimit returns a Semaphore that gives every flow the same number of slots, however many flows there are. It
// suits work that can wait for a client, because no flow waits for another.
func NewFlowLimit(slots int, work string) *Semaphore {
	return &Semaphore{work: work, perFlow: slots, free: math.MaxInt, held: map[string]int{}}
}

// Acquire waits for a slot for a request of flow, such as an application's name. The caller must call release; further
// calls have no effect.
//
// Acquire returns session.CodeOverloaded at once if the wait is expected to be too long (Queue.Admits), at the flow's
// own rate if it holds a slot. It also does so when ctx is done, or half of the time until its deadline has passed, so
// that the work has the other half.
func (s *Semaphore) Acquire(ctx context.Context, flow string) (release func(), err error) {
	return s.AcquireAsMember(ctx, flow, "")
}

// AcquireAsMember is Acquire for a flow whose members, such as subnets, take turns within its share.
func (s *Semaphore) AcquireAsMember(ctx context.Context, flow, member string) (release func(), err error) {
	request, admitted := s.takeSlotOrEnqueue(ctx, flow, member)
	if !admitted {
		return nil, ErrOverloaded(s.work)
	}
	if request != nil && !s.await(ctx, request) {
		return nil, ErrOverloaded(s.work)
	}
	granted := &slot{semaphore: s, flow: flow}
	if request != nil && s.yield != nil {
		granted.continueTimeSlice(request.Value.used)
	}
	return granted.release, nil
}

// TakeTurn precedes a bounded computation that thousands of goroutines may want to start at once. yield is
// runtime.Gosched, except in tests. The errors are those of Acquire.
//
// Go's scheduler has no priorities, so the goroutines of Raft and of all other clients would wait behind those. So each
// holds a slot of its flow while it passes through the run queue once. On an idle node that takes no time. On a busy
// one the slots fill, and further goroutines wait in the fair queue instead of the run queue. The slot is free again
// before the computation starts, so a client that stalls cannot keep it.
//
// The right number of slots depends on the computations and on the processor time that the node gets. So each slow turn
// withholds a slot, and each fast one returns one.
func (s *Semaphore) TakeTurn(ctx context.Context, flow string, yield func()) error {
	return s.TakeTurnAsMember(ctx, flow, "", yield)
}

// TakeTurnAsMember is TakeTurn for a flow whose members take turns within its share.
func (s *Semaphore) TakeTurnAsMember(ctx context.Context, flow, member string, yield func()) error {
	release, err := s.AcquireAsMember(ctx, flow, member)
	if err != nil {
		return err
	}
	defer release()
	began := time.Now()
	yield()
	s.adaptSlots(time.Since(began))
	return nil
}

// adaptSlots precedes the release of a turn's slot, which grants any slot that has become free.
func (s *Semaphore) adaptSlots(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case took > slowTurn && s.withheld < s.maxWithheld:
		s.withheld++
		s.free--
	case took <= slowTurn && s.withheld > 0:
		s.withheld--
		s.free++
	}
}

// slot is a granted slot. It needs fewer allocations than sync.OnceFunc, and every Redis command takes one.
type slot struct {
	semaphore *Semaphore
	flow      string
	released  atomic.Bool

	used  time.Duration // of the time slice, by earlier requests
	began time.Time     // zero if this request does not count towards a time slice
}

func (s *slot) continueTimeSlice(used time.Duration) {
	if used >= timeSlice {
		restIfCongested(s.semaphore.yield)
		used = 0
	}
	s.used = used
	s.began = time.Now()
}

func (s *slot) release() {
	if s.released.Swap(true) {
		return
	}
	if !s.began.IsZero() {
		s.used += min(time.Since(s.began), maxUsePerHold)
	}
	s.semaphore.release(s.flow, s.used)
}

// takeSlotOrEnqueue returns a nil request if the caller has a slot or is not admitted.
func (s *Semaphore) takeSlotOrEnqueue(
	ctx context.Context, flow, member string,
) (_ *Item[string, slotRequest], admitted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mayRunLocked(flow) { // then none of its requests is waiting
		s.takeSlotLocked(flow)
		return nil, true
	}
	path := []string{flow, member}
	admits := s.waiting.Admits
	if s.held[flow] > 0 { // it gets its own slots back, however long other flows keep theirs
		admits = s.waiting.admitsAtGroupRate
	}
	if !admits(ctx, path, slotCost) {
		return nil, false
	}
	return s.waiting.Push(path, slotCost, slotRequest{flow: flow, granted: make(chan struct{})}), true
}

// await reports whether the request got a slot in time.
func (s *Semaphore) await(ctx context.Context, request *Item[string, slotRequest]) bool {
	if deadline, limited := ctx.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	select {
	case <-request.Value.granted:
		return true
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	grantedMeanwhile := !s.waiting.Remove(request)
	return grantedMeanwhile
}

func (s *Semaphore) mayRunLocked(flow string) bool {
	held := s.held[flow]
	return held < s.perFlow && MayTakeSlot(held, s.free)
}

func (s *Semaphore) takeSlotLocked(flow string) {
	s.free--
	s.held[flow]++
}

// release frees a slot of flow and grants the free slots to waiting requests. One of the same flow continues the slot's
// time slice.
func (s *Semaphore) release(flow string, used time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free++
	s.held[flow]--
	if s.held[flow] == 0 {
		delete(s.held, flow)
	}
	for next := s.waiting.NextInGroup(s.mayRunLocked); next != nil; next = s.waiting.NextInGroup(s.mayRunLocked) {
		s.waiting.Serve(next)
		s.takeSlotLocked(next.Value.flow)
		if next.Value.flow == flow {
			next.Value.used = used
		}
		close(next.Value.granted)
	}
}

// ErrShed is the cause of every error of ErrOverloaded.
var ErrShed = errors.New("load is shed")

// ErrOverloaded returns the error for a request that a queue rejected. work is a plural noun for what is waiting.
func ErrOverloaded(work string) error {
	return &session.Error{
		Code: session.CodeOverloaded, RetryAfter: time.Second, Err: ErrShed,
		Message: "too many " + work + " are waiting; the request was not executed",
	}
}
