package core_test

import (
	"context"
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

func newCore(l core.Log) *core.Core {
	return core.New(core.Config{
		RequestTimeout: 5 * time.Second, CommandBytes: 1 << 16, PendingTouches: 1, TouchInterval: 250 * time.Millisecond,
	}, fsm.New(fsm.Options{}), l)
}

func queue(t *testing.T, c *core.Core, usedMS int64) {
	t.Helper()
	if !tryQueue(c, usedMS) {
		t.Fatalf("the touch at %d was rejected", usedMS)
	}
}

func tryQueue(c *core.Core, usedMS int64) bool {
	return c.QueueTouch(fsm.KeyOwner{Name: "ada"}, &fsmpb.Touch{Id: make([]byte, session.IDBytes), UsedMs: usedMS})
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
