package fairqueue_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

func TestRejectionPacer_PassesBurstAndPacesFlood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pacer fairqueue.RejectionPacer
		reject := func(connections, times int) time.Duration {
			began := time.Now()
			var all sync.WaitGroup
			for range connections {
				all.Go(func() {
					for range times {
						pacer.Pause(t.Context())
					}
				})
			}
			all.Wait()
			return time.Since(began)
		}
		if took := reject(200, 1); took != 0 {
			t.Errorf("a burst of 200 took %v, want no pause", took)
		}
		if took := reject(10, 100); took != 5*time.Second {
			t.Errorf("1,000 more took %v, want 5s", took)
		}
		if took := reject(3000, 1); took != time.Second {
			t.Errorf("the longest pause of 3,000 connections took %v, want 1s", took)
		}
		time.Sleep(time.Second)
		if took := reject(200, 1); took != 0 {
			t.Errorf("a burst after the flood took %v, want no pause", took)
		}
	})
}
