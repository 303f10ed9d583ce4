package batching_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

func defaultLimits() batching.Limits {
	return batching.Limits{
		QueueCommands: 65_536, QueueBytes: 256 << 20, BatchCommands: 1_024, BatchBytes: 256 << 10, BatchesInFlight: 16,
	}
}

// slowLog commits one batch at a time, in the order of arrival, and takes 2 ms for each command.
type slowLog struct{ turn chan struct{} }

func newSlowLog() *slowLog { return &slowLog{turn: make(chan struct{}, 1)} }

func (l *slowLog) deliver(b *batching.Batch) {
	commands := b.MarkSent()
	l.turn <- struct{}{}
	time.Sleep(time.Duration(len(commands)) * 2 * time.Millisecond)
	<-l.turn
	commands.Complete(1, make([]*fsmpb.Result, len(commands)))
}

// outcomes collects the results of one flow's writes.
type outcomes struct {
	mu           sync.Mutex
	byCode       map[session.Code]int // "" = success
	slowest      time.Duration        // of the successes
	rejectedLate int                  // after waiting, of those that arrived after the first second
}

// offer submits writes of 1 ms of work at an interval, each with a timeout of 5 s, and waits for all results.
func offer(o *batching.CommandOutbox, flow string, interval, duration time.Duration) *outcomes {
	out := &outcomes{byCode: map[session.Code]int{}}
	var callers sync.WaitGroup
	for i := range duration / interval {
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			began := time.Now()
			_, _, err := o.Submit(batching.WithWork(ctx, time.Millisecond), write(flow, 10))
			out.add(err, time.Since(began), i*interval)
		})
		time.Sleep(interval)
	}
	callers.Wait()
	return out
}

func (o *outcomes) add(err error, took, arrival time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		o.byCode[""]++
		o.slowest = max(o.slowest, took)
		return
	}
	o.byCode[session.CodeOf(err)]++
	if took > 0 && arrival > time.Second {
		o.rejectedLate++
	}
}

// One flow offers ten times the capacity of 500 writes a second. Time is simulated.
func TestOutbox_OverloadKeepsGoodputAndSparesOthers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ flood, other string }{{"shop", "blog"}, {"requests/ann", "requests/bob"}} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutbox(defaultLimits(), newSlowLog().deliver)
			others := make(chan *outcomes)
			go func() { others <- offer(o, c.other, 100*time.Millisecond, 8*time.Second) }()
			flood := offer(o, c.flood, 200*time.Microsecond, 8*time.Second)
			if flood.byCode[""] < 3900 || flood.byCode[""]+flood.byCode[session.CodeOverloaded] != 40_000 {
				t.Errorf("%s: got %v, want at least 3,900 successes and the rest overloaded", c.flood, flood.byCode)
			}
			if flood.rejectedLate > 0 {
				t.Errorf("%s: %d writes were rejected after waiting", c.flood, flood.rejectedLate)
			}
			if other := <-others; other.byCode[""] != 80 || other.slowest > 100*time.Millisecond {
				t.Errorf("%s: got %v within %v, want 80 successes within 100ms", c.other, other.byCode, other.slowest)
			}
		})
	}
}

// Each request takes 20 ms between Admit and Submit, as for a dry run, and several do so at once.
func TestOutbox_OverloadWastesNoPreparation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutbox(defaultLimits(), newSlowLog().deliver)
		var rejectedEarly, prepared, wasted atomic.Int64
		var requests sync.WaitGroup
		for range 40_000 {
			requests.Go(func() {
				ctx, cancel := batching.WithRequestTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if o.Admit(ctx, batching.Flow{Group: "shop"}) != nil {
					rejectedEarly.Add(1)
					return
				}
				<-time.After(20 * time.Millisecond)
				prepared.Add(1)
				if _, _, err := o.Submit(batching.WithWork(ctx, time.Millisecond), write("shop", 10)); err != nil {
					wasted.Add(1)
				}
			})
			<-time.After(200 * time.Microsecond)
		}
		requests.Wait()
		if rejectedEarly.Load() < 30_000 || wasted.Load() > prepared.Load()/20 {
			t.Errorf("Admit rejected %d requests; of the other %d, %d failed",
				rejectedEarly.Load(), prepared.Load(), wasted.Load())
		}
	})
}

// newOutboxDuringElection returns an outbox over a slowLog that has no leader for the next two seconds.
func newOutboxDuringElection() *batching.CommandOutbox {
	log, elected := newSlowLog(), time.Now().Add(2*time.Second)
	return newOutbox(defaultLimits(), func(b *batching.Batch) {
		if wait := time.Until(elected); wait > 0 {
			b.Requeue()
			time.Sleep(wait)
		}
		log.deliver(b)
	})
}

// A backlog that built up without a leader is no overload: all of it is sent, and later writes are admitted.
func TestOutbox_ElectionShedsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutboxDuringElection()
		if got := offer(o, "shop", 5*time.Millisecond, 5*time.Second); got.byCode[""] != 1000 {
			t.Errorf("got %v, want 1,000 successes", got.byCode)
		}
	})
}

// A burst arrives before any rate is known, and is more than the log can do in time. What is too late is not sent.
func TestOutbox_LateWritesAreNotSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutbox(defaultLimits(), newSlowLog().deliver)
		got := offer(o, "shop", 10*time.Microsecond, 40*time.Millisecond)
		if got.byCode[""] < 2000 || got.byCode[session.CodeOutcomeUnknown] > 0 {
			t.Errorf("got %v, want at least 2,000 successes and no unknown outcome", got.byCode)
		}
	})
}

// The log stalls just before the burst's deadline, for far longer than its last round trip.
func TestOutbox_LateWritesLeaveMarginForStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := newSlowLog()
		time.AfterFunc(4750*time.Millisecond, func() {
			log.turn <- struct{}{}
			time.Sleep(time.Second)
			<-log.turn
		})
		got := offer(newOutbox(defaultLimits(), log.deliver), "shop", 10*time.Microsecond, 40*time.Millisecond)
		if got.byCode[""] < 2000 || got.byCode[session.CodeOutcomeUnknown] > 0 {
			t.Errorf("got %v, want at least 2,000 successes and no unknown outcome", got.byCode)
		}
		time.Sleep(2 * time.Second) // the stall ends
	})
}

func TestOutbox_CountsWaitInEarlierQueues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutbox(defaultLimits(), newSlowLog().deliver)
		ofProtocol, cancelProtocol := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancelProtocol()
		ctx, cancel := batching.WithRequestTimeout(ofProtocol, time.Minute)
		defer cancel()
		offer(o, "shop", 4800*time.Millisecond, 4800*time.Millisecond) // measures a round trip
		if _, _, err := o.Submit(ctx, write("shop", 10)); session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("with 200 ms of 5 s left: got %v, want %q", err, session.CodeOverloaded)
		}
		<-ctx.Done()
		for range 20 { // the rejection and the deadline are both ready
			if _, _, err := o.Submit(ctx, write("shop", 10)); session.CodeOf(err) != session.CodeOverloaded {
				t.Fatalf("without time left: got %v, want %q", err, session.CodeOverloaded)
			}
		}
		renewed, cancelRenewed := context.WithTimeout(context.WithoutCancel(ctx), 300*time.Millisecond)
		defer cancelRenewed()
		if _, _, err := o.Submit(renewed, write("shop", 10)); err != nil {
			t.Errorf("with a timeout of its own: %v", err)
		}
	})
}

// One write stays queued until its deadline, while the log serves another group for some time.
func TestOutbox_TimeoutInQueueNamesItsCause(t *testing.T) {
	t.Parallel()
	for serving, want := range map[time.Duration]session.Code{
		0:               session.CodeNoQuorum,
		time.Second:     session.CodeNoQuorum,
		5 * time.Second: session.CodeOverloaded,
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutbox(defaultLimits(), newSlowLog().deliver)
			defer o.Hold("shop")()
			go offer(o, "blog", 100*time.Millisecond, serving)
			if got := offer(o, "shop", time.Millisecond, time.Millisecond); got.byCode[want] != 1 {
				t.Errorf("the log served for %v: got %v, want %q", serving, got.byCode, want)
			}
			time.Sleep(time.Second) // the other group finishes
		})
	}
}

func TestOutbox_FullQueueEvictsLargestFlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		limits := defaultLimits()
		limits.BatchesInFlight, limits.QueueBytes = 1, 3500
		log := newSlowLog()
		log.turn <- struct{}{}
		o := newOutbox(limits, log.deliver)
		rejected := make(chan string, 6)
		for _, flow := range []string{"shop", "shop", "shop", "shop", "shop", "blog"} {
			go func() {
				if _, _, err := o.Submit(t.Context(), write(flow, 1000)); session.CodeOf(err) == session.CodeOverloaded {
					rejected <- flow
				}
			}()
			synctest.Wait()
		}
		<-log.turn
		if !o.Close(t.Context()) || len(rejected) != 2 || <-rejected != "shop" || <-rejected != "shop" {
			t.Error("want two rejections, both of the flow that fills the queue")
		}
	})
}

// During an election, one group waits behind its batches in flight, while another still finds a free slot. The time
// until then is no measure of the log's capacity.
func TestOutbox_ElectionShedsNothingBesideAnotherGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOutboxDuringElection()
		others := make(chan *outcomes)
		go func() { others <- offer(o, "blog", 700*time.Millisecond, 1400*time.Millisecond) }()
		if got := offer(o, "shop", 5*time.Millisecond, 5*time.Second); got.byCode[""] != 1000 {
			t.Errorf("shop: got %v, want 1,000 successes", got.byCode)
		}
		if got := <-others; got.byCode[""] != 2 {
			t.Errorf("blog: got %v, want 2 successes", got.byCode)
		}
	})
}

// The disk stalls for a second. The first batch to complete after that makes the log look slow, but the few commands
// that wait all fit into the next batch. Time is simulated.
func TestOutbox_StallShedsNothingThatFitsOneBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		completion := map[string]time.Duration{
			"wiki": 300 * time.Millisecond, "blog": 1300 * time.Millisecond, "shop": 1500 * time.Millisecond,
		}
		o := newOutbox(defaultLimits(), func(b *batching.Batch) {
			commands := b.MarkSent()
			time.Sleep(time.Until(start.Add(completion[b.Group()])))
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		go offer(o, "wiki", time.Millisecond, time.Millisecond)
		go offer(o, "blog", time.Millisecond, time.Millisecond)
		go func() { // all that the group may have in flight
			ctx := batching.WithWork(t.Context(), 20*time.Millisecond)
			if _, _, err := o.Submit(ctx, write("shop", 10)); err != nil {
				t.Error(err)
			}
		}()
		synctest.Wait()
		if got := offer(o, "shop", 200*time.Millisecond, 2*time.Second); got.byCode[""] != 10 {
			t.Errorf("got %v, want 10 successes", got.byCode)
		}
	})
}

// The other group's backlog is long, and the log completes little cost per second. Time is simulated.
func TestOutbox_HeldGroupShedsNoShortBacklogOfAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 800 * time.Millisecond
		o := newOutbox(defaultLimits(), func(b *batching.Batch) {
			commands := b.MarkSent()
			time.Sleep(roundTrip)
			commands.Complete(1, make([]*fsmpb.Result, len(commands)))
		})
		release := o.Hold("shop")
		defer release()
		var flood sync.WaitGroup
		flood.Go(func() { offer(o, "shop", 10*time.Millisecond, 8*time.Second) })
		offer(o, "blog", 500*time.Millisecond, 3*time.Second)
		if got := offer(o, "blog", time.Millisecond, 15*time.Millisecond); got.byCode[""] != 15 {
			t.Errorf("got %v for a burst, want 15 successes", got.byCode)
		}
		flood.Wait()
	})
}

// The log holds back the batches of "shop" until they expire. Time is simulated.
func TestOutbox_RejectsExpiredBatchBeforeItsDeadline(t *testing.T) {
	t.Parallel()
	for want, othersWrite := range map[session.Code]time.Duration{
		session.CodeOverloaded: 5 * time.Second, session.CodeNoQuorum: time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			log := newSlowLog()
			o := newOutbox(defaultLimits(), func(b *batching.Batch) {
				if b.Group() != "shop" {
					log.deliver(b)
					return
				}
				time.Sleep(time.Until(b.MarkSent().Expiry()))
				b.MarkExpired()
			})
			others := make(chan *outcomes)
			go func() { others <- offer(o, "blog", 100*time.Millisecond, othersWrite) }()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			began := time.Now()
			_, _, err := o.Submit(ctx, write("shop", 10))
			if took := time.Since(began); session.CodeOf(err) != want || took != 4500*time.Millisecond {
				t.Errorf("got %v after %v, want %s after 4.5s", err, took, want)
			}
			<-others
		})
	}
}

func TestOutbox_BatchExpiresWithItsLastCommand(t *testing.T) {
	t.Parallel()
	const none = time.Duration(0)
	for _, c := range []struct {
		timeouts []time.Duration
		want     time.Duration
	}{
		{[]time.Duration{10 * time.Second, 5 * time.Second}, 9 * time.Second},
		{[]time.Duration{1100 * time.Millisecond}, 1050 * time.Millisecond}, // half of what the hold has left
		{[]time.Duration{5 * time.Second, none}, none},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var got time.Duration
			o := newOutbox(defaultLimits(), func(b *batching.Batch) {
				if expiry := b.MarkSent().Expiry(); !expiry.IsZero() {
					got = expiry.Sub(began)
				}
				b.MarkExpired()
			})
			time.AfterFunc(time.Second, o.Hold("shop"))
			var callers sync.WaitGroup
			for _, timeout := range c.timeouts {
				ctx := t.Context()
				if timeout != none {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, timeout)
					defer cancel()
				}
				callers.Go(func() { _, _, _ = o.Submit(ctx, write("shop", 10)) })
			}
			callers.Wait()
			if got != c.want {
				t.Errorf("timeouts %v: the batch expires after %v, want %v", c.timeouts, got, c.want)
			}
		})
	}
}
