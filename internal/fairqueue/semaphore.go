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

// Semaphore limits concurrent work, and shares its slots between flows. Its methods are safe for concurrent use.
type Semaphore struct {
	work      string
	perFlow   int
	pause     func() // at the end of a time slice; nil = no time slices
	admitsAll bool   // see TurnsConfig.AdmitsAll

	mu        sync.Mutex
	free      int
	held      map[string]int // by flow
	waiting   Queue[string, slotRequest]
	contender contender    // follows waiting
	holds     *holdHistory // nil without WithLongHolds
}

// slotRequest is a caller that waits for a slot.
type slotRequest struct {
	flow    string
	granted chan struct{} // closed when the caller has a slot
	from    handover      // set before granted is closed
}

// handover describes how a waiting request got its slot.
type handover struct {
	at      time.Time
	flow    string    // that has released the slot
	slice   timeSlice // of the slot
	backlog int       // the further waiting requests of the new holder's flow

	withoutSlot bool // the request may start but has nothing to release; only for Turns
}

// NewSemaphore returns a Semaphore with the given number of slots, at least 1. One flow gets at most half of them,
// rounded up. work is a plural noun for error messages, such as "scripts".
func NewSemaphore(slots int, work string) *Semaphore {
	return &Semaphore{work: work, perFlow: math.MaxInt, free: max(1, slots), held: map[string]int{}}
}

// NewProcessorSemaphore returns a Semaphore with time slices for work that only computes. One flow gets all processors
// but one, and at least one.
func NewProcessorSemaphore(work string) *Semaphore {
	return NewSemaphore(2*max(1, runtime.GOMAXPROCS(0)-1), work).WithTimeSlices()
}

// NewFlowLimit returns a Semaphore that gives every flow the same number of slots, however many flows there are. It
// suits work that can wait for a client, because no flow waits for another.
func NewFlowLimit(slots int, work string) *Semaphore {
	return &Semaphore{work: work, perFlow: slots, free: math.MaxInt, held: map[string]int{}}
}

// WithTimeSlices makes a slot Rest after each time slice in which one flow's backlog has kept it busy. Acquire then
// rests whatever its context. WithTimeSlices returns s, and must precede all other calls.
func (s *Semaphore) WithTimeSlices() *Semaphore {
	s.pause = Pause
	s.contender.contention = &processContention
	return s
}

// WithLongHolds suits work that can hold a slot for microseconds or for seconds. After a long hold, the flows whose
// latest hold was much shorter come first for as long, and are admitted at their own rate. WithLongHolds returns s, and
// must precede all other calls.
func (s *Semaphore) WithLongHolds() *Semaphore {
	s.holds = &holdHistory{}
	return s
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
	return s.AcquireAt(ctx, []string{flow, member})
}

// AcquireAt is Acquire for a path of a Queue, whose first element is the flow. All paths of one Semaphore must have the
// same length; those of Acquire and AcquireAsMember have two elements.
func (s *Semaphore) AcquireAt(ctx context.Context, path []string) (release func(), err error) {
	from, err := s.acquire(ctx, path)
	if err != nil {
		return nil, err
	}
	granted := &slot{semaphore: s, flow: path[0]}
	if s.holds != nil {
		granted.acquired = time.Now()
	}
	if from != nil && s.pause != nil {
		granted.continueTimeSlice(from)
	}
	return granted.release, nil
}

// acquire takes a slot, which the caller must release. The handover is nil if the slot was free.
func (s *Semaphore) acquire(ctx context.Context, path []string) (*handover, error) {
	request, admitted := s.takeSlotOrEnqueue(ctx, path)
	switch {
	case !admitted:
		return nil, ErrOverloaded(s.work)
	case request == nil:
		return nil, nil
	case !s.await(ctx, request):
		return nil, ErrOverloaded(s.work)
	}
	return &request.Value.from, nil
}

// slot is a granted slot. It needs fewer allocations than sync.OnceFunc, and every Redis command takes one.
type slot struct {
	semaphore *Semaphore
	flow      string
	acquired  time.Time // zero without WithLongHolds
	released  atomic.Bool

	slice timeSlice // as earlier requests have left it
	began time.Time // zero if this request does not count towards a time slice
}

// continueTimeSlice continues the time slice of the slot's last holder, if that was of the same flow.
func (s *slot) continueTimeSlice(from *handover) {
	if from.flow == s.flow {
		s.slice = from.slice
	}
	c := s.semaphore.contender.contention
	c.floods.observe(s.flow, from.backlog)
	r := c.reductionOfFlow(s.flow, from.backlog)
	if waited := time.Since(from.at); waited > idlePause { // for a processor
		s.slice.extend(r.apply(waited))
	}
	if s.slice.isUsedUp(r) && from.backlog > 0 {
		s.slice.renew(s.semaphore.pause, r.apply)
	}
	s.began = time.Now()
}

func (s *slot) release() {
	if s.released.Swap(true) {
		return
	}
	if !s.began.IsZero() {
		s.slice.use(time.Since(s.began))
	}
	if !s.acquired.IsZero() {
		s.semaphore.addHold(s.flow, time.Since(s.acquired))
	}
	s.semaphore.release(s.flow, s.slice)
}

func (s *Semaphore) addHold(flow string, held time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holds.add(flow, held)
}

// takeSlotOrEnqueue returns a nil request if the caller has a slot or is not admitted.
func (s *Semaphore) takeSlotOrEnqueue(
	ctx context.Context, path []string,
) (_ *Item[string, slotRequest], admitted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	flow := path[0]
	if s.mayRunLocked(flow) { // then none of its requests is waiting
		s.takeSlotLocked(flow)
		return nil, true
	}
	admits := s.waiting.Admits
	getsOwnSlotsBack := s.held[flow] > 0 // however long other flows keep theirs
	if getsOwnSlotsBack || s.holds.passesOthers(flow) {
		admits = s.waiting.admitsAtGroupRate
	}
	if !s.admitsAll && !admits(ctx, path, slotCost) {
		return nil, false
	}
	request := s.waiting.Push(path, slotCost, slotRequest{flow: flow, granted: make(chan struct{})})
	s.contender.update(s.waiting.Len())
	return request, true
}

// await reports whether the request got a slot in time.
func (s *Semaphore) await(ctx context.Context, request *Item[string, slotRequest]) bool {
	if deadline, limited := ctx.Deadline(); limited && !s.admitsAll {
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
	s.contender.update(s.waiting.Len())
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

// release frees a slot of flow and grants the free slots to waiting requests. They continue its time slice.
func (s *Semaphore) release(flow string, slice timeSlice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free++
	s.held[flow]--
	if s.held[flow] == 0 {
		delete(s.held, flow)
	}
	for next := s.nextLocked(); next != nil; next = s.nextLocked() {
		s.waiting.Serve(next)
		s.takeSlotLocked(next.Value.flow)
		backlog := int(s.waiting.groupCost(next.Value.flow) / slotCost)
		next.Value.from = handover{at: time.Now(), flow: flow, slice: slice, backlog: backlog}
		close(next.Value.granted)
	}
	s.contender.update(s.waiting.Len())
}

// nextLocked returns the request that gets a free slot, or nil.
func (s *Semaphore) nextLocked() *Item[string, slotRequest] {
	if !s.holds.isPreferring() {
		return s.waiting.NextInGroup(s.mayRunLocked)
	}
	for _, comesFirst := range []func(flow string) bool{s.holds.isKnownShort, s.holds.isShort} {
		mayPass := func(flow string) bool { return comesFirst(flow) && s.mayRunLocked(flow) }
		if next := s.waiting.NextInGroup(mayPass); next != nil {
			return next
		}
	}
	return s.waiting.NextInGroup(s.mayRunLocked)
}

func (s *Semaphore) waitingCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting.Len()
}

// startWithoutSlot ends the wait of the next n requests, or of all if there are fewer.
func (s *Semaphore) startWithoutSlot(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range min(n, s.waiting.Len()) {
		next := s.waiting.Next()
		s.waiting.Serve(next)
		next.Value.from = handover{withoutSlot: true}
		close(next.Value.granted)
	}
	s.contender.update(s.waiting.Len())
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
