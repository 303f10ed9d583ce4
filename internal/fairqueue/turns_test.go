package fairqueue_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

func TestTurns_BacklogPassesRunQueueOncePerSlice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const perSlice, slices = 4, 3
		turns := fairqueue.NewTurnsWithOneSlot(fairqueue.TurnsConfig{PerSlice: perSlice})
		var started, passes atomic.Int64
		pass := make(chan struct{})
		var flood sync.WaitGroup
		for range perSlice*slices + 1 {
			flood.Go(func() {
				err := turns.Take(t.Context(), "shop", func() {
					passes.Add(1)
					<-pass
				})
				if err != nil {
					t.Error(err)
				}
				started.Add(1)
			})
		}
		for slice := range int64(slices + 1) {
			synctest.Wait()
			if started.Load() != slice*perSlice || passes.Load() != slice+1 {
				t.Errorf("%d computations have started before pass %d, want %d before pass %d",
					started.Load(), passes.Load(), slice*perSlice, slice+1)
			}
			pass <- struct{}{}
		}
		flood.Wait()
	})
}

// Time is simulated. A hundred computations arrive in a second, several times what the slot starts.
func TestTurns_AdmitsAllRejectsOnlyAtDeadline(t *testing.T) {
	t.Parallel()
	const timeout = 5 * time.Second
	for _, admitsAll := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			turns := fairqueue.NewTurnsWithOneSlot(fairqueue.TurnsConfig{PerSlice: 1, AdmitsAll: admitsAll})
			var rejected, rejectedEarly atomic.Int64
			var callers sync.WaitGroup
			for range 400 {
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					if turns.Take(ctx, "shop", func() { time.Sleep(time.Second) }) == nil {
						return
					}
					rejected.Add(1)
					if ctx.Err() == nil {
						rejectedEarly.Add(1)
					}
				})
				time.Sleep(10 * time.Millisecond)
			}
			callers.Wait()
			if rejected.Load() == 0 || (rejectedEarly.Load() == 0) != admitsAll {
				t.Errorf("AdmitsAll %t: %d were rejected, %d of them early", admitsAll, rejected.Load(), rejectedEarly.Load())
			}
		})
	}
}

// Time is simulated. Other work makes each pass through the run queue long.
func TestTurns_SlowPassStartsSeveralComputations(t *testing.T) {
	t.Parallel()
	const perSlice, ms = 16, time.Millisecond
	for pass, further := range map[time.Duration]int64{ms: 0, 20 * ms: 5, time.Hour: perSlice} {
		synctest.Test(t, func(t *testing.T) {
			turns := fairqueue.NewTurnsWithOneSlot(fairqueue.TurnsConfig{PerSlice: perSlice})
			var started atomic.Int64
			passed := make(chan struct{})
			defer close(passed)
			for range 10 * perSlice {
				go func() {
					if turns.Take(context.Background(), "shop", func() { <-passed }) == nil {
						started.Add(1)
					}
				}()
			}
			time.Sleep(pass)
			passed <- struct{}{}
			synctest.Wait()
			if got, want := started.Load(), perSlice+further; got != want {
				t.Errorf("%d computations have started after a pass of %v, want %d", got, pass, want)
			}
		})
	}
}

// Time is simulated.
func TestTurns_BacklogRestsOnlyOnBusyNode(t *testing.T) {
	t.Parallel()
	const ms, busy = time.Millisecond, 300 * time.Microsecond
	normal := fairqueue.TurnsConfig{PerSlice: 16}
	cheap := fairqueue.TurnsConfig{PerSlice: 16, MaxCost: ms / 10}
	for name, c := range map[string]struct {
		config     fairqueue.TurnsConfig
		waited     time.Duration // for a processor
		hasBacklog bool
		pause      time.Duration
		want       time.Duration // in whole milliseconds, rounded up
	}{
		"within the slice":     {normal, ms / 2, true, busy, 0},
		"short slice":          {normal, ms, true, busy, ms},
		"long slice":           {normal, 10 * ms, true, busy, 10 * ms},
		"idle node":            {normal, 10 * ms, true, 0, 0},
		"stopped process":      {normal, time.Second, true, busy, 200 * ms},
		"flow without backlog": {normal, 10 * ms, false, busy, ms},
		"work of other flows":  {cheap, 10 * ms, true, busy, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			fairqueue.NewTurnsWithOneSlot(c.config).ContinueSlice(c.waited, c.hasBacklog, func() { time.Sleep(c.pause) })
			if got := (time.Since(began) + ms - 1).Truncate(ms); got != c.want {
				t.Errorf("%s: got a rest of %v, want %v", name, got, c.want)
			}
		})
	}
}
