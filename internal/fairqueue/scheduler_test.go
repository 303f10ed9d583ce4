package fairqueue_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// Time is simulated. Each pause lasts until the connections that were started before it have been served, which costs
// twice the estimate.
func TestCostCheckpoint_OnlyOtherWorkExtendsSlices(t *testing.T) {
	t.Parallel()
	const estimate = 250 * time.Microsecond
	for name, c := range map[string]struct {
		cpus      float64
		otherWork time.Duration // CPU time in each pause
		want      int           // connections in a slice
	}{
		"one CPU":                 {cpus: 1, want: 6},
		"CPU limit":               {cpus: 0.3, want: 8},
		"CPU limit and busy node": {cpus: 0.3, otherWork: 30 * time.Millisecond, want: 40},
	} {
		synctest.Test(t, func(t *testing.T) {
			started, lastSlice := 0, 0
			checkpoint := fairqueue.NewCostCheckpointOn(fairqueue.SchedulerWithCPUs(c.cpus, func() {
				work := time.Duration(started)*2*estimate + c.otherWork
				time.Sleep(time.Duration(float64(work) / c.cpus))
				lastSlice = started
				started = 0
			}))
			for range 2000 {
				started++
				checkpoint(estimate)
			}
			if lastSlice < c.want || lastSlice > c.want+1 { // a slice ends with a whole connection
				t.Errorf("%s: got %d connections in a slice, want %d", name, lastSlice, c.want)
			}
		})
	}
}

// Time is simulated. The second pass through the run queue is a rest, which exceeds its limit by 16 ms.
func TestTurns_ExtensionFollowsCPUShareAndMinimumRateDoesNot(t *testing.T) {
	t.Parallel()
	const perSlice, forMinimumRate = 16, 4
	for cpus, sliceMS := range map[float64]int64{4: 5, 1: 5, 0.5: 3, 0: 2} {
		synctest.Test(t, func(t *testing.T) {
			passed := make(chan struct{})
			turns := fairqueue.NewTurnsWithOneSlot(fairqueue.TurnsConfig{PerSlice: perSlice})
			turns.SetScheduler(fairqueue.SchedulerWithCPUs(cpus, func() { <-passed }))
			defer close(passed)
			var started atomic.Int64
			for range 10 * perSlice {
				go func() {
					if turns.Take(context.Background(), "shop", nil) == nil {
						started.Add(1)
					}
				}()
			}
			for _, pass := range []time.Duration{time.Second, 17 * time.Millisecond} {
				time.Sleep(pass)
				started.Store(0)
				passed <- struct{}{}
				synctest.Wait()
			}
			if got, want := started.Load(), sliceMS*perSlice+forMinimumRate; got != want {
				t.Errorf("with %v CPUs, %d computations have started after the rest, want %d", cpus, got, want)
			}
		})
	}
}
