package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// tally counts the requests of a run.
type tally struct {
	sent      atomic.Int64
	byOutcome [outcomes]atomic.Int64
}

func (t *tally) call(ctx context.Context, c *caller) {
	t.sent.Add(1)
	result := c.call(ctx)
	if ctx.Err() == nil { // otherwise the benchmark has closed the connection
		t.byOutcome[result].Add(1)
	}
}

// hammer makes each caller send its next request as soon as it has a reply, until ctx is done.
func (t *tally) hammer(ctx context.Context, callers []*caller) {
	var wait sync.WaitGroup
	for _, c := range callers {
		wait.Go(func() {
			for ctx.Err() == nil {
				t.call(ctx, c)
			}
		})
	}
	wait.Wait()
}

// offer starts requests at a fixed rate per second, until ctx is done. A request that finds all callers busy is
// dropped, as by an application whose connection pool is exhausted.
func (t *tally) offer(ctx context.Context, callers []*caller, rate float64) {
	var wait sync.WaitGroup
	defer wait.Wait()
	arrivals := make(chan struct{})
	defer close(arrivals)
	for _, c := range callers {
		wait.Go(func() {
			for range arrivals {
				t.call(ctx, c)
			}
		})
	}
	ticker := time.NewTicker(2 * time.Millisecond)
	defer ticker.Stop()
	for begin, n := time.Now(), 0; ctx.Err() == nil; <-ticker.C {
		for due := int(time.Since(begin).Seconds() * rate); n < due; n++ {
			select {
			case arrivals <- struct{}{}:
			default:
			}
		}
	}
}

// ratesDuring returns the requests sent and served per second during the next d.
func (t *tally) ratesDuring(ctx context.Context, d time.Duration) (sent, succeeded float64, err error) {
	begin, sentBefore, servedBefore := time.Now(), t.sent.Load(), t.byOutcome[served].Load()
	err = sleep(ctx, d)
	seconds := time.Since(begin).Seconds()
	return float64(t.sent.Load()-sentBefore) / seconds, float64(t.byOutcome[served].Load()-servedBefore) / seconds, err
}
