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

// TestALoneCallerIsAskedForAtOnce, by a question that began after the call.
func TestALoneCallerIsAskedForAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const way = time.Millisecond
		r := batching.NewRounds(10, func(int) (time.Time, error) {
			asked := time.Now()
			time.Sleep(way)
			return asked, nil
		})
		for range 10 {
			called := time.Now()
			asked, err := r.Wait(t.Context())
			if took := time.Since(called); err != nil || asked.Before(called) || took != way {
				t.Errorf("got %v after %v, %v; want an answer after %v", asked, took, err, way)
			}
			time.Sleep(way)
		}
	})
}

// TestNoAnswerIsOlderThanItsCaller, although others have given up meanwhile.
func TestNoAnswerIsOlderThanItsCaller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := batching.NewRounds(1000, func(int) (time.Time, error) {
			asked := time.Now()
			time.Sleep(time.Millisecond)
			return asked, nil
		})
		var all sync.WaitGroup
		for i := range 30 {
			all.Go(func() {
				for range 100 {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*100*time.Microsecond)
					called := time.Now()
					if asked, err := r.Wait(ctx); err == nil && asked.Before(called) {
						t.Errorf("a question of %v answers a call of %v", asked, called)
					}
					cancel()
				}
			})
		}
		all.Wait()
		if _, err := r.Wait(t.Context()); err != nil {
			t.Error(err)
		}
		synctest.Wait() // the goroutine that asks has ended
	})
}

// TestCallersOfASlowQuestionGiveUp when their time is over, and the others still get its answer.
func TestCallersOfASlowQuestionGiveUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := batching.NewRounds(10, func(int) (int, error) {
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
				if answer, err := r.Wait(t.Context()); err != nil || answer != 7 {
					t.Errorf("caller %d: got %d, %v", i, answer, err)
				}
			})
			time.Sleep(time.Duration(i) * 50 * time.Millisecond)
		}
		all.Wait()
	})
}

// TestACrowdSharesItsQuestions, although its members come back one after the other. Who comes alone after it waits for
// company once, and not for long.
func TestACrowdSharesItsQuestions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			crowd = 20
			way   = time.Millisecond
		)
		questions, answers := 0, 0
		r := batching.NewRounds(1000, func(callers int) (int, error) {
			questions++
			answers += callers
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
		if answers < questions*crowd*3/4 {
			t.Errorf("%d questions for %d calls of a crowd of %d", questions, answers, crowd)
		}
		for _, most := range []time.Duration{5 * way, way, way} {
			time.Sleep(time.Second)
			if took := wait(); took > most {
				t.Errorf("a lone caller waited %v, want at most %v", took, most)
			}
		}
	})
}

// TestAFullQueueWaitsForNoCompany: whoever comes is refused until the next question begins.
func TestAFullQueueWaitsForNoCompany(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			most = 8
			way  = time.Millisecond
		)
		var began []time.Time
		r := batching.NewRounds(most, func(int) (int, error) {
			began = append(began, time.Now())
			time.Sleep(way)
			return 0, nil
		})
		var all sync.WaitGroup
		for end := time.Now().Add(20 * way); time.Now().Before(end); time.Sleep(way / 10) {
			for range most {
				all.Go(func() { _, _ = r.Wait(t.Context()) })
			}
		}
		all.Wait()
		for i := range began[1:] {
			if pause := began[i+1].Sub(began[i]) - way; pause != 0 {
				t.Errorf("question %d waited %v for callers who were refused", i+1, pause)
			}
		}
	})
}

// TestNobodyWaitsLongForCompany, whatever questions and callers do: a question begins at most 4 ms after the one before
// has ended, if somebody waits for it.
func TestNobodyWaitsLongForCompany(t *testing.T) {
	t.Parallel()
	for _, most := range []int{5, 1000} {
		for seed := range uint64(5) {
			synctest.Test(t, func(t *testing.T) { crowds(t, most, rand.New(rand.NewPCG(seed, 0))) })
		}
	}
}

// question says when it was asked, and when the one before had ended.
type question struct{ before, asked time.Time }

func crowds(t *testing.T, most int, random *rand.Rand) {
	var (
		mu    sync.Mutex
		ended time.Time
	)
	below := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	ask := func(way time.Duration) (question, error) {
		mu.Lock()
		q := question{ended, time.Now()}
		mu.Unlock()
		time.Sleep(way)
		mu.Lock()
		defer mu.Unlock()
		ended = time.Now()
		if random.IntN(10) == 0 {
			return q, errors.New("no answer")
		}
		return q, nil
	}
	r := batching.NewRounds(most, func(int) (question, error) {
		return ask(time.Duration(below(3)) * time.Millisecond)
	})
	r.TryFirst(func(context.Context) (question, error) { return ask(time.Millisecond) })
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
		if waited := q.asked.Sub(free); waited < 0 || waited > 4*time.Millisecond {
			t.Errorf("a question began %v after it could", waited)
		}
	}
	var all sync.WaitGroup
	for range 10 { // crowds that come, stay for a while and leave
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
