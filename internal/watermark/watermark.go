// Package watermark publishes a log index and lets goroutines wait for it.
package watermark

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
)

// Index is the index up to which a log is applied. A change wakes only the waiters that it satisfies, so clients that
// wait for a distant index add no cost to an entry. The zero value is index 0. It is safe for concurrent use.
type Index struct {
	index atomic.Uint64

	mu       sync.Mutex
	waiters  waiterHeap
	closeErr error // nil until Close
}

// Load returns the index. It takes no lock.
func (x *Index) Load() uint64 { return x.index.Load() }

// Store publishes index. It may be below the current one, for a log that has lost entries.
func (x *Index) Store(index uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.index.Store(index)
	for len(x.waiters) > 0 && x.waiters[0].index <= index {
		x.releaseFirst(nil)
	}
}

// Wait returns nil once the index is at least index. Otherwise it returns the context's cause, or the error of Close.
func (x *Index) Wait(ctx context.Context, index uint64) error {
	if x.index.Load() >= index {
		return nil
	}
	w := x.addWaiter(index)
	select {
	case err := <-w.result:
		return err
	case <-ctx.Done():
		x.removeWaiter(w)
		return context.Cause(ctx)
	}
}

// Close ends all present and future waits for a higher index with err, which must not be nil.
func (x *Index) Close(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closeErr = err
	for len(x.waiters) > 0 {
		x.releaseFirst(err)
	}
}

func (x *Index) addWaiter(index uint64) *waiter {
	w := &waiter{index: index, result: make(chan error, 1), heapIndex: -1}
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.index.Load() >= index:
		w.result <- nil
	case x.closeErr != nil:
		w.result <- x.closeErr
	default:
		heap.Push(&x.waiters, w)
	}
	return w
}

func (x *Index) removeWaiter(w *waiter) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if w.heapIndex >= 0 {
		heap.Remove(&x.waiters, w.heapIndex)
	}
}

// releaseFirst ends the wait for the lowest index. The caller holds mu.
func (x *Index) releaseFirst(err error) {
	w := heap.Pop(&x.waiters).(*waiter)
	w.result <- err
}

type waiter struct {
	index     uint64
	result    chan error
	heapIndex int // -1 when not in the heap
}

// waiterHeap is a min-heap ordered by index.
type waiterHeap []*waiter

func (h waiterHeap) Len() int           { return len(h) }
func (h waiterHeap) Less(i, j int) bool { return h[i].index < h[j].index }
func (h waiterHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *waiterHeap) Push(x any) {
	w := x.(*waiter)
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
