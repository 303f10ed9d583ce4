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
	"github.com/hydrastore/hydrastore/session"
)

// work holds a slot for 100 ms, within a timeout of 4 s. It returns the time until it got the slot or the error.
func work(ctx context.Context, s *fairqueue.Semaphore, flow string) (waited time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	began := time.Now()
	release, err := s.Acquire(ctx, flow)
	waited = time.Since(began)
	if err == nil {
		time.Sleep(100 * time.Millisecond)
		release()
	}
	return waited, err
}

// One flow offers ten times what its slots can do. They stay busy, the excess is rejected on arrival, and another flow
// never waits.
func TestSemaphore_Overload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := fairqueue.NewSemaphore(3, "scripts")
		var served, rejectedLate atomic.Int64
		var callers sync.WaitGroup
		for i := range 2000 { // 200 a second, of which two slots serve 20
			callers.Go(func() {
				switch waited, err := work(t.Context(), s, "flood"); {
				case err == nil:
					served.Add(1)
				case session.CodeOf(err) != session.CodeOverloaded:
					t.Errorf("got %v, want overloaded", err)
				case waited > 0 && i >= 200: // the first second includes the burst that arrives before a rate is known
					rejectedLate.Add(1)
				}
			})
			if i%40 == 0 {
				callers.Go(func() {
					if waited, err := work(t.Context(), s, "other"); waited > 0 || err != nil {
						t.Errorf("the other flow waited %v: %v", waited, err)
					}
				})
			}
			time.Sleep(5 * time.Millisecond)
		}
		callers.Wait()
		if served.Load() < 150 || rejectedLate.Load() > 0 {
			t.Errorf("served %d, want at least 150; rejected %d after waiting, want 0", served.Load(), rejectedLate.Load())
		}
	})
}

func TestSemaphore_LeavesHalfOfTheTimeToTheWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := fairqueue.NewSemaphore(1, "scripts")
		release, err := s.Acquire(t.Context(), "first")
		if err != nil {
			t.Fatal(err)
		}
		if waited, err := work(t.Context(), s, "second"); waited != 2*time.Second || err == nil {
			t.Errorf("got %v after %v, want an error after 2s", err, waited)
		}
		release()
		release()
		if _, err := s.Acquire(t.Context(), "third"); err != nil {
			t.Fatal(err)
		}
		if _, err := work(t.Context(), s, "fourth"); err == nil {
			t.Error("releasing twice added a slot")
		}
	})
}

// Under any arrivals and timeouts, the limit holds and no slot is lost.
func TestSemaphore_ConservesSlots(t *testing.T) {
	t.Parallel()
	const slots = 3
	s := fairqueue.NewSemaphore(slots, "scripts")
	var running atomic.Int64
	var callers sync.WaitGroup
	for i := range 20 {
		callers.Go(func() {
			for j := range 200 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(j%5)*50*time.Microsecond)
				release, err := s.Acquire(ctx, fmt.Sprint(i%5))
				cancel()
				if err != nil {
					continue
				}
				if running.Add(1) > slots {
					t.Error("too many at once")
				}
				running.Add(-1)
				release()
			}
		})
	}
	callers.Wait()
	done, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range slots {
		if _, err := s.Acquire(done, fmt.Sprint(i)); err != nil {
			t.Fatalf("a slot is lost: %v", err)
		}
	}
}

// The first requests of a burst are slow, because reading the others takes the processors.
func TestSemaphore_AdmitsBurstThatStartsSlowly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := fairqueue.NewSemaphore(1, "commands")
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		read := time.Now().Add(300 * time.Millisecond)
		var callers sync.WaitGroup
		for i := range 1000 {
			callers.Go(func() {
				release, err := s.Acquire(ctx, "shop")
				if err != nil {
					t.Errorf("request %d: %v", i, err)
					return
				}
				defer release()
				if time.Now().Before(read) {
					time.Sleep(20 * time.Millisecond)
				}
			})
			time.Sleep(300 * time.Microsecond)
		}
		callers.Wait()
	})
}

// Time is simulated.
func TestSemaphore_SlowFlowShedsNoBurstOfAnother(t *testing.T) {
	t.Parallel()
	for _, s := range []*fairqueue.Semaphore{fairqueue.NewSemaphore(2, "reads"), fairqueue.NewFlowLimit(1, "reads")} {
		synctest.Test(t, func(t *testing.T) {
			work := func(flow string, d time.Duration) error {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				release, err := s.Acquire(ctx, flow)
				if err != nil {
					return err
				}
				defer release()
				time.Sleep(d)
				return nil
			}
			var callers sync.WaitGroup
			for range 40 {
				callers.Go(func() { _ = work("shop", time.Second) }) // most are shed
				time.Sleep(100 * time.Millisecond)
			}
			for range 20 {
				callers.Go(func() {
					if err := work("blog", time.Millisecond); err != nil {
						t.Error(err)
					}
				})
			}
			callers.Wait()
		})
	}
}
