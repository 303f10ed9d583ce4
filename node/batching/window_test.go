package batching_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// newWindowedOutbox is newOutbox with a target of one second for a round trip.
func newWindowedOutbox(deliver func(*batching.Batch)) *batching.CommandOutbox {
	return batching.New(batching.Config{
		Limits: defaultLimits(), Validate: func(*fsmpb.Command) error { return nil }, Classify: flowOfWrite,
		Deliver: deliver, TargetRoundTrip: time.Second,
	})
}

func windowReductions(t *testing.T, o *batching.CommandOutbox) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(o.Collectors()...)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "hydrastore_send_window_reductions_total" {
			return family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatal("the outbox has no metric for its send windows")
	return 0
}

// Five nodes offer five times the 15 writes a second that a log commits. It needs 6.7 s for 20 writes of each.
func TestOutbox_SlowLogGetsLessInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		turn := make(chan struct{}, 1)
		deliver := func(b *batching.Batch) {
			commands := b.MarkSent()
			turn <- struct{}{}
			time.Sleep(time.Duration(len(commands)) * time.Second / 15)
			<-turn
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		}
		results := make(chan *outcomes)
		for range 5 {
			go func() { results <- offer(newWindowedOutbox(deliver), "shop", time.Second/15, time.Minute) }()
		}
		var successes, unknown int
		for range 5 {
			got := <-results
			successes += got.byCode[""]
			unknown += got.byCode[session.CodeOutcomeUnknown]
		}
		if successes < 810 || unknown > 45 {
			t.Errorf("got %d successes and %d unknown outcomes, want 90 %% of 900, and at most 1 %% of 4,500",
				successes, unknown)
		}
		time.Sleep(time.Minute)
	})
}

func TestOutbox_WindowRecoversAfterStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		delays := make(chan time.Duration, 1)
		o := newWindowedOutbox(func(b *batching.Batch) {
			commands := b.MarkSent()
			select {
			case delay := <-delays:
				time.Sleep(delay)
			default:
				time.Sleep(10 * time.Millisecond)
			}
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		delays <- 3 * time.Second
		offer(o, "shop", time.Second, time.Second)
		got := offer(o, "shop", time.Millisecond, time.Second)
		if got.byCode[""] != 1000 || got.slowest > 30*time.Millisecond {
			t.Errorf("got %v within %v, want 1,000 successes within 30ms", got.byCode, got.slowest)
		}
		if got := windowReductions(t, o); got != 1 {
			t.Errorf("got %v reductions, want 1 for the stall and none for the recovery", got)
		}
	})
}

func TestOutbox_LightLoadKeepsFullWindow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 500 * time.Millisecond
		o := newWindowedOutbox(func(b *batching.Batch) {
			commands := b.MarkSent()
			time.Sleep(roundTrip)
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		offer(o, "shop", time.Second, time.Second)
		if got := offer(o, "shop", time.Millisecond, 8*time.Millisecond); got.slowest != roundTrip {
			t.Errorf("a burst took %v, want one round trip of %v", got.slowest, roundTrip)
		}
		if got := windowReductions(t, o); got != 0 {
			t.Errorf("got %v reductions, want none", got)
		}
	})
}
