package cluster

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
)

// appliedIndex publishes the state machine's applied index and wakes its waiters. raft.AppliedIndex is unsuitable: it
// means queued, not applied.
type appliedIndex struct {
	index atomic.Uint64

	mu      sync.Mutex
	waiters waiterHeap
	closed  bool
}

// load returns the index up to which everything is applied.
func (a *appliedIndex) load() uint64 { return a.index.Load() }

// advance publishes index, which must not be below the current one.
func (a *appliedIndex) advance(index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index.Store(index)
	for len(a.waiters) > 0 && a.waiters[0].index <= index {
		close(heap.Pop(&a.waiters).(*indexWaiter).done)
	}
}

// wait returns nil once index is applied, ErrClosed after close, or the context's error.
func (a *appliedIndex) wait(ctx context.Context, index uint64) error {
	if a.index.Load() >= index {
		return nil
	}
	w := a.addWaiter(index)
	if w == nil {
		return a.errUnlessReached(index)
	}
	select {
	case <-w.done:
		return a.errUnlessReached(index)
	case <-ctx.Done():
		a.removeWaiter(w)
		return context.Cause(ctx)
	}
}

func (a *appliedIndex) addWaiter(index uint64) *indexWaiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || a.index.Load() >= index {
		return nil
	}
	w := &indexWaiter{index: index, done: make(chan struct{})}
	heap.Push(&a.waiters, w)
	return w
}

func (a *appliedIndex) errUnlessReached(index uint64) error {
	if a.index.Load() >= index {
		return nil
	}
	return ErrClosed
}

func (a *appliedIndex) removeWaiter(w *indexWaiter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if w.heapIndex >= 0 {
		heap.Remove(&a.waiters, w.heapIndex)
	}
}

// close releases all waiters.
func (a *appliedIndex) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	for len(a.waiters) > 0 {
		close(heap.Pop(&a.waiters).(*indexWaiter).done)
	}
}

type indexWaiter struct {
	index     uint64
	done      chan struct{}
	heapIndex int // -1 when not in the heap
}

// waiterHeap is a min-heap ordered by index.
type waiterHeap []*indexWaiter

func (h waiterHeap) Len() int           { return len(h) }
func (h waiterHeap) Less(i, j int) bool { return h[i].index < h[j].index }
func (h waiterHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *waiterHeap) Push(x any) {
	w := x.(*indexWaiter)
	w.heapIndex = len(*h)
	*h = append(*h, w)
}

// Pop implements heap.Interface.
func (h *waiterHeap) Pop() any {
	old := *h
	w := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	w.heapIndex = -1
	return w
}
