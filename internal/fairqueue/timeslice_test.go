package fairqueue_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// Each request waits behind the one before, so the flow has a backlog throughout.
func TestSemaphore_BusyFlowRestsOnlyWhileRunQueueIsSlow(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		requests          int
		hold, pass, pause time.Duration
	}{
		"fast run queue":     {requests: 12, hold: ms, pass: ms, pause: 2 * ms},
		"slow run queue":     {requests: 12, hold: ms, pass: 10 * ms, pause: 2 * 40 * ms},
		"paused process":     {requests: 7, hold: ms, pass: time.Second, pause: 1100 * ms},
		"cheap requests":     {requests: 100, hold: 10 * time.Microsecond, pass: 10 * ms},
		"waits for the lock": {requests: 5, hold: 30 * ms, pass: 10 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			slots := fairqueue.NewTimeSlicedSlot(func() { time.Sleep(c.pass) })
			began := time.Now()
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
			if got := time.Since(began) - time.Duration(c.requests)*c.hold; got != c.pause {
				t.Errorf("%s: the slot paused for %v of simulated time, want %v", name, got, c.pause)
			}
		})
	}
}
