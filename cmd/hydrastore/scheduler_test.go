package main

import (
	"context"
	"math"
	"runtime"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// schedulerHistory feeds a congestionTracker.
type schedulerHistory struct {
	tracker    congestionTracker
	fast, slow uint64
	now        time.Time
}

// play adds intervals with the same numbers of waits, and returns the result for the last one.
func (h *schedulerHistory) play(d time.Duration, fast, slow uint64) (congested bool) {
	for range d / congestionPollInterval {
		h.fast += fast
		h.slow += slow
		h.now = h.now.Add(congestionPollInterval)
		congested = h.tracker.observe(&metrics.Float64Histogram{
			Counts: []uint64{h.fast, h.slow}, Buckets: []float64{0, 0.003, math.Inf(1)},
		}, h.now)
	}
	return congested
}

func TestCongestionTracker_NeedsManySlowWaits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		d          time.Duration
		fast, slow uint64 // per interval
		want       bool
	}{
		"idle":                      {d: time.Minute},
		"busy, with 1 % slow waits": {d: time.Minute, fast: 990, slow: 10},
		"quiet, with one delay":     {d: congestionPollInterval, fast: 5, slow: 3},
		"a flood's first interval":  {d: congestionPollInterval, fast: 80, slow: 30, want: true},
		"slight but lasting":        {d: time.Second, fast: 50, slow: 2, want: true},
	} {
		var h schedulerHistory
		if got := h.play(c.d, c.fast, c.slow); got != c.want {
			t.Errorf("%s: congested is %v, want %v", name, got, c.want)
		}
	}
}

func TestCongestionTracker_OutlastsCongestionAndForgetsCalm(t *testing.T) {
	t.Parallel()
	var h schedulerHistory
	h.play(time.Hour, 1000, 0)
	if !h.play(time.Second, 80, 30) {
		t.Error("an hour of calm hides the congestion")
	}
	if !h.play(9*time.Second, 100, 0) {
		t.Error("the oversubscription ends 9 s after the congestion")
	}
	if h.play(3*time.Second, 100, 0) {
		t.Error("the oversubscription continues 12 s after the congestion")
	}
}

// Not parallel, because it changes GOMAXPROCS.
func TestTuneScheduler_AddsThreadsButNoSlots(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	cpus := runtime.NumCPU()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cpus))
	var work sync.WaitGroup
	defer work.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	work.Go(func() { tuneScheduler(ctx) })
	for range 16 * cpus {
		work.Go(func() {
			for ctx.Err() == nil {
				for began := time.Now(); time.Since(began) < 500*time.Microsecond; {
				}
				runtime.Gosched()
			}
		})
	}
	testutil.Eventually(t, "GOMAXPROCS exceeds the CPUs", func() bool { return runtime.GOMAXPROCS(0) > cpus })
	if got := fairqueue.Processors(); got != cpus {
		t.Errorf("slots are sized for %d processors, want %d", got, cpus)
	}
}
