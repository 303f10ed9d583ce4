package kv

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/memstats"
	"github.com/hydrastore/hydrastore/session"
)

// fakeHeap holds statistics that a test changes.
type fakeHeap struct {
	mu    sync.Mutex
	state memstats.Stats
}

func newHeapAboveLimit() *fakeHeap {
	return &fakeHeap{state: memstats.Stats{LimitBytes: 1, UsedBytes: 2}}
}

func (h *fakeHeap) read() memstats.Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.state
}

func (h *fakeHeap) change(edit func(*memstats.Stats)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	edit(&h.state)
}

// compute allocates a whole allowance in a slot, and returns how long it waited. It needs a synctest bubble.
func compute(t *testing.T, p processors, heap *fakeHeap, flow string) time.Duration {
	t.Helper()
	began := time.Now()
	release, err := p.acquire(t.Context(), flow, computesScript)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	heap.change(func(s *memstats.Stats) { s.AllocatedBytes += allowancePerCycleBytes })
	return time.Since(began)
}

func TestAllocationPacer_WaitsForCollectionAboveLimit(t *testing.T) {
	t.Parallel()
	const changeAfter = 101 * time.Millisecond
	for name, c := range map[string]struct {
		change func(*memstats.Stats)
		want   time.Duration
	}{
		"the collection ends": {func(s *memstats.Stats) { s.GCCycles++ }, changeAfter + heapPollInterval/2},
		"memory is freed":     {func(s *memstats.Stats) { s.UsedBytes = 0 }, changeAfter + heapPollInterval/2},
		"no collection":       {func(*memstats.Stats) {}, maxCycleWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			heap := newHeapAboveLimit()
			p := newProcessors(heap.read)
			if waited := compute(t, p, heap, "flood") + compute(t, p, heap, "shop"); waited > 0 {
				t.Errorf("%s: the first computations of two flows waited %v", name, waited)
			}
			time.AfterFunc(changeAfter, func() { heap.change(c.change) })
			if waited := compute(t, p, heap, "flood"); waited != c.want {
				t.Errorf("%s: waited %v, want %v", name, waited, c.want)
			}
			if got := time.Duration(p.pacer.waited.Load()); got != c.want {
				t.Errorf("%s: counted a wait of %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestAllocationPacer_DelaysNothingWithinLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		heap := &fakeHeap{}
		p := newProcessors(heap.read)
		for range 3 {
			if waited := compute(t, p, heap, "shop"); waited > 0 {
				t.Errorf("waited %v", waited)
			}
			<-time.After(heapPollInterval)
		}
	})
}

func TestAllocationPacer_TimeoutFreesSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		heap := newHeapAboveLimit()
		p := newProcessors(heap.read)
		compute(t, p, heap, "flood")
		for range 1000 { // more than any machine has slots
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, err := p.acquire(ctx, "flood", computesScript)
			cancel()
			if session.CodeOf(err) != session.CodeOverloaded {
				t.Fatalf("got %v, want overloaded", err)
			}
		}
		heap.change(func(s *memstats.Stats) { s.GCCycles++ })
		if waited := compute(t, p, heap, "flood"); waited > 0 {
			t.Errorf("waited %v after the collection", waited)
		}
	})
}
