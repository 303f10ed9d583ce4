package batching

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// The stages of a pending command. Only a queued command can be withdrawn as definitely not executed.
const (
	stageQueued    int32 = iota // not in any batch that a leader may have received
	stageSent                   // in a batch that may be in the log
	stageWithdrawn              // the caller gave up while it was queued
	stageAbandoned              // the caller gave up after it was sent, with an unknown outcome
)

// pendingCommand is a submitted command that has not completed.
type pendingCommand struct {
	encoded []byte
	stage   atomic.Int32
	done    chan commandResult // capacity 1
}

func newPendingCommand(encoded []byte) *pendingCommand {
	return &pendingCommand{encoded: encoded, done: make(chan commandResult, 1)}
}

// complete delivers the command's outcome. Only the first call has an effect.
func (p *pendingCommand) complete(o commandResult) {
	select {
	case p.done <- o:
	default:
	}
}

// commandResult is the result of a command.
type commandResult struct {
	result *fsmpb.Result
	index  uint64
	err    error
}

// CommandOutbox groups this node's commands into batches and drives each batch to completion.
//
// A command is sent at once unless BatchesInFlight batches are pending. It then joins the next batch.
type CommandOutbox struct {
	validate func(*fsmpb.Command) error
	deliver  func(*Batch) // completes one batch; runs on its own goroutine

	mu       sync.Mutex
	queue    []*pendingCommand
	bytes    int // of the commands in the queue
	active   int // batches in flight
	closed   bool
	idle     *sync.Cond // signaled when active decreases
	limits   Limits
	metrics  metric.Set
	sizes    prometheus.Histogram
	rejected prometheus.Counter
}

// New returns a CommandOutbox. validate is fsm.Machine.ValidateCommand. deliver is called on its own goroutine for each
// batch, and must return once every command has completed or was withdrawn by its caller.
func New(l Limits, validate func(*fsmpb.Command) error, deliver func(*Batch)) *CommandOutbox {
	o := &CommandOutbox{validate: validate, deliver: deliver, limits: l}
	o.sizes = o.metrics.SizeHistogram("batch_commands", "Commands in a batch that this node sent to the leader.")
	o.rejected = o.metrics.Counter("writes_rejected_total", "Writes rejected because the queue was full.")
	o.idle = sync.NewCond(&o.mu)
	return o
}

// Collectors returns the outbox's metrics.
func (o *CommandOutbox) Collectors() []prometheus.Collector { return o.metrics }

// Submit appends one command to the log and returns its result and the index of its entry. After CodeOverloaded,
// CodeNoQuorum, CodeUnavailable, CodeTooLarge or an error of validate the command was definitely not executed; after
// CodeOutcomeUnknown it may have been.
func (o *CommandOutbox) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if err := o.validate(c); err != nil {
		return nil, 0, err
	}
	encoded, err := c.MarshalVT()
	if err != nil {
		return nil, 0, contract.ErrInternal("encode command", err)
	}
	if limit := o.limits.MaxCommandBytes(); len(encoded) > limit {
		return nil, 0, session.TooLarge(
			"", "the request needs a log entry of %d bytes, at most %d are allowed", len(encoded), limit,
		)
	}
	p := newPendingCommand(encoded)
	if err := o.enqueue(p); err != nil {
		return nil, 0, err
	}
	select {
	case out := <-p.done:
		return out.result, out.index, out.err
	case <-ctx.Done():
		return p.resultAfterCancel()
	}
}

// resultAfterCancel returns the result for a caller whose context is done. It waits briefly, because an in-flight
// command may turn out not to have reached the leader, which turns "unknown" into "not executed".
func (p *pendingCommand) resultAfterCancel() (*fsmpb.Result, uint64, error) {
	poll := time.NewTicker(abandonGrace / 10)
	defer poll.Stop()
	for end := time.Now().Add(abandonGrace); ; {
		if p.stage.CompareAndSwap(stageQueued, stageWithdrawn) {
			return nil, 0, contract.ErrNoQuorum()
		}
		select {
		case out := <-p.done:
			return out.result, out.index, out.err
		case <-poll.C:
		}
		if time.Now().After(end) && p.stage.CompareAndSwap(stageSent, stageAbandoned) {
			return nil, 0, contract.ErrOutcomeUnknown()
		}
	}
}

// abandonGrace is how long a timed-out caller still waits for the outcome of an in-flight command.
const abandonGrace = 50 * time.Millisecond

func (o *CommandOutbox) enqueue(p *pendingCommand) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed:
		return contract.ErrStopping()
	case o.isFullLocked(p) && !o.dropCanceledCommandsLocked(p):
		o.rejected.Inc()
		return &session.Error{Code: session.CodeOverloaded, Message: "the queue of writes is full", RetryAfter: time.Second}
	}
	o.queue = append(o.queue, p)
	o.bytes += len(p.encoded)
	o.startBatchesLocked()
	return nil
}

func (o *CommandOutbox) isFullLocked(p *pendingCommand) bool {
	return len(o.queue) >= o.limits.QueueCommands || o.bytes+len(p.encoded) > o.limits.QueueBytes
}

// dropCanceledCommandsLocked drops withdrawn commands and reports whether p fits now. Without it, a long loss of quorum
// would fill the queue with withdrawn commands.
func (o *CommandOutbox) dropCanceledCommandsLocked(p *pendingCommand) bool {
	kept := o.queue[:0]
	o.bytes = 0
	for _, q := range o.queue {
		if q.stage.Load() == stageQueued {
			kept = append(kept, q)
			o.bytes += len(q.encoded)
		}
	}
	clear(o.queue[len(kept):])
	o.queue = kept
	return !o.isFullLocked(p)
}

// startBatchesLocked starts batches while there are commands and free capacity.
func (o *CommandOutbox) startBatchesLocked() {
	for o.active < o.limits.BatchesInFlight && len(o.queue) > 0 {
		if b := o.takeBatchLocked(); len(b.commands) > 0 { // otherwise all were withdrawn
			o.active++
			go o.runBatch(b)
		}
	}
}

// takeBatchLocked moves the head of the queue into a batch, within the limits on commands and bytes.
func (o *CommandOutbox) takeBatchLocked() *Batch {
	b := &Batch{}
	n, bytes := 0, 0
	for n < len(o.queue) && len(b.commands) < o.limits.BatchCommands {
		p := o.queue[n]
		if len(b.commands) > 0 && bytes+len(p.encoded) > o.limits.BatchBytes {
			break
		}
		n++
		o.bytes -= len(p.encoded)
		if p.stage.Load() == stageQueued {
			b.commands = append(b.commands, p)
			bytes += len(p.encoded)
		}
	}
	clear(o.queue[:n])
	o.queue = o.queue[n:]
	if len(o.queue) == 0 {
		o.queue = nil // let the backing array go after a burst
	}
	return b
}

func (o *CommandOutbox) runBatch(b *Batch) {
	o.sizes.Observe(float64(len(b.commands)))
	o.deliver(b)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.active--
	o.startBatchesLocked()
	o.idle.Broadcast()
}

// Backlog returns the number of batches in flight and of queued commands.
func (o *CommandOutbox) Backlog() (batches, commands int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.active, len(o.queue)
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
	for (o.active > 0 || len(o.queue) > 0) && ctx.Err() == nil {
		o.idle.Wait()
	}
	return o.active == 0 && len(o.queue) == 0
}
