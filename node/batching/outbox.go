package batching

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// The stages of a pending command. Only in stageQueued may its caller withdraw it and say "certainly not done".
const (
	stageQueued    int32 = iota // in no batch that a leader may have
	stageSent                   // in a batch that may be in the log
	stageWithdrawn              // the caller went away while it was queued
	stageAbandoned              // the caller went away while it was sent: it was told that the outcome is unknown
)

// pending is one command on its way through the log.
type pending struct {
	encoded []byte
	stage   atomic.Int32
	done    chan outcome // capacity 1
}

func newPending(encoded []byte) *pending {
	return &pending{encoded: encoded, done: make(chan outcome, 1)}
}

// answer gives the command its outcome; the first one counts.
func (p *pending) answer(o outcome) {
	select {
	case p.done <- o:
	default:
	}
}

// outcome is what became of a command.
type outcome struct {
	result *fsmpb.Result
	index  uint64
	err    error
}

// Outbox gathers the commands of this node into batches and sees each batch through to its outcome.
//
// Batching is natural: while BatchesInFlight batches are under way, the next one fills.
type Outbox struct {
	deliver func(*Batch) // sees one batch through; on a goroutine of its own
	slow    sandglass

	mu      sync.Mutex
	queue   []*pending
	bytes   int // of the commands in the queue
	active  int // batches under way
	closed  bool
	linger  Linger
	timer   *time.Timer // a batch waits for company; nil = none does
	idle    *sync.Cond  // signalled when active falls
	limits  Limits
	metrics metric.Set
	sizes   prometheus.Histogram
	refused prometheus.Counter
}

// patientBelow is Linger.PatientBelow of one node.
const patientBelow = 40

// New makes an outbox. deliver sees one batch through, on a goroutine of its own: it returns when each command is
// answered, or withdrawn by its caller.
func New(l Limits, deliver func(*Batch)) *Outbox {
	o := &Outbox{deliver: deliver, limits: l}
	o.sizes = o.metrics.Counts("batch_commands", "Commands in a batch that this node sent to the leader.")
	o.refused = o.metrics.Counter("writes_rejected_total", "Writes refused because the queue was full.")
	if l.Patient {
		o.linger.PatientBelow = patientBelow
	}
	o.idle = sync.NewCond(&o.mu)
	return o
}

// Collectors are the outbox's metrics.
func (o *Outbox) Collectors() []prometheus.Collector { return o.metrics }

// Submit sends one command through the log and waits for its result. It returns the index of its entry, too. Errors:
// CodeOverloaded, CodeNoQuorum, CodeUnavailable and CodeTooLarge (certainly not done), CodeOutcomeUnknown. It notices
// the end of ctx within 100 ms.
func (o *Outbox) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	encoded, err := c.MarshalVT()
	if err != nil {
		return nil, 0, session.ErrInternal("encode command", err)
	}
	if most := o.limits.MaxCommandBytes(); len(encoded) > most {
		return nil, 0, session.TooLarge(
			"", "the request needs a log entry of %d bytes, at most %d are allowed", len(encoded), most,
		)
	}
	p := newPending(encoded)
	if err := o.enqueue(p); err != nil {
		return nil, 0, err
	}
	select {
	case out := <-p.done:
		return out.result, out.index, out.err
	case <-o.slow.begin():
	}
	select {
	case out := <-p.done:
		return out.result, out.index, out.err
	case <-ctx.Done():
		return p.giveUp()
	}
}

// giveUp answers for a caller whose time is over. A command that is on its way in this moment may be known to have gone
// nowhere in the next, when the leader cannot be reached: a short while makes the difference between "not done" and
// "unknown".
func (p *pending) giveUp() (*fsmpb.Result, uint64, error) {
	moment := time.NewTicker(lastMoment / 10)
	defer moment.Stop()
	for end := time.Now().Add(lastMoment); ; {
		if p.stage.CompareAndSwap(stageQueued, stageWithdrawn) {
			return nil, 0, session.ErrNoQuorum()
		}
		select {
		case out := <-p.done:
			return out.result, out.index, out.err
		case <-moment.C:
		}
		if time.Now().After(end) && p.stage.CompareAndSwap(stageSent, stageAbandoned) {
			return nil, 0, session.ErrOutcomeUnknown()
		}
	}
}

// lastMoment is how long a caller whose time is over still waits for the outcome of a command on its way.
const lastMoment = 50 * time.Millisecond

func (o *Outbox) enqueue(p *pending) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed:
		return session.ErrStopping()
	case o.fullLocked(p) && !o.sweepLocked(p):
		o.refused.Inc()
		return &session.Error{Code: session.CodeOverloaded, Message: "the queue of writes is full", RetryAfter: time.Second}
	}
	o.queue = append(o.queue, p)
	o.bytes += len(p.encoded)
	o.startLocked()
	return nil
}

func (o *Outbox) fullLocked(p *pending) bool {
	return len(o.queue) >= o.limits.QueueCommands || o.bytes+len(p.encoded) > o.limits.QueueBytes
}

// sweepLocked drops commands whose callers have gone and reports whether there is room now. Without it a long loss of
// the majority would fill the queue with the dead.
func (o *Outbox) sweepLocked(p *pending) bool {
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
	return !o.fullLocked(p)
}

// startLocked starts batches as long as there is work and room, the next one perhaps a little later: see linger.
func (o *Outbox) startLocked() {
	for o.active < o.limits.BatchesInFlight && len(o.queue) > 0 {
		if len(o.queue) < o.linger.Enough() {
			if o.timer == nil {
				o.timer = time.AfterFunc(o.linger.Patience(), o.lingered)
			}
			return
		}
		o.startOneLocked()
	}
}

// lingered starts the batch that has waited for company.
func (o *Outbox) lingered() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.timer = nil
	if o.active < o.limits.BatchesInFlight && len(o.queue) > 0 {
		o.startOneLocked()
	}
	o.startLocked()
}

func (o *Outbox) startOneLocked() {
	if o.timer != nil {
		o.timer.Stop()
		o.timer = nil
	}
	b := o.takeLocked()
	if len(b.commands) == 0 {
		o.idle.Broadcast() // all of them were withdrawn
		return
	}
	o.active++
	go o.run(b)
}

// takeLocked moves the head of the queue into a batch, within the limits on commands and bytes.
func (o *Outbox) takeLocked() *Batch {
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

func (o *Outbox) run(b *Batch) {
	size, started := len(b.commands), time.Now()
	o.sizes.Observe(float64(size))
	o.deliver(b)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.linger.Done(size, len(o.queue), time.Since(started))
	o.active--
	o.startLocked()
	o.idle.Broadcast()
}

// Waiting returns how many batches are on their way, and how many commands wait for one.
func (o *Outbox) Waiting() (batches, commands int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.active, len(o.queue)
}

// Close refuses new commands and waits until the outcome of those under way is known. It returns early, with false,
// when ctx ends.
func (o *Outbox) Close(ctx context.Context) (finished bool) {
	stop := context.AfterFunc(ctx, func() {
		o.mu.Lock() // or the wake-up could come between the look at ctx and the wait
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
