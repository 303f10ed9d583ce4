package batching_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

func TestFlowControl_HoldsOncePerWindowWhileReplicasKeepUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		holds := 0
		f := batching.NewFlowControl(5*time.Second, func(string) func() {
			holds++
			return func() {}
		})
		charge := func(work time.Duration) {
			f.Charge(t.Context(), "shop", work, func(context.Context) {})
			f.Wait()
			time.Sleep(time.Millisecond)
		}
		charge(200 * time.Millisecond) // more than one hold can pay for
		for range 500 {
			charge(time.Millisecond)
		}
		if want := 1 + 500/50; holds != want {
			t.Errorf("got %d holds, want %d", holds, want)
		}
	})
}

// The second charge of each pair is that of a batch that was already in flight.
func TestFlowControl_WorkInFlightDoesNotRaiseMinimumRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const step = 6 * time.Millisecond
		f := batching.NewFlowControl(5*time.Second, func(string) func() { return func() {} })
		stuck := func(ctx context.Context) { <-ctx.Done() }
		var work time.Duration
		for began := time.Now(); time.Since(began) < time.Minute; work += 2 * step {
			f.Charge(t.Context(), "shop", step, stuck)
			f.Charge(t.Context(), "shop", step, stuck)
			f.Wait()
		}
		if share := work.Minutes(); share < 0.05 || share > 0.06 {
			t.Errorf("got a share of %.3f, want about 0.05", share)
		}
	})
}
