package events

import (
	"context"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// Hub distributes the events of applied entries to subscribers. The code that applies the log must call OnApply and
// OnRestore.
type Hub struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	authorizer *access.Authorizer

	buffer        *Buffer
	generation    uint64 // the state machine's restore generation; owned by the apply goroutine
	slots         *streamSlots
	snapshotSlots *fairqueue.Semaphore // for subscribers that are receiving a snapshot, by user
	decodeSlots   *fairqueue.Semaphore // see subscriber.decodeNextBatch
}

// Config configures a Hub. All fields are required.
type Config struct {
	Core       *core.Core
	FSM        *fsm.Machine
	Log        core.Log
	Authorizer *access.Authorizer

	BufferBytes    int // size of the buffer of recent events
	MaxSubscribers int // maximum open event streams
}

// NewHub returns a Hub whose events start after the state machine's current index.
func NewHub(c Config) *Hub {
	h := &Hub{
		core: c.Core, fsm: c.FSM, log: c.Log, authorizer: c.Authorizer,
		buffer:        New(c.BufferBytes),
		slots:         newStreamSlots(c.MaxSubscribers),
		snapshotSlots: fairqueue.NewSemaphore(maxSnapshotStreams, "snapshots for subscribers"),
		decodeSlots:   fairqueue.NewSemaphore(runtime.GOMAXPROCS(0), "event streams").WithTimeSlices(),
	}
	h.OnRestore()
	return h
}

// OnApply publishes the events of an applied entry. It empties the buffer instead if the entry has restored a backup.
func (h *Hub) OnApply(a *fsm.ApplyResult) {
	if generation := h.fsm.RestoreGeneration(); generation != h.generation {
		h.generation = generation
		h.buffer.Reset(a.Index)
		return
	}
	h.buffer.AppendEntry(a.Index, a.WallOffset.Time(a.ClockMS).UnixMilli(), a.Events)
}

// OnRestore empties the buffer after a snapshot has replaced the state.
func (h *Hub) OnRestore() {
	h.generation = h.fsm.RestoreGeneration()
	h.buffer.Reset(h.fsm.Index())
}

// Collectors returns the metrics of the subscribers and the buffer.
func (h *Hub) Collectors() []prometheus.Collector {
	return metric.Set{metric.CollectorFunc(func(out metric.SampleWriter) {
		bytes, _ := h.buffer.Usage()
		out.Gauge("event_subscribers", "Open streams of events at this node.", float64(h.slots.count()))
		out.Gauge("event_bytes", "Memory of the recent events buffered for subscribers.", float64(bytes))
	})}
}

const (
	// maxSnapshotStreams bounds the subscribers that receive a snapshot concurrently. Each one pins the old copies of the
	// sessions modified since it started. One user gets half.
	maxSnapshotStreams = 4
	// snapshotTimeout is how long a subscriber may take to read the snapshot.
	snapshotTimeout = 5 * time.Minute
	// snapshotBatchSize is the number of sessions scanned for one batch of the snapshot. It is small, because a
	// stream keeps the buffer of its largest batch until it ends.
	snapshotBatchSize = 64
	// streamTouchInterval is how often an open stream counts as a use of its key.
	streamTouchInterval = time.Minute
)

// Subscribe opens an event stream, which the caller must close. The stream resumes after o.After, or starts with a
// snapshot of the active sessions if o.State is set or that position is no longer available. It requires a key with
// ScopeRead or ScopeActForUsers; the latter hides client addresses, user agents and other policies. The call counts as
// a use of the key, and so does every minute that the stream stays open. CodeOverloaded: this node has
// Config.MaxSubscribers streams open, or the caller's user has its share of them.
func (h *Hub) Subscribe(ctx context.Context, c contract.Call, o session.SubscribeOptions) (session.EventStream, error) {
	ctx, cancel := h.core.WithTimeout(ctx)
	defer cancel()
	p, err := h.authorizer.Authorize(ctx, c, contract.ScopeSession)
	if err == nil {
		err = requireEventAccess(p)
	}
	if err != nil {
		return nil, err
	}
	if p.ByPassword() {
		return nil, session.Invalid("Credentials", "cannot be rechecked while a stream is open; use a key")
	}
	user := p.Session().User
	if !h.slots.take(user) {
		return nil, errTooManySubscribers()
	}
	stream := &subscriber{hub: h, caller: p, user: user, history: h.core.LogHistoryID(), lastTouch: time.Now()}
	if err := stream.start(ctx, o); err != nil {
		h.slots.release(user)
		return nil, err
	}
	return stream, nil
}

func errTooManySubscribers() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: contract.ElectionRetryAfter,
		Message: "this node has too many event subscribers; retry on another one"}
}
