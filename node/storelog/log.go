// Package storelog implements the log on a store that several servers share: Redis, DynamoDB, or memory in tests. One
// record, the head, defines the log. To append, a server writes an entry record and then swaps the head by
// compare-and-set. DESIGN.md describes the protocol.
package storelog

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/progress"
	"github.com/hydrastore/hydrastore/internal/watermark"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// Config configures a Log. New copies it. Fields are required unless their comment gives a default.
type Config struct {
	Store Store
	Keys  encryption.Keyring // encrypt all records; the zero value = no encryption

	ID              string // id of this server; "" = random at each start
	Name            string // of this server, for operators
	APIAddress      string // of this server, for operators; optional
	SentinelAddress string // of this server's Redis Sentinel port, for the other servers; optional
	Version         string // of the software, for operators
	SharedSettings  string // settings that must be equal on all servers, in configuration syntax

	// MarkerFile is created once this server has applied an entry. While it exists, the server does not start a new log in
	// an empty store, which would create the first admin again. "" = none.
	MarkerFile string
	// SpoolDir holds a snapshot while it replaces this server's state; "" = the directory for temporary files.
	SpoolDir string

	Limits         batching.Limits // BatchesInFlight is always 1: more would conflict with each other
	RequestTimeout time.Duration   // how long a read waits for an unresponsive store

	// Poll is how often an idle server checks for new entries. A shorter interval makes local reads fresher and costs
	// store reads.
	Poll time.Duration
	// SnapshotEntries and SnapshotBytes are thresholds for the entries since the last snapshot. Reaching either starts a
	// new one, but the bytes must also exceed the last snapshot's. Higher values make snapshots rarer and startup slower.
	SnapshotEntries uint64
	SnapshotBytes   int64
	// Sweep is how often one of the servers deletes records orphaned by crashed writers. A sweep reads the whole log.
	Sweep time.Duration
	// MaxAhead is how far an entry's time may be ahead of this server's clock before the server rejects it. 0 = no limit,
	// for a store with its own clock.
	MaxAhead time.Duration

	Monotonic func() time.Duration // time since an arbitrary fixed point
	Logger    *slog.Logger
	Fatal     func(error) // called when this server cannot apply the log
}

// MaxBatchBytes is the largest Limits.BatchBytes: an entry must fit into one record together with its predecessors'
// ids.
const MaxBatchBytes = maxPlaintextBytes - 8<<10

// DefaultConfig returns the defaults of all settings that are not specific to a server.
func DefaultConfig() Config {
	started := time.Now()
	return Config{
		Limits: batching.Limits{
			QueueCommands: 65_536,
			QueueBytes:    256 << 20,
			BatchCommands: 1_024,
			BatchBytes:    MaxBatchBytes,
		},
		RequestTimeout: 5 * time.Second, Poll: 250 * time.Millisecond,
		SnapshotEntries: 65_536, SnapshotBytes: 16 << 20, Sweep: 6 * time.Hour,
		Version: "dev", Monotonic: func() time.Duration { return time.Since(started) }, Logger: slog.Default(),
	}
}

// Hooks are notified of changes to the state machine. Applied and Restored run in log order while nothing else is
// applied, so they must not block.
type Hooks struct {
	// Applied is called for each entry, before the callers of its commands receive their results.
	Applied func(*fsm.ApplyResult)
	// Restored is called after a snapshot has replaced the state.
	Restored func()
	// Seed creates the initial data, such as default policies, and runs until ctx is done. It is restarted when the store
	// has lost entries.
	Seed func(ctx context.Context)
	// Snapshot is called when a snapshot of the state up to index is written, before it takes effect. It may block.
	Snapshot func(index uint64)
}

// Log is one server's handle on the shared log. Its methods are safe for concurrent use.
type Log struct {
	config      Config
	store       Store
	hooks       Hooks
	logger      *slog.Logger
	metrics     *metrics
	self        serverRecord
	process     string // random at each start
	machine     *fsm.Machine
	clock       *storeClock
	outbox      *batching.CommandOutbox
	pacer       *entryPacer // used by deliverBatch, which runs for one batch at a time
	flowControl *batching.FlowControl
	nextLagRead atomic.Int64 // monotonic time; see awaitNoLag
	rounds      *batching.QueryCoalescer[uint64]

	writing  sync.Mutex   // held while changing the head; lock before applying
	number   uint64       // of the last batch; guarded by writing
	priority headPriority // guarded by writing
	// uncertainSwaps counts the compare-and-sets of the head that got no response, each when the store responds again.
	uncertainSwaps atomic.Uint64

	applying   sync.Mutex      // held while applying entries
	position   appliedPosition // guarded by applying
	lag        *lagReporter    // likewise
	applied    watermark.Index
	known      atomic.Pointer[logHead] // the newest fully applied head; nil = none yet
	history    atomic.Pointer[string]  // logHead.History of the applied entries; nil = none yet
	origin     atomic.Pointer[string]  // logHead.Origin of the applied entries; nil = none yet
	fresh      atomic.Int64            // monotonic time at which the state was last known to be current; -1 = never
	catchUpErr atomic.Pointer[error]   // the result of the last catchUp; nil = success
	loading    progress.Tracker        // of a snapshot
	startup    startupProgress

	marked       bool // Config.MarkerFile was written; used by pollLoop, and by Close after it
	reportedFull bool // used only by pollLoop
	keyFailure   sync.Once
	reencrypting atomic.Bool

	waiting    sync.Map // entry id → *pendingWrite
	snapshots  localSnapshotState
	shares     batching.EntryShares
	reseed     chan struct{}
	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup
}

// New returns a log. Nothing is read or written before Start.
func New(c Config, m *fsm.Machine, h Hooks) *Log {
	c.Limits.BatchesInFlight = 1
	l := &Log{
		config: c, hooks: h, logger: c.Logger, metrics: newMetrics(), machine: m, process: newID(),
		self: serverRecord{
			ID:              cmp.Or(c.ID, newID()),
			Name:            c.Name,
			APIAddress:      c.APIAddress,
			SentinelAddress: c.SentinelAddress,
			Version:         c.Version,
			SharedSettings:  c.SharedSettings,
			FormatLevel:     fsm.SupportedFormatLevel,
		},
		clock: &storeClock{monotonic: c.Monotonic}, pacer: newEntryPacer(), reseed: make(chan struct{}, 1),
	}
	l.store = encryptedStore{Store: c.Store, keys: c.Keys, failed: l.onDecryptionFailure}
	l.priority = newHeadPriority(l.store)
	l.lag = newLagReporter(l.store)
	if c.Keys.Enabled() {
		l.self.Key = c.Keys.ID()
	}
	l.fresh.Store(-1)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.outbox = batching.New(batching.Config{
		Limits: c.Limits, Validate: m.ValidateCommand, Deliver: l.deliverBatch,
		Classify: func(c *fsmpb.Command) batching.Flow { return batching.FlowOf(c, m) },
		Check:    func(f batching.Flow) error { return batching.CheckFlow(f, m) },
	})
	l.flowControl = batching.NewFlowControl(c.RequestTimeout, l.outbox.Hold)
	l.rounds = batching.NewQueryCoalescer(batching.CoalescerConfig[uint64]{
		MaxInFlight: 1, Query: l.catchUpForLinearizableReads,
	})
	return l
}

// Start starts applying the log in the background. It does not wait for the store.
func (l *Log) Start(context.Context) error {
	l.background.Go(l.pollLoop)
	l.background.Go(l.runSeedDefaultsHook)
	return nil
}

// Close rejects new writes, completes those in flight and stops. ctx bounds the graceful part. The store stays open.
// It returns an error only if this is the last server, and it leaves a gap in the log.
func (l *Log) Close(ctx context.Context) (gapErr error) {
	if l.outbox.Close(ctx) {
		defer l.flowControl.Wait() // not otherwise, because a batch in flight may still begin a hold
	} else {
		l.logger.Warn("stopping with writes in flight; their callers get an unknown outcome")
	}
	defer context.AfterFunc(ctx, l.cancel)() // a catch-up in progress blocks the next steps
	if ctx.Err() == nil && l.deregisterServer(ctx) {
		if err := l.closeGapBeforeStop(ctx); err != nil {
			gapErr = fmt.Errorf("replace a lost part of the log: %w; restore a backup if no server becomes ready", err)
		}
		l.deregisterServer(ctx) // a heartbeat or tick may have registered it again
	}
	l.cancel()
	l.background.Wait()
	l.writeMarkerFile()
	l.writing.Lock() // wait for a write in flight
	defer l.writing.Unlock()
	l.applying.Lock()
	defer l.applying.Unlock()
	return gapErr
}

// Admit returns CodeOverloaded if a write of the flow would be rejected now.
func (l *Log) Admit(ctx context.Context, f batching.Flow) error { return l.outbox.Admit(ctx, f) }

// Submit appends a command and waits for its result and the index of its entry. Errors: see batching.CommandOutbox,
// with CodeUnavailable instead of CodeNoQuorum. CodeOverloaded also means that the store is full or throttled, or that
// the command's flow has used its share of it.
func (l *Log) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if l.isStoreFull() && batching.CanGrowStoredData(c, l.machine) {
		return nil, 0, errStoreFull()
	}
	if err := l.checkStagedSize(c); err != nil {
		return nil, 0, err
	}
	if err := l.takeShareFor(ctx, c); err != nil {
		return nil, 0, err
	}
	result, index, err := l.outbox.Submit(ctx, c)
	return result, index, l.asStoreError(err)
}

// ConfirmRead returns once this server has applied everything acknowledged on any server before the call. It returns
// that index and the log's time. It waits at most Config.RequestTimeout.
func (l *Log) ConfirmRead(ctx context.Context) (index uint64, timeMS int64, err error) {
	if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > l.config.RequestTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.config.RequestTimeout)
		defer cancel()
	}
	index, err = l.rounds.Wait(ctx)
	return index, l.NowMS(), l.asStoreError(err)
}

// asStoreError replaces CodeNoQuorum with the store's error, because this log has no quorum.
func (l *Log) asStoreError(err error) error {
	if session.CodeOf(err) != session.CodeNoQuorum {
		return err
	}
	if cause := l.Ready(); cause != nil {
		return cause
	}
	if l.store.IsThrottled() {
		return errStoreThrottled()
	}
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: time.Second,
		Message: "the store did not respond in time; nothing was changed",
	}
}

// RunAtBarrier runs f between two entries, once this server has applied everything acknowledged on any server before
// the call. No entry is applied while f runs, so f must be fast. After an error f has not run and never will.
func (l *Log) RunAtBarrier(ctx context.Context, f func()) error {
	noOp := &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}}
	if _, _, err := l.Submit(ctx, noOp); err != nil { // also advances the replicated clock
		return err
	}
	l.applying.Lock()
	defer l.applying.Unlock()
	f()
	return nil
}

// Staleness returns an upper bound on the staleness of this server's data, or false before the first successful read.
func (l *Log) Staleness() (time.Duration, bool) {
	fresh := l.fresh.Load()
	return max(0, l.config.Monotonic()-time.Duration(fresh)), fresh >= 0
}

// AppliedIndex returns the index of the last entry that this server has applied.
func (l *Log) AppliedIndex() uint64 { return l.applied.Load() }

// WaitApplied returns when this server has applied the entry at index, or with an error when ctx ends.
func (l *Log) WaitApplied(ctx context.Context, index uint64) error { return l.applied.Wait(ctx, index) }

// NowMS returns the log's time in Unix milliseconds, or 0 before the store's first response.
func (l *Log) NowMS() int64 {
	now := l.clock.nowMS()
	if now == 0 {
		return 0
	}
	return max(now, l.machine.ClockMS())
}

// ID returns the log's random id, or "" until this server has read it. The id changes when the store has lost entries.
func (l *Log) ID() string {
	if history := l.history.Load(); history != nil {
		return *history
	}
	return ""
}

// WaitReason describes why this server has not read the log yet.
func (l *Log) WaitReason() string {
	if err := l.Ready(); err != nil {
		return err.Error()
	}
	return cmp.Or(l.loading.String(), "it is reading the log from the store")
}

// NodeID returns this server's id.
func (l *Log) NodeID() string { return l.self.ID }

// NeedsResults reports to the state machine whether a caller on this server waits for the results of a batch.
func (l *Log) NeedsResults(_ uint64, origin string, _ uint64) bool { return origin == l.self.ID }

// Ready returns nil if this server can apply the log, and otherwise the reason.
func (l *Log) Ready() error {
	if err := l.store.Ready(); err != nil {
		return err
	}
	if err := l.catchUpErr.Load(); err != nil {
		return *err
	}
	if l.startup.hasBacklog() {
		return contract.ErrStarting("it is reading the entries that were appended during its start")
	}
	return nil
}
