package batching_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

func newCoalescer[T any](maxInFlight int, query func(int) (T, error)) *batching.QueryCoalescer[T] {
	return batching.NewQueryCoalescer(batching.CoalescerConfig[T]{MaxInFlight: maxInFlight, Query: query})
}

// The query must start after the call.
func TestCoalescer_LoneCallerQueriesImmediately(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const way = time.Millisecond
		r := newCoalescer(4, func(int) (time.Time, error) {
			startedAt := time.Now()
			time.Sleep(way)
			return startedAt, nil
		})
		for range 10 {
			called := time.Now()
			startedAt, err := r.Wait(t.Context())
			if took := time.Since(called); err != nil || startedAt.Before(called) || took != way {
				t.Errorf("got %v after %v, %v; want a result after %v", startedAt, took, err, way)
			}
			time.Sleep(way)
		}
	})
}

// No result predates its call, even if other callers gave up meanwhile.
func TestCoalescer_QueryStartsAfterCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newCoalescer(4, func(int) (time.Time, error) {
			startedAt := time.Now()
			time.Sleep(time.Millisecond)
			return startedAt, nil
		})
		var all sync.WaitGroup
		for i := range 30 {
			all.Go(func() {
				for range 100 {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*100*time.Microsecond)
					called := time.Now()
					if startedAt, err := r.Wait(ctx); err == nil && startedAt.Before(called) {
						t.Errorf("a query at %v served a call at %v", startedAt, called)
					}
					cancel()
				}
			})
		}
		all.Wait()
		if _, err := r.Wait(t.Context()); err != nil {
			t.Error(err)
		}
		synctest.Wait() // the query goroutine has exited
	})
}

// Callers of a slow query return when they time out, and the others still get its result.
func TestCoalescer_CallerTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newCoalescer(1, func(int) (int, error) {
			time.Sleep(time.Second)
			return 7, nil
		})
		var all sync.WaitGroup
		for i := range 4 { // the first starts a query, and the others wait for the next
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				defer cancel()
				began := time.Now()
				_, err := r.Wait(ctx)
				if took := time.Since(began); session.CodeOf(err) != session.CodeNoQuorum || took != 300*time.Millisecond {
					t.Errorf("caller %d: got %v after %v, want no quorum after 300ms", i, err, took)
				}
			})
			all.Go(func() {
				if result, err := r.Wait(t.Context()); err != nil || result != 7 {
					t.Errorf("caller %d: got %d, %v", i, result, err)
				}
			})
			time.Sleep(time.Duration(i) * 50 * time.Millisecond)
		}
		all.Wait()
	})
}

// Callers arrive at a fixed interval while queries take roundTrip.
func TestCoalescer_OverlapsOnlySlowQueries(t *testing.T) {
	t.Parallel()
	const callers, overlap = 100, batching.OverlapAfter
	for name, test := range map[string]struct {
		interval, roundTrip       time.Duration
		maxInFlight               int
		wantInFlight, wantQueries int64         // the most at once; the most in all
		wantMaxLag                time.Duration // of a query's start behind a call
	}{
		"short round trip": {overlap / 10, overlap / 2, 8, 1, callers/5 + 2, overlap / 2},
		"long round trip":  {overlap, 3*overlap + 1, 8, 4, callers, 0},
		"many callers":     {overlap / 10, 3*overlap + 1, 8, 4, callers/10 + 1, overlap},
		"at the limit":     {overlap, 10 * overlap, 2, 2, callers/5 + 2, 10 * overlap},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var inFlight, mostInFlight, queries, served atomic.Int64
				c := newCoalescer(test.maxInFlight, func(n int) (time.Time, error) {
					started := time.Now()
					queries.Add(1)
					served.Add(int64(n))
					mostInFlight.Store(max(inFlight.Add(1), mostInFlight.Load()))
					defer inFlight.Add(-1)
					time.Sleep(test.roundTrip)
					return started, nil
				})
				var all sync.WaitGroup
				for range callers {
					all.Go(func() {
						called := time.Now()
						if started, err := c.Wait(t.Context()); err != nil || started.Sub(called) > test.wantMaxLag {
							t.Errorf("the query started after %v, %v; want at most %v", started.Sub(called), err, test.wantMaxLag)
						}
					})
					time.Sleep(test.interval)
				}
				all.Wait()
				if mostInFlight.Load() != test.wantInFlight || queries.Load() > test.wantQueries || served.Load() != callers {
					t.Errorf("%d queries served %d callers, %d at once; want at most %d for %d, %d at once",
						queries.Load(), served.Load(), mostInFlight.Load(), test.wantQueries, callers, test.wantInFlight)
				}
			})
		})
	}
}

func TestCoalescer_AbandonedCallsDisplaceNoCaller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const election, abandoned = time.Second, 70_000
		c := newCoalescer(1, func(int) (int, error) {
			time.Sleep(election)
			return 7, nil
		})
		for range abandoned {
			ctx, cancel := context.WithTimeout(t.Context(), time.Microsecond)
			c.Wait(ctx)
			cancel()
		}
		if result, err := c.Wait(t.Context()); err != nil || result != 7 {
			t.Errorf("got %d, %v; want 7", result, err)
		}
	})
}
