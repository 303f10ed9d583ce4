package core_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// touchLog takes 100 ms for each command. It fails the first ones, and records the times of the other touches.
type touchLog struct {
	core.Log
	mu       sync.Mutex
	failures int
	usedMS   []int64
	charges  int // successful calls of TakeShare
}

// maxCharges is the share of a touchLog.
const maxCharges = 3

func (l *touchLog) TakeShare(batching.Flow, int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.charges == maxCharges {
		return false
	}
	l.charges++
	return true
}

func (l *touchLog) Submit(_ context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	<-time.After(100 * time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures--
	if l.failures >= 0 {
		return nil, 0, contract.ErrOutcomeUnknown()
	}
	for _, t := range c.GetTouchBatch().GetTouches() {
		l.usedMS = append(l.usedMS, t.UsedMs)
	}
	return &fsmpb.Result{}, 1, nil
}

func (l *touchLog) want(t *testing.T, usedMS ...int64) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.usedMS, usedMS) {
		t.Errorf("wrote %v, want %v", l.usedMS, usedMS)
	}
}

func newCore(l core.Log) *core.Core { return newCoreWithQueue(l, 1) }

func newCoreWithQueue(l core.Log, touches int) *core.Core {
	return core.New(core.Config{
		RequestTimeout: 5 * time.Second, CommandBytes: 1 << 16,
		PendingTouches: touches, TouchInterval: 250 * time.Millisecond,
	}, fsm.New(fsm.Options{}), l)
}

func queue(t *testing.T, c *core.Core, usedMS int64) {
	t.Helper()
	if !tryQueue(c, usedMS) {
		t.Fatalf("the touch at %d was rejected", usedMS)
	}
}

func tryQueue(c *core.Core, usedMS int64) bool {
	touch := &fsmpb.Touch{Id: make([]byte, session.IDBytes), UsedMs: usedMS}
	return c.QueueTouch(core.AsyncTouch{Touch: touch, Caller: batching.TouchFlow(fsm.KeyOwner{Name: "ada"}, "")})
}

func TestQueueTouch_RetriesLatestUse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &touchLog{failures: 50}
		c := newCore(l)
		queue(t, c, 1)
		queue(t, c, 3)
		queue(t, c, 2)
		<-time.After(time.Minute)
		l.want(t, 3)
		queue(t, c, 4)
		<-time.After(time.Second)
		l.want(t, 3, 4)
	})
}

func TestQueueTouch_KeepsUseThatArrivesDuringWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &touchLog{}
		c := newCore(l)
		queue(t, c, 1)
		<-time.After(300 * time.Millisecond)
		queue(t, c, 2)
		<-time.After(time.Second)
		l.want(t, 1, 2)
	})
}

// The touch stays pending throughout, because a later use replaces it during each write.
func TestQueueTouch_ChargesOwnerOncePerWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &touchLog{}
		c := newCore(l)
		usedMS := int64(0)
		for usedMS < 5000 && tryQueue(c, usedMS) {
			<-time.After(70 * time.Millisecond)
			usedMS += 70
		}
		<-time.After(time.Second)
		l.want(t, 210, 560, 910)
	})
}

func TestCloseTouches_RetriesUntilRequestTimeout(t *testing.T) {
	t.Parallel()
	for failures, want := range map[int]int{3: 0, 100: 1} {
		synctest.Test(t, func(t *testing.T) {
			c := newCore(&touchLog{failures: failures})
			queue(t, c, 1)
			if got := c.CloseTouches(t.Context()); got != want {
				t.Errorf("after %d failures %d touches are unwritten, want %d", failures, got, want)
			}
		})
	}
}

// roomyLog is a touchLog with unlimited space.
type roomyLog struct{ touchLog }

func (*roomyLog) TakeShare(batching.Flow, int64) bool { return true }

func touchOfSession(n int) *fsmpb.Touch {
	return &fsmpb.Touch{Id: binary.BigEndian.AppendUint64(make([]byte, session.IDBytes-8), uint64(n)), UsedMs: 1}
}

// fill queues touches until one is rejected, and returns their number.
func fill(c *core.Core, nth func(n int) core.AsyncTouch) (queued int) {
	for c.QueueTouch(nth(queued)) {
		queued++
	}
	return queued
}

func applicationFlow(name string) batching.Flow {
	return batching.TouchFlow(fsm.KeyOwner{Name: name, IsApplication: true}, "")
}

func TestQueueTouch_OneCallerGetsHalfOfQueue(t *testing.T) {
	t.Parallel()
	for name, caller := range map[string]func(n int) batching.Flow{
		"an application": func(int) batching.Flow { return applicationFlow("shop") },
		"a service's users": func(n int) batching.Flow {
			return batching.TouchFlow(fsm.KeyOwner{Name: fmt.Sprint(n)}, "web")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCoreWithQueue(&roomyLog{}, 100)
			touch := func(n int) core.AsyncTouch { return core.AsyncTouch{Touch: touchOfSession(1 + n), Caller: caller(n)} }
			for round := range 2 {
				if got := fill(c, touch); got != 50 {
					t.Errorf("%s, round %d: queued %d touches, want 50", name, round, got)
				}
				queue(t, c, 1)
				<-time.After(time.Second)
			}
		})
	}
}

func TestQueueTouch_LimitsWorkOfApplicationAndBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCoreWithQueue(&roomyLog{}, 1000)
		for _, application := range []string{"shop", "blog"} {
			save := func(n int) core.AsyncTouch {
				return core.AsyncTouch{Touch: touchOfSession(n), Caller: applicationFlow(application), Work: time.Millisecond}
			}
			if got := fill(c, save); got != 50 {
				t.Errorf("%s: queued %d ms of work, want 50", application, got)
			}
		}
		<-time.After(150 * time.Millisecond) // less than the interval, and enough for one command of each application
		if got := c.PendingTouches(); got != 80 {
			t.Errorf("%d touches are pending after a batch of each application, want 80", got)
		}
		<-time.After(2 * time.Second)
		if got := c.PendingTouches(); got != 0 {
			t.Errorf("%d touches stay pending", got)
		}
	})
}

// outboxLog completes each batch of a real outbox at once, and adds up the declared work of each group.
type outboxLog struct {
	roomyLog
	outbox *batching.CommandOutbox
	work   map[string]time.Duration
}

func newOutboxLog() *outboxLog {
	l := &outboxLog{work: map[string]time.Duration{}}
	l.outbox = batching.New(batching.Config{
		Limits: batching.Limits{
			QueueCommands: 10, QueueBytes: 1 << 20, BatchCommands: 10, BatchBytes: 1 << 20, BatchesInFlight: 16,
		},
		Validate: func(*fsmpb.Command) error { return nil },
		Classify: func(*fsmpb.Command) batching.Flow { return batching.ClusterFlow() },
		Deliver:  l.deliver,
	})
	return l
}

func (l *outboxLog) deliver(b *batching.Batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	commands := b.MarkSent()
	l.work[b.Group()] += commands.Work()
	commands.Complete(1, slices.Repeat([]*fsmpb.Result{{}}, len(commands)))
}

func (l *outboxLog) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	return l.outbox.Submit(ctx, c)
}

// Flow control holds a group back for its declared work.
func TestQueueTouch_HeldTimestampsDelayNoOtherTouch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, shop := newOutboxLog(), applicationFlow("shop")
		c, group := newCoreWithQueue(l, 100), batching.TimestampFlow(shop.Owner).Group
		release := l.outbox.Hold(group)
		c.QueueTouch(core.AsyncTouch{Touch: touchOfSession(1), Caller: shop, Work: 3 * time.Millisecond})
		<-time.After(time.Second)
		c.QueueTouch(core.AsyncTouch{Touch: touchOfSession(2), Caller: shop})
		c.QueueTouch(core.AsyncTouch{Touch: touchOfSession(3), Caller: applicationFlow("blog"), Work: time.Millisecond})
		queue(t, c, 1)
		<-time.After(time.Second)
		if got := c.PendingTouches(); got != 1 {
			t.Errorf("%d touches are pending, want only the held one", got)
		}

		<-time.After(time.Minute) // many attempts time out
		release()
		<-time.After(time.Second)
		synctest.Wait()
		if pending, work := c.PendingTouches(), l.work[group]; pending != 0 || work != 3*time.Millisecond {
			t.Errorf("after the hold: %d touches are pending and the group has %v of work, want 0 and 3ms", pending, work)
		}
	})
}

// grownLog applies a batch as if each touch took a millisecond.
type grownLog struct {
	roomyLog
	sent, applied int
}

func (l *grownLog) Submit(_ context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	touches := len(c.GetTouchBatch().Touches)
	applied := min(touches, 1+int(c.GetTouchBatch().MaxWork/1e6))
	l.sent += touches
	l.applied += applied
	return &fsmpb.Result{More: applied < touches, Payload: &fsmpb.Result_Count{Count: uint64(applied)}}, 1, nil
}

func TestFlushTouches_SendsRestOfBatchThatExceedsItsWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const touches = 200
		l := &grownLog{}
		c := newCoreWithQueue(l, 1000)
		for n := range touches {
			c.QueueTouch(core.AsyncTouch{Touch: touchOfSession(n), Caller: applicationFlow("shop"), Work: 10 * time.Microsecond})
		}
		if err := c.FlushTouches(t.Context()); err != nil {
			t.Fatal(err)
		}
		if l.applied != touches || l.sent > 3*touches || c.PendingTouches() != 0 {
			t.Errorf("of %d touches, sent %d, applied %d and kept %d", touches, l.sent, l.applied, c.PendingTouches())
		}
	})
}

// largeValueLog applies batches as if the first touches that it gets had very large values.
type largeValueLog struct {
	roomyLog
	large                  int
	entries, sent, applied int
}

func (l *largeValueLog) Submit(_ context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	batch := c.GetTouchBatch()
	l.entries++
	l.sent += len(batch.Touches)
	if l.applied < l.large && batch.MaxWork != 0 {
		return &fsmpb.Result{More: true}, 1, nil
	}
	l.applied += len(batch.Touches)
	return &fsmpb.Result{}, 1, nil
}

func TestFlushTouches_GivesOnlyLargeValuesTheirOwnEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const touches, large = 200, 20
		l := &largeValueLog{large: large}
		c := newCoreWithQueue(l, 1000)
		for n := range touches {
			c.QueueTouch(core.AsyncTouch{Touch: touchOfSession(n), Caller: applicationFlow("shop"), Work: 10 * time.Microsecond})
		}
		if err := c.FlushTouches(t.Context()); err != nil {
			t.Fatal(err)
		}
		if l.applied != touches || l.sent > 3*touches || c.PendingTouches() != 0 {
			t.Errorf("of %d touches, sent %d, applied %d and kept %d", touches, l.sent, l.applied, c.PendingTouches())
		}
		if l.entries < 2*large || l.entries > 3*large {
			t.Errorf("got %d entries, want two for each of %d large values, and a few more", l.entries, large)
		}
	})
}
