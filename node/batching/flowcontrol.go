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
// all requests there fail. It is safe for concurrent use, except for Wait.
type FlowControl struct {
	hold    func(group string) (release func())
	maxHold time.Duration
	holds   sync.WaitGroup

	mu      sync.Mutex
	windows map[string]flowWindow // by HoldGroup
}

// flowWindow is the work that a group has added since it last began to wait for the replicas.
type flowWindow struct {
	opened time.Time // zero during the hold, whose time counts only for the previous window
	work   time.Duration
}

func (w flowWindow) isHeld() bool { return w.opened.IsZero() }

// NewFlowControl returns a FlowControl. hold must keep the commands with a HoldGroup out of the log until release is
// called.
func NewFlowControl(requestTimeout time.Duration, hold func(group string) (release func())) *FlowControl {
	return &FlowControl{hold: hold, maxHold: requestTimeout / flowHoldsPerRequest, windows: map[string]flowWindow{}}
}

// Charge counts work that a group has added to the log. If the group's window is full, it holds the group back while
// awaitReplicas runs on another goroutine. The context of awaitReplicas has the deadline by which it should return.
// The work of commands that were in flight at the start of a hold counts towards the next. Charge does not block.
func (f *FlowControl) Charge(
	ctx context.Context, group string, work time.Duration, awaitReplicas func(context.Context),
) {
	f.mu.Lock()
	defer f.mu.Unlock()
	group = HoldGroup(group)
	window := f.addToWindowLocked(group, work)
	if window.work >= flowWindowWork {
		f.endWindowLocked(ctx, group, awaitReplicas)
	}
}

// ChargeAndHold is Charge for a command that ends its group's window, full or not.
func (f *FlowControl) ChargeAndHold(
	ctx context.Context, group string, work time.Duration, awaitReplicas func(context.Context),
) {
	f.mu.Lock()
	defer f.mu.Unlock()
	group = HoldGroup(group)
	f.addToWindowLocked(group, work)
	f.endWindowLocked(ctx, group, awaitReplicas)
}

func (f *FlowControl) addToWindowLocked(group string, work time.Duration) flowWindow {
	window, exists := f.windows[group]
	if !exists {
		window.opened = time.Now()
	}
	window.work += work
	f.windows[group] = window
	return window
}

func (f *FlowControl) endWindowLocked(ctx context.Context, group string, awaitReplicas func(context.Context)) {
	window := f.windows[group]
	if window.isHeld() {
		return
	}
	remaining := window.work*MaxFlowSlowdown - time.Since(window.opened)
	if remaining <= 0 {
		delete(f.windows, group)
		return
	}
	f.windows[group] = flowWindow{}
	release := f.hold(group)
	deadline := time.Now().Add(min(remaining, f.maxHold))
	f.holds.Go(func() {
		defer release()
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		awaitReplicas(ctx)
		var carried time.Duration
		if remaining > f.maxHold && !time.Now().Before(deadline) { // the hold was too short, so the next one comes sooner
			carried = min((remaining-f.maxHold)/MaxFlowSlowdown, flowWindowWork)
		}
		f.endHold(group, carried)
	})
}

// endHold opens a group's next window, if there is work for it.
func (f *FlowControl) endHold(group string, carried time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	work := f.windows[group].work + carried
	if work == 0 {
		delete(f.windows, group)
		return
	}
	f.windows[group] = flowWindow{opened: time.Now(), work: work}
}

// Wait waits until all holds have ended. They end early once the context of Charge is done.
func (f *FlowControl) Wait() { f.holds.Wait() }
