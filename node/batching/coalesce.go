package batching

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// QueryCoalescer serves all waiting callers with one query. A caller that arrives during a query joins the next one,
// because a query must start after every call that it serves. Under load a query is delayed to collect more callers;
// see LingerPolicy.
type QueryCoalescer[T any] struct {
	maxWaiting int
	query      func(callers int) (T, error)
	try        func(ctx context.Context) (T, error) // may be nil

	mu       sync.Mutex
	waiting  []queryWaiter[T] // for the next query
	inFlight []queryWaiter[T] // callers of the current query
	running  bool
	number   int         // of the current query
	slow     bool        // the current query is slow
	timer    *time.Timer // detects slow queries
	watching bool        // the timer is set
	watched  int         // number when the timer last fired

	linger      LingerPolicy
	gathering   bool          // the next query is waiting for more callers
	enough      chan struct{} // signaled when the next query has enough callers; gathering is then false
	lingerTimer *time.Timer   // limits gathering; created on first use
}

// slowRoundThreshold is how long a query may run before its callers also select on their contexts (up to twice as
// long). Waiting on a context with a timeout creates a timer, and nearly every query finishes much sooner.
const slowRoundThreshold = 50 * time.Millisecond

// A query lingers for up to roundLingerFactor times the last query's latency, capped at maxRoundLinger. Queries are
// slow when CPUs are busy, which is when coalescing pays off.
const (
	roundLingerFactor = 4
	maxRoundLinger    = 4 * time.Millisecond
)

type queryWaiter[T any] struct {
	done     chan<- queryResult[T]
	notified bool // the caller was notified that the query is slow; guarded by Coalescer.mu
}

type queryResult[T any] struct {
	result T
	err    error
	slow   bool // no result yet: the caller must also select on its context
}

// notifyQueryIsSlow is called with Coalescer.mu held.
func (c *queryWaiter[T]) notifyQueryIsSlow() {
	if !c.notified {
		c.notified = true
		c.done <- queryResult[T]{slow: true}
	}
}

// NewQueryCoalescer returns a Coalescer for up to maxWaiting waiting callers. query is called on a separate goroutine
// with the number of callers it serves, and must enforce its own timeout.
func NewQueryCoalescer[T any](maxWaiting int, query func(callers int) (T, error)) *QueryCoalescer[T] {
	return &QueryCoalescer[T]{
		maxWaiting: maxWaiting, query: query, enough: make(chan struct{}, 1),
		linger: LingerPolicy{ExtendBelow: math.MaxInt},
	}
}

// SetDirectQuery lets an uncontended caller run try on its own goroutine, which saves two goroutine switches. try makes
// one attempt and must return when ctx is done. After an error, the caller waits for a regular query.
func (r *QueryCoalescer[T]) SetDirectQuery(try func(ctx context.Context) (T, error)) { r.try = try }

// Wait returns the result of a query that started after the call. Besides the query's errors, it returns
// CodeOverloaded, or CodeNoQuorum within 100 ms after ctx is done.
func (r *QueryCoalescer[T]) Wait(ctx context.Context) (T, error) {
	if ctx.Err() != nil {
		var none T
		return none, session.ErrNoQuorum()
	}
	if r.try != nil && r.tryBeginDirectQuery() {
		result, err := r.try(ctx)
		r.endDirectQuery()
		if err == nil {
			return result, nil
		}
	}
	done := make(chan queryResult[T], 2) // holds the slow notice and the result, so sends never block
	if !r.addWaiter(done) {
		var none T
		return none, &session.Error{
			Code:       session.CodeOverloaded,
			Message:    "too many reads are waiting for the log",
			RetryAfter: time.Second,
		}
	}
	a := <-done
	if !a.slow {
		return a.result, a.err
	}
	select {
	case a := <-done:
		return a.result, a.err
	case <-ctx.Done():
		var none T
		return none, session.ErrNoQuorum()
	}
}

// tryBeginDirectQuery reports whether the caller may query directly: no query is running and no other callers are
// expected.
func (r *QueryCoalescer[T]) tryBeginDirectQuery() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running || r.linger.TargetSize() > 1 {
		return false
	}
	r.running = true
	r.beginQueryLocked()
	return true
}

// endDirectQuery starts a query for the callers that arrived since tryBeginDirectQuery.
func (r *QueryCoalescer[T]) endDirectQuery() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running = len(r.waiting) > 0; r.running {
		go r.run()
	}
}

func (r *QueryCoalescer[T]) addWaiter(done chan<- queryResult[T]) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) >= r.maxWaiting {
		return false
	}
	c := queryWaiter[T]{done: done}
	if r.slow {
		c.notifyQueryIsSlow()
	}
	r.waiting = append(r.waiting, c)
	if r.gathering && r.hasTargetBatchSizeLocked() {
		r.gathering = false
		r.enough <- struct{}{}
	}
	if !r.running {
		r.running = true
		go r.run()
	}
	return true
}

// run runs queries while callers are waiting.
func (r *QueryCoalescer[T]) run() {
	for {
		r.waitForMoreCallers()
		round := r.startRound()
		if len(round) == 0 {
			return
		}
		began := time.Now()
		result, err := r.query(len(round))
		r.recordRound(len(round), time.Since(began))
		for i := range round {
			round[i].done <- queryResult[T]{result: result, err: err}
		}
	}
}

// waitForMoreCallers waits until the next query has enough callers or has lingered long enough.
func (r *QueryCoalescer[T]) waitForMoreCallers() {
	if !r.tryBeginWaitForCallers() {
		return
	}
	select {
	case <-r.enough:
		r.lingerTimer.Stop()
		return
	case <-r.lingerTimer.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.gathering { // the target was reached just now
		<-r.enough
	}
	r.gathering = false
}

func (r *QueryCoalescer[T]) tryBeginWaitForCallers() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 || r.hasTargetBatchSizeLocked() {
		return false
	}
	if r.lingerTimer == nil {
		r.lingerTimer = time.NewTimer(r.linger.MaxDelay())
	} else {
		r.lingerTimer.Reset(r.linger.MaxDelay())
	}
	r.gathering = true
	return true
}

// hasTargetBatchSizeLocked reports whether enough callers are waiting to start the next query; maxWaiting callers are
// always enough. The caller holds Coalescer.mu.
func (r *QueryCoalescer[T]) hasTargetBatchSizeLocked() bool {
	return len(r.waiting) >= min(r.linger.TargetSize(), r.maxWaiting)
}

func (r *QueryCoalescer[T]) recordRound(callers int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.linger.RecordBatch(callers, len(r.waiting), took)
	r.linger.Max = max(1, min(roundLingerFactor*took, maxRoundLinger)) // 0 would mean 10 ms
}

// startRound begins a round, and returns its callers.
func (r *QueryCoalescer[T]) startRound() []queryWaiter[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight, r.waiting = r.waiting, nil
	if r.running = len(r.inFlight) > 0; r.running {
		r.beginQueryLocked()
	}
	return r.inFlight
}

// beginQueryLocked records the start of a query and arms the slow-query timer.
func (r *QueryCoalescer[T]) beginQueryLocked() {
	r.number++
	r.slow = false
	if !r.watching {
		r.watching = true
		r.armSlowQueryTimer()
	}
}

func (r *QueryCoalescer[T]) armSlowQueryTimer() {
	if r.timer == nil {
		r.timer = time.AfterFunc(slowRoundThreshold, r.checkSlowQuery)
	} else {
		r.timer.Reset(slowRoundThreshold)
	}
}

// checkSlowQuery notifies all callers if the same query was already running when the timer last fired.
func (r *QueryCoalescer[T]) checkSlowQuery() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watching = r.running; !r.running {
		return
	}
	if r.number == r.watched && !r.slow {
		r.slow = true
		for i := range r.inFlight {
			r.inFlight[i].notifyQueryIsSlow()
		}
		for i := range r.waiting {
			r.waiting[i].notifyQueryIsSlow()
		}
	}
	r.watched = r.number
	r.armSlowQueryTimer()
}
