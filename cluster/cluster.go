// Package cluster replicates one ordered log across several nodes. It provides consensus, membership, bootstrap and the
// peer port, and treats log entries as opaque.
//
// DESIGN.md describes the flows, the goroutines and locks, the bootstrap protocol, and why the read index is safe.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/cluster/internal/readindex"
	"github.com/hydrastore/hydrastore/cluster/internal/reload"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/internal/progress"
	"github.com/hydrastore/hydrastore/internal/watermark"
)

// Cluster is one node of a replicated state machine. Its methods are safe for concurrent use unless noted otherwise.
type Cluster struct {
	cfg   Config
	name  string
	runID string // random, generated at each start
	log   *slog.Logger

	store    *storage.Storage
	identity *nodeIdentityStore
	link     *link.Link

	fsm         *raftFSM
	table       *memberTable
	applied     *watermark.Index
	readBarrier *readBarrier
	leadership  *leadershipState
	peers       *peerTracker
	reason      *notReadyReason
	loading     progress.Tracker // of a snapshot, or of the log after a restart
	confirmer   *readindex.LeadershipConfirmer
	bootstrap   *bootstrapper
	autopilot   *autopilotRunner

	raft          atomic.Pointer[raft.Raft]     // nil before bootstrap
	transport     *transport.Transport          // set with raft
	reloader      *reload.Reloader              // set with raft
	notifications *transport.LeadershipNotifier // set with raft
	gossip        atomic.Pointer[gossip.Pool]   // nil before bootstrap
	ready         chan struct{}                 // closed when raft is set
	diskSpace     atomic.Pointer[storage.Space] // at the last measurement; nil if unknown

	joined   atomic.Bool // this node entered the configuration since it started
	voting   atomic.Bool // the leader has confirmed this node's vote; see IsConfirmedVoter
	draining atomic.Bool // set by Drain

	proposals     inFlightOperations // pending futures
	changes       chan struct{}      // membership lock
	stuckTransfer stuckTransferDetector

	pendingProposals atomic.Int64 // entries passed to Raft whose outcome is not known yet
	appending        busyMeter
	stalledFor       atomic.Int64 // a time.Duration; see StalledFor
	leaderOutage     atomic.Pointer[leaderOutage]
	yields           atomic.Uint64
	yieldedAt        atomic.Pointer[time.Time] // nil if this node has never yielded for lack of progress

	ctx         context.Context // canceled when the node closes
	cancel      context.CancelFunc
	background  sync.WaitGroup // goroutines that exit with ctx
	removed     chan struct{}  // closed when the cluster has removed this node
	removedOnce sync.Once
	fatalOnce   sync.Once
	closing     sync.Once
	closed      chan struct{} // closed when Shutdown has finished
	closeErr    error         // set before closed is closed
}

// Open validates cfg, opens the data directory (identity, log and snapshots) and listens on the peer port. The node
// sends and serves nothing until Start. The caller must call Shutdown on the result.
func Open(cfg Config, sm StateMachine) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, wrapError(CodeInvalid, err, "cluster configuration")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Faults = cmp.Or(cfg.Faults, new(FaultInjectionHooks))
	c := &Cluster{
		cfg:         cfg,
		runID:       newRandomID(),
		log:         cfg.Logger,
		table:       newMemberTable(),
		applied:     new(watermark.Index),
		readBarrier: new(readBarrier),
		leadership:  newLeadershipState(),
		peers:       newPeerTracker(),
		reason:      &notReadyReason{log: cfg.Logger},
		ready:       make(chan struct{}),
		changes:     make(chan struct{}, 1),
		removed:     make(chan struct{}),
		closed:      make(chan struct{}),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if err := c.open(sm); err != nil {
		c.cancel()
		return nil, errors.Join(err, c.closeStores())
	}
	return c, nil
}

func (c *Cluster) open(sm StateMachine) error {
	var err error
	if c.store, err = storage.Open(storage.Config{
		Dir: c.cfg.Dir, LogStore: c.cfg.LogStore, WriteTimeout: c.cfg.WriteTimeout, SnapshotRetain: c.cfg.SnapshotRetain,
		SnapshotBytes: c.cfg.SnapshotBytes, SnapshotCommands: c.cfg.SnapshotCommands, TrailingBytes: c.cfg.TrailingBytes,
		Fatal: c.failFatally, Logger: c.log, Faults: c.cfg.Faults.Disk, Keys: c.cfg.EncryptionKeys,
		DiskBytes: uint64(c.cfg.DiskBytes), FreeBytes: c.cfg.Faults.FreeBytes,
	}); err != nil {
		return err
	}
	hasState, err := raft.HasExistingState(c.store.LogStore(), c.store.StableStore(), c.store.SnapshotStore())
	if err != nil {
		return fmt.Errorf("read Raft state: %w", err)
	}
	if c.identity, err = openNodeIdentityStore(c.cfg.Dir, hasState); err != nil {
		return err
	}
	c.name = cmp.Or(c.cfg.Name, c.NodeID())
	c.log = c.log.With("node", c.NodeID())
	c.reason.log = c.log
	if c.cfg.Standalone {
		err = c.openStandalone()
	} else {
		err = c.openPeerPort(hasState)
	}
	if err != nil {
		return err
	}
	c.fsm = &raftFSM{
		beforeApply: c.cfg.Faults.Apply,
		sm:          sm, self: c.NodeID(), clusterID: c.ClusterID, table: c.table, applied: c.applied,
		readBarrier: c.readBarrier,
		established: c.onLeaderEstablished, configured: c.onConfigApplied, committed: c.onCommitted,
		fatal: c.failFatally, loading: &c.loading, restoring: c.onRestoring,
	}
	c.confirmer = &readindex.LeadershipConfirmer{
		Self: c.NodeID(), Timeout: c.cfg.ElectionTimeout,
		Leading: c.LeaderEpoch, Commit: c.readBarrierIndex, Voters: c.voterIDs, QueryTerm: c.queryTerm,
	}
	c.bootstrap = newBootstrapper(c)
	c.autopilot = newAutopilotRunner(c)
	c.registerHandlers()
	return nil
}

// openPeerPort loads the gossip keys and listens for other nodes.
func (c *Cluster) openPeerPort(hasState bool) error {
	keysFrom, err := c.openGossipKeys(hasState)
	if err != nil {
		return err
	}
	c.link, err = link.Open(link.Config{
		Listen: c.cfg.PeerListen, Listener: c.cfg.PeerListener, Advertise: c.cfg.PeerAdvertise,
		Identity: c.handshakeIdentity, AllowBeforeJoin: c.allowsPeerBeforeJoin,
		TLS: c.cfg.TLS, ClusterName: c.cfg.ClusterName,
		GossipKeys: func() [][]byte { return c.cfg.GossipKeys }, KeysFrom: keysFrom,
		Logger: c.log, Dial: c.cfg.Faults.Dial, DialTimeout: max(c.cfg.ElectionTimeout, minDialTimeout),
	})
	return err
}

// handshakeIdentity returns the identity that this node presents in handshakes.
func (c *Cluster) handshakeIdentity() link.Identity {
	id := c.identity.get()
	return link.Identity{NodeID: id.NodeID, ClusterID: id.ClusterID}
}

// allowsPeerBeforeJoin admits peers that already count this node as a member before it knows so itself: the other
// candidates of its accepted proposal, and the members of the cluster it is joining. Raft accepts these connections
// once it runs. RPCs wait for that too; see delayUntilRaftStarts.
func (c *Cluster) allowsPeerBeforeJoin(remote link.Identity, p link.ConnPurpose) bool {
	joining := c.bootstrap.joining.Load() // load before the identity: a join sets the cluster id, then clears joining
	id := c.identity.get()
	switch {
	case id.ClusterID != "": // set since the handshake began
		return remote.ClusterID == id.ClusterID
	case id.Proposal.hasNode(remote.NodeID) && remote.ClusterID == id.Proposal.ClusterID:
		return true
	}
	return p == link.PurposeRPC && joining != nil && remote.ClusterID == *joining
}

// RegisterRPCHandler registers an RPC method that other members can Call. It must be called before Start. The prefix
// "cluster." is reserved. Calls that arrive before this node has joined wait until it has.
func (c *Cluster) RegisterRPCHandler(method string, h link.Handler) {
	c.link.RegisterRPCHandler(method, link.PurposeRPC, c.delayUntilRaftStarts(h))
}

// Start begins serving peers. A node that belongs to a cluster starts Raft and gossip. Any other node probes for peers
// in the background until it forms or joins a cluster (see Ready). Start returns once the background work is running,
// which includes restoring the snapshot. ctx applies to Start only. Start must be called at most once.
func (c *Cluster) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	id := c.identity.get()
	if id.Removed {
		c.link.Serve()
		c.reason.set("the cluster has removed this node: empty its data directory and start it as a new node")
		return nil
	}
	if err := c.checkDuplicateID(ctx); err != nil {
		return err
	}
	if id.ClusterID == "" {
		c.link.Serve()
		c.goBackground(c.joinCluster)
		return nil
	}
	if err := c.startRaft(); err != nil {
		return err
	}
	c.link.Serve()
	return nil
}

// joinCluster runs the bootstrap until this node belongs to a cluster, then starts Raft.
func (c *Cluster) joinCluster(ctx context.Context) {
	err := c.bootstrap.run(ctx)
	if ctx.Err() != nil {
		return
	}
	if err == nil {
		c.reason.clear()
		c.log.Info("this node belongs to a cluster now", "cluster", c.ClusterID())
		err = c.startRaft()
	}
	if err != nil && ctx.Err() == nil {
		c.failFatally(err)
	}
}

// goBackground runs f on a goroutine whose context is canceled at shutdown.
func (c *Cluster) goBackground(f func(context.Context)) {
	c.background.Go(func() { f(c.ctx) })
}

// failFatally stops the state machine and calls Config.Fatal, once. It never waits for Raft.
func (c *Cluster) failFatally(err error) {
	c.fatalOnce.Do(func() {
		if c.fsm != nil { // nil if the disk failed during Open
			c.fsm.stop()
		}
		c.cfg.Fatal(err)
	})
}

// NodeID returns this node's id, which is generated randomly once and stored in the data directory.
func (c *Cluster) NodeID() string { return c.identity.nodeID() }

// Incarnation returns how many times this node has started. It is incremented durably before anything is sent.
func (c *Cluster) Incarnation() uint64 { return c.identity.get().Incarnation }

// ClusterID returns the id of the cluster this node belongs to; "" before bootstrap.
func (c *Cluster) ClusterID() string { return c.identity.get().ClusterID }

// PeerAddress returns the advertised address of the peer port.
func (c *Cluster) PeerAddress() string { return c.link.Addr() }

// WaitReason returns how far the node has loaded its data, or otherwise Status().Reason. It never waits for the disk.
func (c *Cluster) WaitReason() string { return cmp.Or(c.loading.String(), c.reason.get()) }

// Ready is closed when this node belongs to a cluster and runs Raft.
func (c *Cluster) Ready() <-chan struct{} { return c.ready }

// Leadership returns the current leader according to the log that this node has applied. The channel is closed on the
// next change: when a new leader's announcement entry is applied, or when this node gains or loses Raft leadership. A
// node that has won an election reports no leader until it has applied its own announcement entry. A follower may
// report a stale leader.
func (c *Cluster) Leadership() (Leadership, <-chan struct{}) {
	l, changed := c.leadership.get()
	r := c.raft.Load()
	if leads := r != nil && r.State() == raft.Leader; leads != l.Self || (leads && r.CurrentTerm() != l.Epoch) {
		return Leadership{}, changed
	}
	return l, changed
}

// LeaderEpoch returns the Raft term (epoch) in which this node is the leader. ok is false unless it considers itself
// the leader and has applied the entry that announces this. A newer leader may already exist; ReadIndex rules that out.
func (c *Cluster) LeaderEpoch() (epoch uint64, ok bool) {
	l, _ := c.leadership.get()
	if !l.Self || !c.isLeaderInEpoch(l.Epoch) {
		return 0, false
	}
	return l.Epoch, true
}

// isLeaderInEpoch reports whether this node is the Raft leader in the term epoch.
func (c *Cluster) isLeaderInEpoch(epoch uint64) bool {
	r := c.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == epoch
}

// ReadIndex returns an index that covers every write acknowledged on any node before the call began, and the Raft term
// (epoch) in which leadership was confirmed. It succeeds only on the leader, which queries the voters for their terms.
// Each call sends its own queries, so callers should share one call among concurrent reads.
//
// votes are voters' terms that the caller already has. A follower that requests a read index sends its Term, read after
// the last of its reads began, and the leader passes it here under the follower's authenticated id. Votes of non-voters
// are ignored. If the votes form a majority, no voter is queried.
//
// It returns ErrNotLeader if this node is not the leader or has seen a later term, or the context's error.
func (c *Cluster) ReadIndex(ctx context.Context, votes ...Vote) (index, epoch uint64, err error) {
	if index, epoch, err = c.confirmer.Confirm(ctx, votes); errors.Is(err, readindex.ErrNotLeader) {
		err = ErrNotLeader
	}
	return index, epoch, err
}

// Term returns the current Raft term, or 0 before bootstrap. A term is durable before this node votes in it. Term never
// blocks.
func (c *Cluster) Term() uint64 {
	if r := c.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// WaitApplied waits until the state machine has applied everything up to index. The index must come from ReadIndex, a
// Proposal or some node's AppliedIndex, because the log also holds entries that the state machine never sees. It
// returns the context's error or ErrClosed.
func (c *Cluster) WaitApplied(ctx context.Context, index uint64) error {
	return c.applied.Wait(ctx, index)
}

// AppliedIndex returns the index of the last entry that the state machine has
// applied. Everything up to it is visible when this returns.
func (c *Cluster) AppliedIndex() uint64 { return c.applied.Load() }

// CommitIndex returns the last index that this node knows to be committed. The state machine may never see that entry,
// so do not pass it to WaitApplied.
func (c *Cluster) CommitIndex() uint64 {
	if r := c.raft.Load(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// readBarrierIndex returns the last committed index that a read must wait for.
func (c *Cluster) readBarrierIndex() uint64 {
	return c.readBarrier.indexReadsMustAwait(c.CommitIndex())
}

// CountCommandsTowardSnapshot counts applied commands toward Config.SnapshotCommands. Only the state machine knows how
// many commands an entry holds.
func (c *Cluster) CountCommandsTowardSnapshot(n int) {
	c.store.SnapshotTrigger().CountCommandsTowardSnapshot(n)
}

// CountStateGrowth reports the bytes by which applied entries have enlarged the state, or a negative number if it has
// shrunk. The disk's reserve then has space for a snapshot of that state. An upper estimate suffices.
func (c *Cluster) CountStateGrowth(bytes int64) { c.store.SnapshotTrigger().CountStateGrowth(bytes) }

// StorageStats returns disk statistics. Each call resets the maximum append latency.
func (c *Cluster) StorageStats() storage.Stats { return c.store.Stats() }

// PeerConnectionStats returns the counters of the peer port.
func (c *Cluster) PeerConnectionStats() link.Stats { return c.link.Stats() }
