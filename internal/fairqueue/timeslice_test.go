package fairqueue_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// Each request waits behind the one before. The first finds a free slot, and the last has no backlog behind it.
func TestSemaphore_BacklogPausesAfterEachTimeSlice(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		requests    int
		hold, pause time.Duration
		want        int
	}{
		"idle node":      {requests: 23, hold: ms, want: 20},
		"busy node":      {requests: 23, hold: ms, pause: 20 * ms, want: 4},
		"paused process": {requests: 23, hold: ms, pause: time.Second, want: 2},
		"cheap requests": {requests: 100, hold: 10 * time.Microsecond},
		"no backlog":     {requests: 3, hold: 30 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			pauses := 0
			slots := fairqueue.NewTimeSlicedSlot(func() {
				pauses++
				time.Sleep(c.pause)
			})
			var requests sync.WaitGroup
			for range c.requests {
				requests.Go(func() {
					release, err := slots.Acquire(t.Context(), "shop")
					if err != nil {
						t.Error(err)
						return
					}
					defer release()
					time.Sleep(c.hold)
				})
			}
			requests.Wait()
			if pauses != c.want {
				t.Errorf("%s: got %d pauses, want %d", name, pauses, c.want)
			}
		})
	}
}

// Time is simulated.
func TestCheckpoint_PausesLessOftenOnBusyNode(t *testing.T) {
	t.Parallel()
	for pause, want := range map[time.Duration]int{0: 100, 17 * time.Millisecond: 20, time.Second: 10} {
		synctest.Test(t, func(t *testing.T) {
			pauses := 0
			checkpoint := fairqueue.NewCheckpoint(func() {
				pauses++
				time.Sleep(pause)
			})
			for range 1000 {
				time.Sleep(100 * time.Microsecond)
				checkpoint()
			}
			if pauses != want {
				t.Errorf("a computation of 100 ms had %d pauses of %v, want %d", pauses, pause, want)
			}
		})
	}
}

func TestSemaphore_WaitForProcessorReplacesPause(t *testing.T) {
	t.Parallel()
	for waited, want := range map[time.Duration]int{0: 1, 5 * time.Millisecond: 0} {
		synctest.Test(t, func(t *testing.T) {
			pauses := 0
			fairqueue.NewTimeSlicedSlot(func() { pauses++ }).ContinueUsedSlice(waited)
			if pauses != want {
				t.Errorf("after a wait of %v: got %d pauses, want %d", waited, pauses, want)
			}
		})
	}
}
