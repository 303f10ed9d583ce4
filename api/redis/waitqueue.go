package redis

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/keyspace"
)

type waitKey struct {
	db        int
	name      string
	valueType keyspace.Type
}

// waiter is a client in a blocking pop.
type waiter struct {
	transport *transport
	keys      []waitKey
	deadline  time.Time   // zero = none
	signaled  atomic.Bool // a key may have changed since the last attempt began

	// Guarded by waitQueues.mu.
	parked bool          // an attempt has found nothing
	retry  chan struct{} // set while a parked waiter has its turn; closed afterwards
}

// waitQueues serves blocked clients in order of arrival. A write signals the first waiter of the key, and a waiter that
// leaves signals the next.
type waitQueues struct {
	mu     sync.Mutex
	queues map[waitKey][]*waiter
}

func (q *waitQueues) enter(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.parked = false
	for _, key := range w.keys {
		q.queues[key] = append(q.queues[key], w)
	}
}

// behindParked reports whether a parked waiter is first in one of w's queues.
func (q *waitQueues) behindParked(w *waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(w.keys, func(key waitKey) bool { return q.queues[key][0].parked })
}

// yield delays a new waiter while earlier ones have their turn. Clients that have not found a list empty do not wait
// for each other, so pops from a long list run concurrently.
func (q *waitQueues) yield(ctx context.Context, w *waiter) {
	for _, key := range w.keys {
		for retry := q.currentRetry(key); retry != nil; retry = q.currentRetry(key) {
			select {
			case <-retry:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (q *waitQueues) currentRetry(key waitKey) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.queues[key][0].retry
}

// park records an attempt that found nothing.
func (q *waitQueues) park(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.parked = true; !w.signaled.Load() {
		w.endTurn()
	}
}

func (w *waiter) endTurn() {
	if w.retry != nil {
		close(w.retry)
		w.retry = nil
	}
}

func (q *waitQueues) leave(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.endTurn()
	for _, key := range w.keys {
		i := slices.Index(q.queues[key], w)
		if q.queues[key] = slices.Delete(q.queues[key], i, i+1); len(q.queues[key]) == 0 {
			delete(q.queues, key)
		} else if i == 0 {
			q.queues[key][0].signal()
		}
	}
}

func (w *waiter) signal() {
	if w.parked && w.retry == nil {
		w.retry = make(chan struct{})
	}
	if !w.signaled.Swap(true) {
		w.transport.wake()
	}
}

func (q *waitQueues) signalKey(db int, name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, valueType := range []keyspace.Type{keyspace.TypeList, keyspace.TypeSortedSet} {
		if queue := q.queues[waitKey{db, name, valueType}]; len(queue) > 0 {
			queue[0].signal()
		}
	}
}

func (q *waitQueues) signalAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, queue := range q.queues {
		queue[0].signal()
	}
}
