package batching

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// Config configures a CommandOutbox. Fields are required unless their comment gives a default.
type Config struct {
	Limits   Limits
	Validate func(*fsmpb.Command) error // fsm.Machine.ValidateCommand
	Classify func(*fsmpb.Command) Flow  // FlowOf
	// Check returns the error for the commands of a flow that must not be sent now, such as that of CheckFlow. It is
	// called with the outbox locked, by Admit and at each command's turn. nil = all flows may send.
	Check func(Flow) error
	// Deliver is called on its own goroutine for each batch. It must return once every command has completed or was
	// withdrawn by its caller, or after Batch.MarkExpired.
	Deliver func(*Batch)
	// TargetRoundTrip is how long Deliver may take before the batch's groups get less in flight. 0 = no limit, which
	// suits a log in which batches do not wait for each other.
	TargetRoundTrip time.Duration
}

// CommandOutbox groups this node's commands into batches and drives each batch to completion.
//
// A command is sent at once unless its group of flows has its share of the batches in flight. It then waits in a fair
// queue for a later batch, or is rejected if that would take too long.
type CommandOutbox struct {
	config  Config
	metrics metric.Set
	sizes   prometheus.Histogram

	mu        sync.Mutex
	scheduler scheduler
	closed    bool
	idle      *sync.Cond // signaled when a batch finishes or a hold ends
}

// New returns a CommandOutbox.
func New(c Config) *CommandOutbox {
	if c.Check == nil {
		c.Check = func(Flow) error { return nil }
	}
	o := &CommandOutbox{config: c, scheduler: scheduler{
		limits: c.Limits, check: c.Check, inFlight: map[string]groupFlight{}, holds: map[string]int{},
		windows:  sendWindows{target: c.TargetRoundTrip, reduced: map[string]time.Duration{}},
		backlogs: backlogTracker{costs: map[Flow]time.Duration{}},
	}}
	o.sizes = o.metrics.SizeHistogram("batch_commands", "Commands in a batch that this node sent to the leader.")
	o.scheduler.windows.reductions = o.metrics.Counter("send_window_reductions_total",
		"How often a slow commit reduced the writes that an application may have in flight at this node; 0 with a store.")
	o.idle = sync.NewCond(&o.mu)
	return o
}

// Collectors returns the outbox's metrics.
func (o *CommandOutbox) Collectors() []prometheus.Collector { return o.metrics }

// Submit appends one command to the log and returns its result and the index of its entry. After CodeOverloaded,
// CodeNoQuorum, CodeUnavailable, CodeTooLarge or an error of Config.Validate the command was definitely not executed;
// after CodeOutcomeUnknown it may have been.
func (o *CommandOutbox) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	p, err := o.newPendingCommand(ctx, c)
	if err != nil {
		return nil, 0, err
	}
	item, err := o.enqueue(ctx, p)
	if err != nil {
		return nil, 0, err
	}
	select {
	case out := <-p.done:
		return out.result, out.index, out.err
	case <-ctx.Done():
		if backlogged := o.dequeue(item); backlogged && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return nil, 0, errTooManyWrites()
		}
		return p.resultAfterCancel(ctx)
	}
}

// Admit returns CodeOverloaded if a small command of a flow would be rejected now. Callers use it to reject a request
// before they spend time on it. Submit then accepts a somewhat longer wait, if ctx is of WithRequestTimeout.
func (o *CommandOutbox) Admit(ctx context.Context, f Flow) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.scheduler.admits(ctx, f, Load{Commands: 1}) {
		return errTooManyWrites()
	}
	markAdmitted(ctx)
	return o.config.Check(f)
}

func (o *CommandOutbox) newPendingCommand(ctx context.Context, c *fsmpb.Command) (*pendingCommand, error) {
	if err := o.config.Validate(c); err != nil {
		return nil, err
	}
	encoded, err := c.MarshalVT()
	if err != nil {
		return nil, contract.ErrInternal("encode command", err)
	}
	if limit := o.config.Limits.MaxCommandBytes(); len(encoded) > limit {
		return nil, session.TooLarge(
			"", "the request needs a log entry of %d bytes, at most %d are allowed", len(encoded), limit,
		)
	}
	deadline, _ := ctx.Deadline()
	return &pendingCommand{
		encoded: encoded, flow: queueFlow(ctx, o.config.Classify(c)), work: declaredWork(ctx) + declaredExtraWork(ctx),
		arrival: arrivalOf(ctx), deadline: deadline, done: make(chan commandResult, 1),
	}, nil
}

func (o *CommandOutbox) enqueue(ctx context.Context, p *pendingCommand) (*queuedCommand, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return nil, contract.ErrStopping()
	}
	item := o.scheduler.enqueue(ctx, p)
	if item == nil {
		return nil, errTooManyWrites()
	}
	o.startBatchesLocked()
	return item, nil
}

// dequeue removes a command from the queue, and reports whether it was still waiting there for a backlog.
func (o *CommandOutbox) dequeue(item *queuedCommand) (backlogged bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	removed := o.scheduler.remove(item)
	return removed && o.scheduler.hasWaitedForBacklog(item.Value)
}

// startBatchesLocked starts batches while there are commands that may leave.
func (o *CommandOutbox) startBatchesLocked() {
	for b := o.scheduler.startBatch(); b != nil; b = o.scheduler.startBatch() {
		go o.runBatch(b)
	}
}

func (o *CommandOutbox) runBatch(b *Batch) {
	o.sizes.Observe(float64(len(b.commands)))
	o.config.Deliver(b)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.scheduler.finishBatch(b)
	o.startBatchesLocked()
	o.idle.Broadcast()
}

// Hold keeps the commands with the given HoldGroup queued until release is called. Holds may overlap.
func (o *CommandOutbox) Hold(group string) (release func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.scheduler.holds[group]++
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.scheduler.holds[group]--
		if o.scheduler.holds[group] == 0 {
			delete(o.scheduler.holds, group)
		}
		o.startBatchesLocked()
		o.idle.Broadcast()
	}
}

// Backlog returns the number of batches in flight and of queued commands.
func (o *CommandOutbox) Backlog() (batches, commands int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.scheduler.total.regular + o.scheduler.total.overflow, o.scheduler.queue.Len()
}

// Close rejects new commands and waits for the pending ones. It returns false if ctx is done first.
func (o *CommandOutbox) Close(ctx context.Context) (finished bool) {
	stop := context.AfterFunc(ctx, func() {
		o.mu.Lock() // hold mu, or the wakeup could be lost between the ctx check and the wait
		defer o.mu.Unlock()
		o.idle.Broadcast()
	})
	defer stop()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	for !o.scheduler.isIdle() && ctx.Err() == nil {
		o.idle.Wait()
	}
	return o.scheduler.isIdle()
}
