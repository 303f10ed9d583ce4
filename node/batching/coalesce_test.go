package batching_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// The query must start after the call.
func TestCoalescer_LoneCallerQueriesImmediately(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const way = time.Millisecond
		r := batching.NewQueryCoalescer(10, func(int) (time.Time, error) {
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
		r := batching.NewQueryCoalescer(1000, func(int) (time.Time, error) {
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
		r := batching.NewQueryCoalescer(10, func(int) (int, error) {
			time.Sleep(time.Second)
			return 7, nil
		})
		var all sync.WaitGroup
		for i := range 4 { // the first begins a round, two wait for the next, the last comes when it is known to be slow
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

// Concurrent callers share queries although they return one by one. A later lone caller lingers once, briefly.
func TestCoalescer_SharesQueriesUnderLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			crowd = 20
			way   = time.Millisecond
		)
		queries, results := 0, 0
		r := batching.NewQueryCoalescer(1000, func(callers int) (int, error) {
			queries++
			results += callers
			time.Sleep(way)
			return 0, nil
		})
		wait := func() time.Duration {
			began := time.Now()
			if _, err := r.Wait(t.Context()); err != nil {
				t.Error(err)
			}
			return time.Since(began)
		}
		var all sync.WaitGroup
		for i := range crowd {
			all.Go(func() {
				for began := time.Now(); time.Since(began) < 100*way; time.Sleep(time.Duration(i) * way / crowd) {
					wait()
				}
			})
		}
		all.Wait()
		if results < queries*crowd*3/4 {
			t.Errorf("%d queries for %d calls of a crowd of %d", queries, results, crowd)
		}
		for _, limit := range []time.Duration{5 * way, way, way} {
			time.Sleep(time.Second)
			if took := wait(); took > limit {
				t.Errorf("a lone caller waited %v, want at most %v", took, limit)
			}
		}
	})
}

// With a full queue, new callers are rejected until the next query starts.
func TestCoalescer_FullQueueDoesNotLinger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			limit = 8
			way   = time.Millisecond
		)
		var began []time.Time
		r := batching.NewQueryCoalescer(limit, func(int) (int, error) {
			began = append(began, time.Now())
			time.Sleep(way)
			return 0, nil
		})
		var all sync.WaitGroup
		for end := time.Now().Add(20 * way); time.Now().Before(end); time.Sleep(way / 10) {
			for range limit {
				all.Go(func() { _, _ = r.Wait(t.Context()) })
			}
		}
		all.Wait()
		for i := range began[1:] {
			if pause := began[i+1].Sub(began[i]) - way; pause != 0 {
				t.Errorf("query %d waited %v for callers that were rejected", i+1, pause)
			}
		}
	})
}

// If a caller is waiting, a query starts at most 4 ms after the previous one has finished.
func TestCoalescer_LimitsLinger(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{5, 1000} {
		for seed := range uint64(5) {
			synctest.Test(t, func(t *testing.T) { runBursts(t, limit, rand.New(rand.NewPCG(seed, 0))) })
		}
	}
}

// queryTimes records when a query started and when the previous one finished.
type queryTimes struct{ before, started time.Time }

func runBursts(t *testing.T, limit int, random *rand.Rand) {
	var (
		mu    sync.Mutex
		ended time.Time
	)
	below := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	query := func(way time.Duration) (queryTimes, error) {
		mu.Lock()
		q := queryTimes{ended, time.Now()}
		mu.Unlock()
		time.Sleep(way)
		mu.Lock()
		defer mu.Unlock()
		ended = time.Now()
		if random.IntN(10) == 0 {
			return q, errors.New("no response")
		}
		return q, nil
	}
	r := batching.NewQueryCoalescer(limit, func(int) (queryTimes, error) {
		return query(time.Duration(below(3)) * time.Millisecond)
	})
	r.SetDirectQuery(func(context.Context) (queryTimes, error) { return query(time.Millisecond) })
	call := func() {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(below(1000))*time.Millisecond)
		defer cancel()
		called := time.Now()
		q, err := r.Wait(ctx)
		if err != nil {
			return
		}
		free := called
		if q.before.After(called) {
			free = q.before
		}
		if waited := q.started.Sub(free); waited < 0 || waited > 4*time.Millisecond {
			t.Errorf("a query began %v after it could", waited)
		}
	}
	var all sync.WaitGroup
	for range 10 { // bursts of callers that arrive, stay a while and leave
		calls := below(20)
		for range below(40) {
			all.Go(func() {
				for range calls {
					call()
				}
			})
		}
		time.Sleep(time.Duration(below(20)) * time.Millisecond)
	}
	all.Wait()
	call() // alone
	synctest.Wait()
}
