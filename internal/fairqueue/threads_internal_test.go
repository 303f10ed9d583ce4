package fairqueue

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFloodMonitor_AddsThreadsOnlyForFloods(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type load struct {
			reduction float64
			slowPolls int // of every four
		}
		var current atomic.Pointer[load]
		var hasSpare atomic.Bool
		current.Store(&load{})
		polls := 0
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go floodMonitor{
			pause: func() {
				polls++
				if polls%4 < current.Load().slowPolls {
					<-time.After(slowPoll)
				}
			},
			reduction: func() float64 { return current.Load().reduction },
			setSpare:  hasSpare.Store,
		}.run(ctx)
		for _, step := range []struct {
			name  string
			load  load
			lasts time.Duration
			want  bool
		}{
			{"idle", load{}, time.Minute, false},
			{"several floods begin", load{reduction: 0.3}, floodPollInterval, true},
			{"they seem to end", load{}, spareThreadsTime - time.Second, true},
			{"they have ended", load{}, time.Second, false},
			{"a busy node", load{slowPolls: 3}, time.Minute, false},
			{"a congested run queue", load{slowPolls: 4}, time.Second, true},
		} {
			current.Store(&step.load)
			<-time.After(step.lasts)
			synctest.Wait()
			if got := hasSpare.Load(); got != step.want {
				t.Errorf("%s: has spare threads: %t, want %t", step.name, got, step.want)
			}
		}
		cancel()
		<-time.After(slowPoll)
		synctest.Wait()
		if hasSpare.Load() {
			t.Error("the spare threads outlast the context")
		}
	})
}

// The tests that change GOMAXPROCS are not parallel.

func TestSpareThreads_DoNotCountAsProcessors(t *testing.T) {
	cpus := runtime.NumCPU()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cpus))
	processContention.threads.setSpare(true)
	processContention.threads.setSpare(true)
	if threads, processors := runtime.GOMAXPROCS(0), Processors(); threads != cpus+spareThreads || processors != cpus {
		t.Errorf("got %d threads and %d processors, want %d and %d", threads, processors, cpus+spareThreads, cpus)
	}
	processContention.threads.setSpare(false)
	if threads, processors := runtime.GOMAXPROCS(0), Processors(); threads > cpus || processors != threads {
		t.Errorf("afterwards: got %d threads and %d processors, want at most %d of both", threads, processors, cpus)
	}
}

// A CPU limit lowers GOMAXPROCS. This test raises it instead, which also works with one CPU.
func TestSpareThreads_AreNotAddedToOtherGOMAXPROCS(t *testing.T) {
	want := runtime.NumCPU() + 1
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(want))
	for _, isWanted := range []bool{true, false} {
		processContention.threads.setSpare(isWanted)
		if got := runtime.GOMAXPROCS(0); got != want {
			t.Errorf("after setSpare(%t): got %d threads, want %d", isWanted, got, want)
		}
	}
}

func TestAwaitFreeProcessor_WaitsOnlyBesideSpareThreads(t *testing.T) {
	t.Parallel()
	const forever = time.Hour
	for name, c := range map[string]struct {
		processors    int64
		busyFor, want time.Duration
	}{
		"no spare threads":    {processors: 0, busyFor: forever, want: 0},
		"a free processor":    {processors: 2, busyFor: 0, want: 0},
		"one becomes free":    {processors: 2, busyFor: 3 * time.Millisecond, want: 3 * time.Millisecond},
		"none ever gets free": {processors: 2, busyFor: forever, want: maxProcessorWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l threadLimit
			l.processors.Store(c.processors)
			began := time.Now()
			l.awaitFreeProcessor(func() int64 {
				if time.Since(began) < c.busyFor {
					return 3
				}
				return 2
			})
			if got := time.Since(began); got < c.want || got >= c.want+processorPollInterval {
				t.Errorf("%s: waited %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestAwaitFreeProcessor_PausesDoNotCountEachOther(t *testing.T) {
	t.Parallel()
	var l threadLimit
	l.processors.Store(2)
	var polling atomic.Int64
	var pauses sync.WaitGroup
	for range 50 {
		pauses.Go(func() {
			l.awaitFreeProcessor(func() int64 {
				defer polling.Add(-1)
				if n := polling.Add(1); n > 1 {
					t.Errorf("%d pauses poll at once", n)
				}
				runtime.Gosched()
				return 1
			})
		})
	}
	pauses.Wait()
}

func TestBusyGoroutines_CountsRunnableOnes(t *testing.T) {
	const spinning = 20
	var stop atomic.Bool
	var spinners sync.WaitGroup
	defer spinners.Wait()
	defer stop.Store(true)
	for range spinning {
		spinners.Go(func() {
			for !stop.Load() {
				runtime.Gosched()
			}
		})
	}
	var most int64 // a goroutine that is between two queues is not counted
	for range 100 {
		most = max(most, busyGoroutines())
	}
	if most < spinning/2 {
		t.Errorf("got at most %d busy goroutines, want about %d", most, spinning)
	}
}
