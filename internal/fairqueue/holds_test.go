package fairqueue_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// holdingFlows sends requests with a timeout of 4 s. It needs a synctest bubble.
type holdingFlows struct {
	slots   *fairqueue.Semaphore
	callers sync.WaitGroup
}

// holdCounts are the results of one call of holdingFlows.repeat.
type holdCounts struct{ served, rejected atomic.Int64 }

func newHoldingFlows() *holdingFlows {
	return &holdingFlows{slots: fairqueue.NewSemaphore(3, "scripts").WithLongHolds()}
}

// repeat adds callers of a flow, which each hold a slot again and again until ctx is done.
func (f *holdingFlows) repeat(ctx context.Context, flow string, callers int, hold time.Duration) *holdCounts {
	counts := &holdCounts{}
	for range callers {
		f.callers.Go(func() {
			for ; ctx.Err() == nil; <-time.After(time.Millisecond) {
				request, cancel := context.WithTimeout(context.Background(), 4*time.Second)
				release, err := f.slots.Acquire(request, flow)
				cancel()
				if err != nil {
					counts.rejected.Add(1)
					continue
				}
				<-time.After(hold)
				release()
				counts.served.Add(1)
			}
		})
	}
	return counts
}

func TestLongHolds_ShortOnesPassManyFlows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newHoldingFlows()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		locks := f.repeat(ctx, "shop", 5, 100*time.Microsecond)
		<-time.After(time.Second)
		for i := range 16 {
			f.repeat(ctx, fmt.Sprint("slow", i), 1, time.Second)
		}
		<-time.After(10 * time.Second)
		newLocks := f.repeat(ctx, "blog", 1, 100*time.Microsecond)
		f.callers.Wait()
		for name, c := range map[string]*holdCounts{"shop": locks, "blog": newLocks} {
			if served, rejected := c.served.Load(), c.rejected.Load(); served < 150 || rejected > 0 {
				t.Errorf("%s: served %d and rejected %d requests, want at least 150 and 0", name, served, rejected)
			}
		}
	})
}

func TestLongHolds_KeepTheirTurnBesideShortOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newHoldingFlows()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		for i := range 4 {
			f.repeat(ctx, fmt.Sprint("busy", i), 10, 5*time.Millisecond)
		}
		slow := f.repeat(ctx, "reports", 1, time.Second)
		f.callers.Wait()
		if served, rejected := slow.served.Load(), slow.rejected.Load(); served < 14 || rejected > 0 {
			t.Errorf("served %d and rejected %d long requests, want at least 14 and 0", served, rejected)
		}
	})
}

func TestLongHolds_OneSlowRequestDoesNotDemoteItsFlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newHoldingFlows()
		release, err := f.slots.Acquire(t.Context(), "shop")
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
		release()

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		for i := range 3 {
			f.repeat(ctx, fmt.Sprint("slow", i), 1, 200*time.Millisecond)
		}
		for i := range 6 {
			f.repeat(ctx, fmt.Sprint("busy", i), 1, 5*time.Millisecond)
		}
		locks := f.repeat(ctx, "shop", 3, 200*time.Microsecond)
		f.callers.Wait()
		if served, rejected := locks.served.Load(), locks.rejected.Load(); served < 300 || rejected > 0 {
			t.Errorf("served %d and rejected %d quick requests, want at least 300 and 0", served, rejected)
		}
	})
}
