package redis

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

type blockingKey struct {
	db        int
	name      string
	valueType keyspace.Type
}

// waiter is a client in a blocking command.
type waiter struct {
	transport *transport
	keys      []blockingKey
	began     time.Time
	deadline  time.Time   // zero = none
	signaled  atomic.Bool // a key may have changed since the last attempt began
}

func (w *waiter) signal() {
	if !w.signaled.Swap(true) {
		w.transport.interruptRead()
	}
}

// popWaiter is a client in a blocking pop.
type popWaiter struct {
	*waiter

	foundNothing bool // the last attempt has shown that all keys are empty; owned by the client's goroutine

	// Guarded by popWaiterQueues.mu.
	parked bool          // an attempt has found nothing
	retry  chan struct{} // non-nil while this blocked client is due to retry its pop; closed after the retry
}

// popWaiterQueues serves blocked clients in order of arrival. A write signals the first waiter of the key, and a waiter
// that leaves signals the next, unless it knows that the key is empty.
type popWaiterQueues struct {
	mu     sync.Mutex
	queues shrinkingMap[blockingKey, []*popWaiter]
}

func (q *popWaiterQueues) addWaiter(w *popWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.parked = false
	w.foundNothing = false
	for _, key := range w.keys {
		q.queues.put(key, append(q.queues.get(key), w))
	}
}

// isBehindBlockedWaiter reports whether one of w's queues is headed by a client that has already tried to pop and found
// nothing.
func (q *popWaiterQueues) isBehindBlockedWaiter(w *popWaiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(w.keys, func(key blockingKey) bool { return q.queues.get(key)[0].parked })
}

// waitForEarlierWaiters delays a new client's pop while clients that blocked earlier on the same keys retry theirs.
// Clients that have not found a list empty do not wait for each other, so pops from a long list run concurrently.
// The end of one retry wakes all new clients, so each then calls takeTurn.
func (q *popWaiterQueues) waitForEarlierWaiters(ctx context.Context, w *popWaiter, takeTurn func()) {
	for _, key := range w.keys {
		for retry := q.firstWaiterRetryChan(key); retry != nil; retry = q.firstWaiterRetryChan(key) {
			select {
			case <-retry:
				takeTurn()
			case <-ctx.Done():
				return
			}
		}
	}
}

func (q *popWaiterQueues) firstWaiterRetryChan(key blockingKey) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.queues.get(key)[0].retry
}

// markWaiterBlocked records an attempt that found nothing.
func (q *popWaiterQueues) markWaiterBlocked(w *popWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.parked = true
	if !w.signaled.Load() {
		w.finishPopAttempt()
	}
}

func (w *popWaiter) finishPopAttempt() {
	if w.retry != nil {
		close(w.retry)
		w.retry = nil
	}
}

func (q *popWaiterQueues) removeWaiter(w *popWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w.finishPopAttempt()
	mayLeaveElements := !w.foundNothing || w.signaled.Load()
	for _, key := range w.keys {
		i := slices.Index(q.queues.get(key), w)
		queue := slices.Delete(q.queues.get(key), i, i+1)
		if len(queue) == 0 {
			q.queues.remove(key)
			continue
		}
		if isSparse(len(queue), cap(queue)) {
			queue = slices.Clone(queue)
		}
		q.queues.put(key, queue)
		if i == 0 && mayLeaveElements {
			queue[0].wakeToRetryPop()
		}
	}
}

func (w *popWaiter) wakeToRetryPop() {
	if w.parked && w.retry == nil {
		w.retry = make(chan struct{})
	}
	w.signal()
}

func (q *popWaiterQueues) wakeFirstWaiterOfKey(db int, name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, valueType := range keyspace.Types() {
		if queue := q.queues.get(blockingKey{db, name, valueType}); len(queue) > 0 {
			queue[0].wakeToRetryPop()
		}
	}
}

func (q *popWaiterQueues) wakeFirstWaiterOfAllKeys() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, queue := range q.queues.all() {
		queue[0].wakeToRetryPop()
	}
}
