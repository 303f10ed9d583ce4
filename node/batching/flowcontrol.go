package batching

import (
	"context"
	"sync"
	"time"
)

const (
	// flowWindowWork is the declared work after which a group of flows waits until the replicas have applied it.
	flowWindowWork = 50 * time.Millisecond
	// MaxFlowSlowdown limits how far the replicas slow a group down: a window lasts at most this many times its work.
	// So Charge never holds a group whose window takes a second or more to fill, whatever happens to a replica.
	MaxFlowSlowdown = 20
	// flowHoldsPerRequest is how many of the longest holds fit into the request timeout. With Raft, a held batch is
	// already sent, and each node can have one waiting.
	flowHoldsPerRequest = 5
)

// FlowControl slows each group's expensive writes down to the speed at which the other replicas apply them. A commit
// waits for no other replica's apply, so one with less processor time than the writer would otherwise fall behind until
// all requests there fail. It is not safe for concurrent use.
type FlowControl struct {
	hold    func(group string) (release func())
	maxHold time.Duration

	windows map[string]flowWindow // by HoldGroup
	holds   sync.WaitGroup
}

// flowWindow is the work that a group has added since it last waited for the replicas.
type flowWindow struct {
	opened time.Time // with work that is carried over, the latest end of the hold
	work   time.Duration
}

// NewFlowControl returns a FlowControl. hold must keep the commands with a HoldGroup out of the log until release is
// called.
func NewFlowControl(requestTimeout time.Duration, hold func(group string) (release func())) *FlowControl {
	return &FlowControl{hold: hold, maxHold: requestTimeout / flowHoldsPerRequest, windows: map[string]flowWindow{}}
}

// Charge counts work that a group has added to the log. If the group's window is full, it holds the group back while
// awaitReplicas runs on another goroutine. The context of awaitReplicas has the deadline by which it should return.
// Charge does not block.
func (f *FlowControl) Charge(
	ctx context.Context, group string, work time.Duration, awaitReplicas func(context.Context),
) {
	group = HoldGroup(group)
	window := f.addToWindow(group, work)
	if window.work >= flowWindowWork {
		f.endWindow(ctx, group, awaitReplicas)
	}
}

// ChargeAndHold is Charge for a command that ends its group's window, full or not.
func (f *FlowControl) ChargeAndHold(
	ctx context.Context, group string, work time.Duration, awaitReplicas func(context.Context),
) {
	group = HoldGroup(group)
	f.addToWindow(group, work)
	f.endWindow(ctx, group, awaitReplicas)
}

func (f *FlowControl) addToWindow(group string, work time.Duration) flowWindow {
	now := time.Now()
	window, open := f.windows[group]
	holdEndedEarly := now.Before(window.opened) // then the replicas have applied the work that was carried over
	if !open || holdEndedEarly {
		window = flowWindow{opened: now}
	}
	window.work += work
	f.windows[group] = window
	return window
}

func (f *FlowControl) endWindow(ctx context.Context, group string, awaitReplicas func(context.Context)) {
	now, window := time.Now(), f.windows[group]
	delete(f.windows, group)
	remaining := window.work*MaxFlowSlowdown - now.Sub(window.opened)
	if remaining <= 0 {
		return
	}
	if excess := remaining - f.maxHold; excess > 0 { // the hold is too short for this work, so the next one comes sooner
		f.windows[group] = flowWindow{opened: now.Add(f.maxHold), work: min(excess/MaxFlowSlowdown, flowWindowWork)}
	}
	release := f.hold(group)
	f.holds.Go(func() {
		defer release()
		ctx, cancel := context.WithTimeout(ctx, min(remaining, f.maxHold))
		defer cancel()
		awaitReplicas(ctx)
	})
}

// Wait waits until all holds have ended. They end early once the context of Charge is done.
func (f *FlowControl) Wait() { f.holds.Wait() }
