package fairqueue_test

import (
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
		turns := fairqueue.NewTurnsWithOneSlot(perSlice)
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

// Time is simulated.
func TestTurns_SlotRestsOnlyAfterLongSliceOfBacklog(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		waited     time.Duration // for a processor
		hasBacklog bool
		rest       time.Duration
		passes     int
	}{
		"within the slice":     {waited: ms / 2, hasBacklog: true},
		"short slice":          {waited: 2 * ms, hasBacklog: true, passes: 1},
		"long slice":           {waited: 10 * ms, hasBacklog: true, rest: 20 * ms},
		"paused process":       {waited: time.Second, hasBacklog: true, rest: 100 * ms},
		"flow without backlog": {waited: 10 * ms, passes: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, passes := time.Now(), 0
			fairqueue.NewTurnsWithOneSlot(16).ContinueSlice(c.waited, c.hasBacklog, func() { passes++ })
			if rest := time.Since(began); rest != c.rest || passes != c.passes {
				t.Errorf("%s: got a rest of %v and %d passes, want %v and %d", name, rest, passes, c.rest, c.passes)
			}
		})
	}
}
