// Package storelog is a log over a store that several servers share: Redis, DynamoDB, or memory in tests. One record,
// the head, decides what the log is: who appends an entry writes it and then swaps the head by compare-and-set.
// DESIGN.md has the protocol.
package storelog

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// Config of a Log. It is copied by New and not changed after. All fields are needed where nothing else is said.
type Config struct {
	Store Store
	Keys  encryption.Keyring // encrypt all records; the zero value = no encryption

	ID         string // of this server; "" = another one at each start
	Name       string // of this server, for operators
	APIAddress string // of this server, for operators; "" = not told
	Version    string // of the software, for operators
	Terms      string // settings that all servers must have alike, as operators write them

	Limits         batching.Limits // BatchesInFlight is always 1: more would overtake one another
	WaitingReads   int             // reads that wait for one question before others are refused
	RequestTimeout time.Duration   // how long a read waits for a store that does not answer

	// Poll is how often this server looks for what others wrote when nobody asks. Shorter makes local reads fresher,
	// and costs reads of the store.
	Poll time.Duration
	// SnapshotEntries and SnapshotBytes of entries make a new snapshot worthwhile, both together. More make snapshots
	// rarer, and the start of a server longer.
	SnapshotEntries uint64
	SnapshotBytes   int64
	// Sweep is how often one of the servers looks for records that crashed writers left behind. It reads the whole log.
	Sweep time.Duration
	// MaxAhead is how far an entry's time may be ahead of this server's clock before the server refuses it. 0 = any:
	// the store has a clock of its own.
	MaxAhead time.Duration

	Monotonic func() time.Duration // time since some fixed moment
	Logger    *slog.Logger
	Fatal     func(error) // called when this server cannot follow the log
}

// MaxBatchBytes is the largest Limits.BatchBytes: an entry must fit into one record, with the ids before it.
const MaxBatchBytes = maxPlaintextBytes - 8<<10

// DefaultConfig has the values of all settings that are not the server's own.
func DefaultConfig() Config {
	started := time.Now()
	return Config{
		Limits: batching.Limits{
			QueueCommands: 65_536,
			QueueBytes:    256 << 20,
			BatchCommands: 1_024,
			BatchBytes:    MaxBatchBytes,
		},
		WaitingReads: 65_536, RequestTimeout: 5 * time.Second, Poll: 250 * time.Millisecond,
		SnapshotEntries: 8_192, SnapshotBytes: 16 << 20, Sweep: 6 * time.Hour,
		Version: "dev", Monotonic: func() time.Duration { return time.Since(started) }, Logger: slog.Default(),
	}
}

// Hooks are called when something has happened to the state machine. The first two run in the order of the log, while
// nothing else is applied: they must not block.
type Hooks struct {
	// Applied is called for each entry, before the callers whose commands it held have their results.
	Applied func(*fsm.Applied)
	// Restored is called when a snapshot has taken the place of the state.
	Restored func()
	// Seed runs until ctx ends. It runs anew when the store has lost entries.
	Seed func(ctx context.Context)
	// Snapshot is called before the state up to index is written as a snapshot. It may block.
	Snapshot func(index uint64)
}

// Log is one server's side of the log. Its methods are safe for concurrent use.
type Log struct {
	config  Config
	store   Store
	hooks   Hooks
	logger  *slog.Logger
	metrics *metrics
	self    server
	machine *fsm.Machine
	clock   *clock
	outbox  *batching.Outbox
	rounds  *batching.Rounds[uint64]

	writing sync.Mutex // held by who changes the head, before following
	number  uint64     // of the last batch; under writing

	following sync.Mutex // held by who applies entries
	place     place      // under following
	applied   progress
	known     atomic.Pointer[head]   // the newest head that is applied whole; nil = none yet
	history   atomic.Pointer[string] // of the entries that are applied; nil = none yet
	fresh     atomic.Int64           // Monotonic when it was known that nothing is missing; -1 = never
	refusal   atomic.Pointer[error]  // why following failed last; nil = it did not

	keyFailure   sync.Once
	reencrypting atomic.Bool

	waiting    sync.Map // of *write by entry id: what this server has on its way
	snapshots  snapshots
	seedAgain  chan struct{}
	life       context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup
}

// New makes a log. Nothing is read or written before Start.
func New(c Config, m *fsm.Machine, h Hooks) *Log {
	c.Limits.BatchesInFlight = 1
	l := &Log{
		config: c, hooks: h, logger: c.Logger, metrics: newMetrics(), machine: m,
		self: server{
			ID:          cmp.Or(c.ID, newID()),
			Name:        c.Name,
			APIAddress:  c.APIAddress,
			Version:     c.Version,
			Terms:       c.Terms,
			FormatLevel: fsm.SupportedFormatLevel,
		},
		clock: &clock{monotonic: c.Monotonic}, seedAgain: make(chan struct{}, 1),
	}
	l.store = encryptedStore{Store: c.Store, keys: c.Keys, failed: l.decryptionFailed}
	if c.Keys.Enabled() {
		l.self.Key = c.Keys.ID()
	}
	l.fresh.Store(-1)
	l.life, l.cancel = context.WithCancel(context.Background())
	l.outbox = batching.New(c.Limits, l.deliver)
	l.rounds = batching.NewRounds(c.WaitingReads, l.round)
	return l
}

// Start begins to follow the log. It does not wait for the store.
func (l *Log) Start(context.Context) error {
	l.background.Go(l.watch)
	l.background.Go(l.seed)
	return nil
}

// Close refuses new writes, sees those under way through, and stops. ctx bounds the graceful part. The store stays
// open.
func (l *Log) Close(ctx context.Context) error {
	if !l.outbox.Close(ctx) {
		l.logger.Warn("stopping with writes under way: their outcome stays unknown to their callers")
	}
	if ctx.Err() == nil {
		l.leave(ctx)
	}
	l.cancel()
	l.background.Wait()
	l.writing.Lock() // a write that was under way has ended
	defer l.writing.Unlock()
	l.following.Lock()
	defer l.following.Unlock()
	return nil
}

// Submit sends one command through the log and waits for its result. It returns the index of its entry, too. Errors:
// see batching.Outbox, with CodeUnavailable in place of CodeNoQuorum.
func (l *Log) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := l.outbox.Submit(ctx, c)
	return result, index, l.blameStore(err)
}

// Confirm returns when this server has applied everything that was acknowledged anywhere before the call. It returns
// the index of that, and the log's time.
func (l *Log) Confirm(ctx context.Context) (index uint64, timeMS int64, err error) {
	index, err = l.rounds.Wait(ctx)
	return index, l.NowMS(), l.blameStore(err)
}

// blameStore says of a command or a read that was given up why: there is no majority here that could have been missing.
func (l *Log) blameStore(err error) error {
	if session.CodeOf(err) != session.CodeNoQuorum {
		return err
	}
	if cause := l.Ready(); cause != nil {
		return cause
	}
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: time.Second,
		Message: "the store did not answer in time; nothing was changed",
	}
}

// Between runs f between two entries, when this server has applied everything that was acknowledged anywhere before the
// call. No entry is applied while f runs, so f must be quick. After an error f has not run and will not.
func (l *Log) Between(ctx context.Context, f func()) error {
	nothing := &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}}
	if _, _, err := l.Submit(ctx, nothing); err != nil { // also brings the replicated clock up to date
		return err
	}
	l.following.Lock()
	defer l.following.Unlock()
	f()
	return nil
}

// Age returns the greatest possible age of this server's data; false if that is unknown since the start.
func (l *Log) Age() (time.Duration, bool) {
	fresh := l.fresh.Load()
	return max(0, l.config.Monotonic()-time.Duration(fresh)), fresh >= 0
}

// Applied returns the index of the last entry that this server has applied.
func (l *Log) Applied() uint64 { return l.applied.load() }

// WaitApplied returns when this server has applied the entry at index, or with an error when ctx ends.
func (l *Log) WaitApplied(ctx context.Context, index uint64) error { return l.applied.wait(ctx, index) }

// NowMS is the log's time; 0 when this server has not heard of it since its start.
func (l *Log) NowMS() int64 {
	now := l.clock.nowMS()
	if now == 0 {
		return 0
	}
	return max(now, l.machine.ClockMS())
}

// ID names the history of the log; "" before this server has read it. It changes when the store has lost entries.
func (l *Log) ID() string {
	if history := l.history.Load(); history != nil {
		return *history
	}
	return ""
}

// WaitsFor says why this server has not read the log yet.
func (l *Log) WaitsFor() string {
	if err := l.Ready(); err != nil {
		return err.Error()
	}
	return ""
}

// NodeID names this server.
func (l *Log) NodeID() string { return l.self.ID }

// Awaits reports whether somebody waits here for the results of a batch. The state machine asks.
func (l *Log) Awaits(_ uint64, origin string, _ uint64) bool { return origin == l.self.ID }

// Ready says why this server does not follow the log now; nil = it does.
func (l *Log) Ready() error {
	if err := l.store.Ready(); err != nil {
		return err
	}
	if err := l.refusal.Load(); err != nil {
		return *err
	}
	return nil
}
