// Package raftlog implements the replicated log on a Raft cluster. It batches this node's commands, forwards them to
// the leader and tracks their outcome. It also confirms reads, carries time across leader changes, and writes the
// entries that only advance time or remove expired sessions.
package raftlog

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

// Config configures a Log. New copies it. All fields are required.
type Config struct {
	Cluster        cluster.Config // passed to cluster.Open
	Version        string         // of the software, shown to operators
	RequestTimeout time.Duration  // how long a read waits for a leader
	Limits         Limits
	Clock          Clock
	Logger         *slog.Logger
}

// Limits bounds the queues of a Log. All values must be positive.
type Limits struct {
	batching.Limits     // a log entry has the same size limits as a batch
	InboxBatches    int // batches queued at the leader
}

// Hooks are callbacks for state machine events. The first three run on the apply goroutine, in log order, and must not
// block.
type Hooks struct {
	// Applied is called for each entry, before its commands' callers get their results.
	Applied func(*fsm.ApplyResult)
	// Restored is called after a snapshot has replaced the state.
	Restored func()
	// Established is called when a new leader's first entry is applied. self is true if this node is the leader.
	Established func(self bool)
	// Leading runs while this node is the leader, until ctx is done.
	Leading func(ctx context.Context)
	// Snapshot is called when a snapshot of the state up to index is written, before it takes effect. It may block.
	Snapshot func(index uint64)
}

// roundTripsPerRequest is how many round trips of a write to the leader should fit into the request timeout. Admission
// lets a write wait a quarter of it before it is sent, and a login has several writes.
const roundTripsPerRequest = 5

// Log is one node's side of the replicated log. Its methods are safe for concurrent use.
type Log struct {
	config  Config
	hooks   Hooks
	logger  *slog.Logger
	metrics *metrics
	machine *fsm.Machine
	cluster *cluster.Cluster

	time      *leaderTimeClock
	staleness *stalenessTracker
	tracker   *batchAttemptTracker
	outbox    *batching.CommandOutbox
	inbox     *leaderInbox
	leader    *leader
	reads     *readGate
	peers     *peerTracker
	liveness  *memberLivenessCounts
	barriers  barrierQueue
	catchUp   catchUpPacer
	applyWork workMeter

	lastFullDisks atomic.Pointer[nodepb.FullDisks] // the leader's last decision; nil = none since the start
	reserveShares batching.EntryShares             // see submitToReserve

	stopped  chan struct{} // closed at shutdown to release all waiters
	stopOnce sync.Once
	cancel   context.CancelFunc
	work     sync.WaitGroup
}

// New returns an unopened log. Opening is a separate step because the state machine, which Open takes, must be created
// with the log's NeedsResults method.
func New(c Config) *Log {
	l := &Log{
		config: c, logger: c.Logger, metrics: newMetrics(), stopped: make(chan struct{}),
		time: newLeaderTimeClock(c.Clock), tracker: newBatchAttemptTracker(), inbox: newLeaderInbox(c.Limits),
		peers:    newPeerTracker(),
		liveness: &memberLivenessCounts{clock: c.Clock},
		catchUp:  catchUpPacer{maxAge: c.RequestTimeout},
	}
	l.outbox = batching.New(batching.Config{
		Limits:   c.Limits.Limits,
		Validate: func(c *fsmpb.Command) error { return l.machine.ValidateCommand(c) }, // Open sets the machine
		Classify: func(c *fsmpb.Command) batching.Flow { return batching.FlowOf(c, l.machine) },
		Check:    func(f batching.Flow) error { return batching.CheckFlow(f, l.machine) },
		Deliver:  (&batchForwarder{log: l, tracker: l.tracker}).deliver,

		TargetRoundTrip: c.RequestTimeout / roundTripsPerRequest,
	})
	l.reads = newReadGate(l)
	l.leader = newLeader(l)
	l.config.Cluster.HasQueuedEntries = l.leader.hasQueuedEntries
	return l
}

// Open opens the node's data directory and peer port. Nothing is applied, sent or served before Start.
func (l *Log) Open(m *fsm.Machine, h Hooks) (err error) {
	l.machine, l.hooks = m, h
	if l.cluster, err = cluster.Open(l.config.Cluster, &clusterFSM{log: l, fsm: m}); err != nil {
		return fmt.Errorf("open cluster: %w", err)
	}
	l.logger = l.logger.With(slog.String("node", l.cluster.NodeID()))
	l.staleness = newStalenessTracker(l.config.Clock, l.cluster.AppliedIndex)
	l.registerHandlers()
	return nil
}

// Start starts the cluster node and returns once the background work is running. ctx applies to Start only.
func (l *Log) Start(ctx context.Context) error {
	if err := l.cluster.Start(ctx); err != nil {
		return fmt.Errorf("start cluster: %w", err)
	}
	running, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.work.Go(func() { l.leader.run(running) })
	return nil
}

// Close rejects new writes, waits for pending ones, transfers leadership and closes everything. ctx limits the graceful
// part; the rest always runs.
func (l *Log) Close(ctx context.Context) error {
	if !l.outbox.Close(ctx) {
		batches, commands := l.Backlog()
		l.logger.Warn("stopping with pending writes: their outcome is unknown to their callers",
			slog.Int("batches", batches), slog.Int("queued", commands))
	}
	// Keep the leader's loops running until leadership is transferred, because the inbox may hold other nodes' batches.
	err := l.cluster.Shutdown(ctx)
	l.stopOnce.Do(func() { close(l.stopped) })
	if l.cancel != nil {
		l.cancel()
	}
	l.work.Wait()
	return err
}

// Submit appends one command to the log and returns its result and the index of its entry. For errors, see
// batching.CommandOutbox.Submit. CodeUnavailable is also returned for a hung or full disk.
func (l *Log) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if err := l.checkHungDisk(); err != nil {
		return nil, 0, err
	}
	if full := l.checkQuorumHasSpace(); full != nil {
		return l.submitToReserve(ctx, c, full)
	}
	return l.submit(ctx, c)
}

func (l *Log) submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := l.outbox.Submit(ctx, c)
	if err != nil {
		err = l.annotateErrorIfDiskHung(err)
	}
	return result, index, err
}

// Admit returns CodeOverloaded if a write of the flow would be rejected now.
func (l *Log) Admit(ctx context.Context, f batching.Flow) error { return l.outbox.Admit(ctx, f) }

// ConfirmRead waits until this node has applied every write acknowledged before the call, and returns that index and
// leader time. Errors: CodeNoQuorum, CodeOverloaded, CodeUnavailable.
func (l *Log) ConfirmRead(ctx context.Context) (index uint64, timeMS int64, err error) {
	if l.ID() == "" {
		return 0, 0, contract.ErrStarting(l.WaitReason())
	}
	if err := l.checkHungDisk(); err != nil {
		return 0, 0, err
	}
	point, err := l.reads.wait(ctx)
	if err != nil {
		err = l.annotateErrorIfDiskHung(err)
	}
	return point.index, point.timeMS, err
}

// Backlog returns the number of this node's batches in flight and of its queued commands.
func (l *Log) Backlog() (batches, commands int) { return l.outbox.Backlog() }

// Staleness returns the maximum staleness of this node's data, or false if no leader has confirmed the data since this
// node started.
func (l *Log) Staleness() (time.Duration, bool) { return l.staleness.age() }

// AppliedIndex returns the index of the last entry that this node has applied.
func (l *Log) AppliedIndex() uint64 { return l.cluster.AppliedIndex() }

// WaitApplied waits until this node has applied the entry at index, or returns an error when ctx is done.
func (l *Log) WaitApplied(ctx context.Context, index uint64) error {
	return l.cluster.WaitApplied(ctx, index)
}

// NowMS returns this node's estimate of leader time in Unix milliseconds, or 0 if it has had no leader contact since it
// started.
func (l *Log) NowMS() int64 {
	us, _, synced := l.time.estimate()
	if !synced {
		return 0
	}
	return us / 1000
}

// ID returns the cluster id, or "" before this node belongs to a cluster.
func (l *Log) ID() string { return l.cluster.ClusterID() }

// NodeID returns the node's id, which is generated randomly once and stored with its data.
func (l *Log) NodeID() string { return l.cluster.NodeID() }

// PeerAddress returns the address of the peer port, for other nodes' join lists.
func (l *Log) PeerAddress() string { return l.cluster.PeerAddress() }

// DiskBytes returns the size of this node's disk, or 0 if it is unknown. It never changes.
func (l *Log) DiskBytes() int64 { return l.cluster.DiskBytes() }

// CheckDiskSpace returns an error if this node's disk is nearly full. CheckSpace instead covers a quorum's disks.
func (l *Log) CheckDiskSpace() error { return l.cluster.CheckDiskSpace() }

// CheckSpareSpace returns an error if the growth of another file could soon make this node's disk nearly full.
func (l *Log) CheckSpareSpace() error { return l.cluster.CheckSpareSpace() }

// Term returns Raft's current term; 0 before the cluster was bootstrapped.
func (l *Log) Term() uint64 { return l.cluster.Term() }
