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

// addBacklogs gives further queues a long backlog, until ctx is done. It must run in a synctest bubble.
func addBacklogs(ctx context.Context, c *fairqueue.Contention, queues int) {
	for range queues {
		slots := fairqueue.NewTimeSlicedSlot(func() {})
		slots.SetContention(c)
		for range 100 {
			go func() { _, _ = slots.Acquire(ctx, "flood") }() // the first one keeps the slot
		}
	}
	synctest.Wait()
}

func TestFloodReduction_FollowsBacklogsOfProcess(t *testing.T) { // not parallel: other tests' backlogs would count
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(24 * time.Hour) // no stall of an earlier test is recent
		ctx, stop := context.WithCancel(t.Context())
		for range 6 {
			slots := fairqueue.NewSemaphore(1, "pipelines").WithTimeSlices()
			for range 100 {
				go func() { _, _ = slots.Acquire(ctx, "flood") }() // the first one keeps the slot
			}
		}
		synctest.Wait()
		during := fairqueue.FloodReduction()
		stop()
		synctest.Wait()
		if after := fairqueue.FloodReduction(); during != 1 || after != 0 {
			t.Errorf("got %v during the floods and %v after them, want 1 and 0", during, after)
		}
	})
}

// Time is simulated. The second pass through the run queue is a rest, which exceeds its limit by 16 ms.
func TestTurns_ManyBacklogsStartLessInEachPass(t *testing.T) {
	t.Parallel()
	const perSlice = 16
	for name, c := range map[string]struct {
		otherQueues, waiting int
		isUnauthenticated    bool
		least, most          int64
	}{
		"one queue":     {otherQueues: 0, waiting: 500, least: 84, most: 84},
		"one flood":     {otherQueues: 2, waiting: 500, least: 84, most: 84},
		"five queues":   {otherQueues: 4, waiting: 500, least: 24, most: 32},
		"many floods":   {otherQueues: 9, waiting: 500, least: 1, most: 1},
		"short bursts":  {otherQueues: 9, waiting: 15}, // all have started after the first pass
		"busy client":   {otherQueues: 9, waiting: 100, least: 8, most: 16},
		"without a key": {otherQueues: 9, waiting: 100, isUnauthenticated: true, least: 1, most: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var contention fairqueue.Contention
			addBacklogs(t.Context(), &contention, c.otherQueues)
			passed := make(chan struct{})
			defer close(passed)
			turns := fairqueue.NewPoolWithOneSlot(fairqueue.TurnsConfig{PerSlice: perSlice}, c.isUnauthenticated)
			turns.SetScheduler(fairqueue.SchedulerWithCPUs(1, func() { <-passed }))
			turns.SetContention(&contention)
			var started atomic.Int64
			for range c.waiting {
				go func() {
					if turns.Take(context.Background(), "shop", nil) == nil {
						started.Add(1)
					}
				}()
			}
			for _, pass := range []time.Duration{64 * time.Millisecond, 17 * time.Millisecond} {
				time.Sleep(pass)
				started.Store(0)
				select {
				case passed <- struct{}{}:
				default:
				}
				synctest.Wait()
			}
			if got := started.Load(); got < c.least || got > c.most {
				t.Errorf("%s: %d computations have started after the rest, want %d to %d", name, got, c.least, c.most)
			}
		})
	}
}

// countPauses sends requests of the flow "shop" through a new queue. Each takes a tenth of a time slice, and each pause
// 20 ms. It must run in a synctest bubble.
func countPauses(t *testing.T, c *fairqueue.Contention, requests int) (pauses int) {
	slots := fairqueue.NewTimeSlicedSlot(func() {
		pauses++
		time.Sleep(20 * time.Millisecond)
	})
	slots.SetContention(c)
	var callers sync.WaitGroup
	for range requests {
		callers.Go(func() {
			release, err := slots.Acquire(t.Context(), "shop")
			if err != nil {
				t.Error(err)
				return
			}
			defer release()
			time.Sleep(100 * time.Microsecond)
		})
	}
	callers.Wait()
	return pauses
}

func TestSemaphore_ManyBacklogsPauseMoreOften(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ otherQueues, requests, least, most int }{
		"one flood":   {otherQueues: 2, requests: 216, least: 3, most: 5},
		"many floods": {otherQueues: 9, requests: 216, least: 195, most: 200},
		"short burst": {otherQueues: 9, requests: 16, least: 0, most: 1},
		"busy client": {otherQueues: 9, requests: 116, least: 10, most: 15},
	} {
		synctest.Test(t, func(t *testing.T) {
			var contention fairqueue.Contention
			addBacklogs(t.Context(), &contention, c.otherQueues)
			if pauses := countPauses(t, &contention, c.requests); pauses < c.least || pauses > c.most {
				t.Errorf("%s: got %d pauses, want %d to %d", name, pauses, c.least, c.most)
			}
			if got := contention.Queues(); got != int64(c.otherQueues) {
				t.Errorf("%s: %d queues count after the backlog has been served, want %d", name, got, c.otherQueues)
			}
		})
	}
}

func TestSemaphore_PeakInOneQueueMarksFloodInOthersForAWhile(t *testing.T) {
	t.Parallel()
	for after, wantFlood := range map[time.Duration]bool{0: true, 10 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			var contention fairqueue.Contention
			addBacklogs(t.Context(), &contention, 9)
			countPauses(t, &contention, 140)
			<-time.After(after)
			if pauses := countPauses(t, &contention, 116); (pauses > 90) != wantFlood {
				t.Errorf("after %v: got %d pauses, want those of a flood: %t", after, pauses, wantFlood)
			}
		})
	}
}

// Time is simulated. The slot's first pass through the run queue takes 64 ms.
func TestTurns_BusyClientKeepsPartOfMinimumRate(t *testing.T) {
	t.Parallel()
	const perSlice = 128
	// After the holder, a client gets an eighth of the minimum rate, and an eighth of a slice.
	for isUnauthenticated, want := range map[bool]int64{false: 1 + 2*perSlice/8, true: 1} {
		synctest.Test(t, func(t *testing.T) {
			var contention fairqueue.Contention
			addBacklogs(t.Context(), &contention, 9)
			passed := make(chan struct{})
			defer close(passed)
			turns := fairqueue.NewPoolWithOneSlot(fairqueue.TurnsConfig{PerSlice: perSlice}, isUnauthenticated)
			turns.SetScheduler(fairqueue.SchedulerWithCPUs(1, func() { <-passed }))
			turns.SetContention(&contention)
			var started atomic.Int64
			for range 100 {
				go func() {
					if turns.Take(context.Background(), "shop", nil) == nil {
						started.Add(1)
					}
				}()
			}
			<-time.After(64 * time.Millisecond)
			passed <- struct{}{}
			synctest.Wait()
			if got := started.Load(); got != want {
				t.Errorf("unauthenticated: %t: %d computations have started, want %d",
					isUnauthenticated, got, want)
			}
		})
	}
}

func TestContention_EndsWithCanceledRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var contention fairqueue.Contention
		ctx, cancel := context.WithCancel(t.Context())
		addBacklogs(ctx, &contention, 4)
		during := contention.Queues()
		cancel()
		synctest.Wait()
		if after := contention.Queues(); during != 4 || after != 0 {
			t.Errorf("got %d queues with a backlog and then %d, want 4 and 0", during, after)
		}
	})
}

// Time is simulated. One pass through the run queue takes firstPass, and each further one 4 ms.
func TestTurns_LongPassReducesFloodForAWhile(t *testing.T) {
	t.Parallel()
	const pass, long = 4 * time.Millisecond, 110 * time.Millisecond
	for name, c := range map[string]struct {
		firstPass, after time.Duration
		waiting, later   int
		wantReduced      bool
	}{
		"short pass":          {firstPass: 90 * time.Millisecond, waiting: 400, later: 2000},
		"long pass":           {firstPass: long, waiting: 400, later: 2000, wantReduced: true},
		"soon after":          {firstPass: long, waiting: 400, later: 2000, after: time.Second, wantReduced: true},
		"long after":          {firstPass: long, waiting: 400, later: 2000, after: 10 * time.Second},
		"stall of a burst":    {firstPass: time.Minute, waiting: 200, later: 2000},
		"burst after a stall": {firstPass: long, waiting: 400, later: 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			var passes atomic.Int64
			turns := fairqueue.NewTurnsWithOneSlot(fairqueue.TurnsConfig{PerSlice: 16})
			turns.SetScheduler(fairqueue.SchedulerWithCPUs(1, func() {
				if passes.Add(1) == 2 { // the first belongs to the goroutine that has found the slot free
					time.Sleep(c.firstPass - pass)
				}
				time.Sleep(pass)
			}))
			turns.SetContention(new(fairqueue.Contention))
			takeTurns(t, turns, c.waiting)
			time.Sleep(c.after)
			passes.Store(2)
			takeTurns(t, turns, c.later)
			if got := int(passes.Load() - 2); (got > c.later*2/3) != c.wantReduced {
				t.Errorf("%s: %d turns took %d passes, want them reduced: %v", name, c.later, got, c.wantReduced)
			}
		})
	}
}

func takeTurns(t *testing.T, turns *fairqueue.Turns, n int) {
	var requests sync.WaitGroup
	for range n {
		requests.Go(func() {
			if err := turns.Take(context.Background(), "shop", nil); err != nil {
				t.Error(err)
			}
		})
	}
	requests.Wait()
}
