package batching

import (
	"context"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// OverlapAfter is how long the newest query must have run before another may start beside it. A query within one data
// center finishes sooner, so callers share the next one and save CPU time. A query across zones takes longer, and
// callers do not queue behind it.
const OverlapAfter = 500 * time.Microsecond

// CoalescerConfig configures a QueryCoalescer. All fields are required.
type CoalescerConfig[T any] struct {
	MaxInFlight int // concurrent queries
	// Query runs on its own goroutine with the number of callers that it serves. It must enforce its own timeout.
	Query func(callers int) (T, error)
}

// QueryCoalescer lets concurrent callers share queries. A query serves only callers that arrived before it started.
// It holds no memory for a caller, and one query serves any number of them, so it rejects none. The shares of
// connections bound them instead. Its methods are safe for concurrent use.
type QueryCoalescer[T any] struct {
	config CoalescerConfig[T]

	mu        sync.Mutex
	next      *sharedQuery[T] // not started yet; nil if no caller is waiting
	inFlight  int
	lastStart time.Time
}

// sharedQuery is one query and its callers. result and err are set when done is closed.
type sharedQuery[T any] struct {
	callers int
	done    chan struct{}
	result  T
	err     error
}

// NewQueryCoalescer returns a QueryCoalescer. It has goroutines only while queries run.
func NewQueryCoalescer[T any](c CoalescerConfig[T]) *QueryCoalescer[T] {
	return &QueryCoalescer[T]{config: c}
}

// Wait returns the result of a query that started after the call. Besides the query's errors, it returns
// CodeNoQuorum when ctx is done.
func (c *QueryCoalescer[T]) Wait(ctx context.Context) (result T, err error) {
	if ctx.Err() != nil {
		return result, contract.ErrNoQuorum()
	}
	q := c.joinNextQuery()
	select {
	case <-q.done:
		return q.result, q.err
	case <-ctx.Done():
		return result, contract.ErrNoQuorum()
	}
}

// joinNextQuery adds the caller to the next query and returns it.
func (c *QueryCoalescer[T]) joinNextQuery() *sharedQuery[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = &sharedQuery[T]{done: make(chan struct{})}
	}
	q := c.next
	q.callers++
	c.startNextLocked()
	return q
}

// startNextLocked starts the next query, unless it has no callers or must wait for those in flight.
func (c *QueryCoalescer[T]) startNextLocked() {
	q := c.next
	if q == nil || c.inFlight >= c.config.MaxInFlight {
		return
	}
	if c.inFlight > 0 && time.Since(c.lastStart) < OverlapAfter {
		return
	}
	c.next, c.lastStart = nil, time.Now()
	c.inFlight++
	go func() {
		q.result, q.err = c.config.Query(q.callers)
		c.mu.Lock()
		defer c.mu.Unlock()
		close(q.done)
		c.inFlight--
		c.startNextLocked()
	}()
}
