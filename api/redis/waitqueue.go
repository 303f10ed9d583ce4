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

// popWaiter is a client in a blocking pop.
type popWaiter struct {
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
	queues map[waitKey][]*popWaiter
}

func (q *waitQueues) addWaiter(w *popWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.parked = false
	for _, key := range w.keys {
		q.queues[key] = append(q.queues[key], w)
	}
}

// isBehindParkedWaiter reports whether a parked waiter is first in one of w's queues.
func (q *waitQueues) isBehindParkedWaiter(w *popWaiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(w.keys, func(key waitKey) bool { return q.queues[key][0].parked })
}

// awaitTurn delays a new waiter while earlier ones have their turn. Clients that have not found a list empty do not
// wait for each other, so pops from a long list run concurrently.
func (q *waitQueues) awaitTurn(ctx context.Context, w *popWaiter) {
	for _, key := range w.keys {
		for retry := q.headRetrySignal(key); retry != nil; retry = q.headRetrySignal(key) {
			select {
			case <-retry:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (q *waitQueues) headRetrySignal(key waitKey) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.queues[key][0].retry
}

// parkWaiter records an attempt that found nothing.
func (q *waitQueues) parkWaiter(w *popWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.parked = true; !w.signaled.Load() {
		w.finishPopAttempt()
	}
}

func (w *popWaiter) finishPopAttempt() {
	if w.retry != nil {
		close(w.retry)
		w.retry = nil
	}
}

func (q *waitQueues) removeWaiter(w *popWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.finishPopAttempt()
	for _, key := range w.keys {
		i := slices.Index(q.queues[key], w)
		if q.queues[key] = slices.Delete(q.queues[key], i, i+1); len(q.queues[key]) == 0 {
			delete(q.queues, key)
		} else if i == 0 {
			q.queues[key][0].signal()
		}
	}
}

func (w *popWaiter) signal() {
	if w.parked && w.retry == nil {
		w.retry = make(chan struct{})
	}
	if !w.signaled.Swap(true) {
		w.transport.interruptRead()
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
