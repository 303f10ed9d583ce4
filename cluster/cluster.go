// Package cluster makes several nodes apply one log in one order: consensus,
// membership, bootstrap and the peer port. It knows nothing of what the log says.
//
// DESIGN.md beside this file tells the flows, the goroutines and locks, the
// protocol of bootstrap, and why a read index is safe.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/cluster/internal/readindex"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
)

// Cluster is one node's part in one replicated state machine. Its methods may be
// called from any goroutine, unless they say otherwise.
type Cluster struct {
	cfg  Config
	name string
	run  string // drawn at each start
	log  *slog.Logger

	store *storage.Storage
	ident *identityStore
	link  *link.Link

	machine    *machine
	table      *memberTable
	applied    *appliedIndex
	readable   *readable
	leadership *leadershipState
	peers      *peers
	reason     *statusReason
	confirmer  *readindex.Confirmer
	bootstrap  *bootstrap
	pilot      *pilot

	raft      atomic.Pointer[raft.Raft]   // nil before bootstrap
	transport *transport.Transport        // set with raft
	reports   *transport.Notifications    // set with raft
	gossip    atomic.Pointer[gossip.Pool] // nil before bootstrap
	ready     chan struct{}               // closed when raft is set
	lastSpace atomic.Pointer[uint64]      // free bytes of the disk as last measured; nil = unknown

	proposals     gate          // futures that are waited for
	changes       chan struct{} // held by who changes the membership
	transferGuard transferGuard

	ctx        context.Context // ends when the node closes
	cancel     context.CancelFunc
	background sync.WaitGroup // goroutines that end with ctx
	retire     chan struct{}  // closed when the cluster has removed this node
	retireOnce sync.Once
	fatalOnce  sync.Once
	closing    sync.Once
	closed     chan struct{} // closed when Shutdown is done
	closeErr   error         // set before closed closes
}

// Open readies a node: it checks cfg, opens the data folder with the node's
// identity, log and snapshots, and listens on the peer port. Nothing is sent or
// answered before Start. The caller must Shutdown what Open returned.
func Open(cfg Config, sm StateMachine) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, codeError(CodeInvalid, err, "cluster configuration")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Faults = cmp.Or(cfg.Faults, new(Faults))
	c := &Cluster{
		cfg:        cfg,
		run:        newID(),
		log:        cfg.Logger,
		table:      newMemberTable(),
		applied:    new(appliedIndex),
		readable:   new(readable),
		leadership: newLeadershipState(),
		peers:      newPeers(),
		reason:     &statusReason{log: cfg.Logger},
		ready:      make(chan struct{}),
		changes:    make(chan struct{}, 1),
		retire:     make(chan struct{}),
		closed:     make(chan struct{}),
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
		Fatal: c.fatal, Logger: c.log, Faults: c.cfg.Faults.Disk, Keys: c.cfg.EncryptionKeys,
	}); err != nil {
		return err
	}
	hasState, err := raft.HasExistingState(c.store.Log(), c.store.Stable(), c.store.Snapshots())
	if err != nil {
		return fmt.Errorf("read the state of Raft: %w", err)
	}
	if c.ident, err = openIdentity(c.cfg.Dir, hasState); err != nil {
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
	c.machine = &machine{
		before: c.cfg.Faults.Apply,
		sm:     sm, self: c.NodeID(), clusterID: c.ClusterID, table: c.table, applied: c.applied, readable: c.readable,
		established: c.onEstablished, configured: c.onConfigured, committed: c.onCommitted,
		fatal: c.fatal,
	}
	c.confirmer = &readindex.Confirmer{
		Self: c.NodeID(), Timeout: c.cfg.ElectionTimeout,
		Leading: c.Leading, Commit: c.readableIndex, Voters: c.voters, QueryTerm: c.askTerm,
	}
	c.bootstrap = newBootstrap(c)
	c.pilot = newPilot(c)
	c.register()
	return nil
}

// openPeerPort finds the gossip keys and listens for the other nodes.
func (c *Cluster) openPeerPort(hasState bool) error {
	keysFrom, err := c.openGossipKeys(hasState)
	if err != nil {
		return err
	}
	c.link, err = link.Open(link.Config{
		Listen: c.cfg.PeerListen, Advertise: c.cfg.PeerAdvertise, Identity: c.linkIdentity,
		AllowBeforeJoin: c.allowBeforeJoin,
		TLS:             c.cfg.TLS, ClusterName: c.cfg.ClusterName,
		GossipKeys: func() [][]byte { return c.cfg.GossipKeys }, KeysFrom: keysFrom,
		Logger: c.log, Dial: c.cfg.Faults.Dial, DialTimeout: max(c.cfg.ElectionTimeout, minDialTimeout),
	})
	return err
}

// linkIdentity is what this node says in handshakes.
func (c *Cluster) linkIdentity() link.Identity {
	id := c.ident.get()
	return link.Identity{NodeID: id.NodeID, ClusterID: id.ClusterID}
}

// allowBeforeJoin lets nodes in that know already that this node belongs to their cluster, while it does not know yet.
// They are the other nodes of the bootstrap that it has agreed to, and the members of a cluster that is admitting it.
// Raft takes its connections when it runs. Calls wait for that as well: see afterBootstrap.
func (c *Cluster) allowBeforeJoin(remote link.Identity, p link.Purpose) bool {
	entering := c.bootstrap.entering.Load() // before the identity, which has the id when this is taken back
	id := c.ident.get()
	switch {
	case id.ClusterID != "": // since the handshake began
		return remote.ClusterID == id.ClusterID
	case id.Proposal.has(remote.NodeID) && remote.ClusterID == id.Proposal.ClusterID:
		return true
	}
	return p == link.PurposeRPC && entering != nil && remote.ClusterID == *entering
}

// Handle registers an RPC method that the other members can Call. All methods
// must be registered before Start. Names beginning with "cluster." are taken.
// A call that comes before this node takes part in the cluster waits for that.
func (c *Cluster) Handle(method string, h link.Handler) {
	c.link.Handle(method, link.PurposeRPC, c.afterBootstrap(h))
}

// HandleQuickly registers what answers a method from memory, without waiting,
// where it can: see link.QuickHandler. Handle's handler answers all other calls.
func (c *Cluster) HandleQuickly(method string, h link.QuickHandler) {
	c.link.HandleQuickly(method, func(from link.Identity, payload []byte) ([]byte, bool) {
		select {
		case <-c.ready:
		default:
			return nil, false
		}
		if c.ident.get().Removed || from.ClusterID != c.ClusterID() {
			return nil, false
		}
		return h(from, payload)
	})
}

// Start begins to answer peers and to take part: a node that belongs to a
// cluster starts Raft and gossip; another one looks for its fellows in the
// background, until a cluster is made or lets it in (see Ready). It returns when
// the background work runs; for a node with data that includes reading the
// snapshot. ctx bounds nothing else. It may be called once.
func (c *Cluster) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	id := c.ident.get()
	if id.Removed {
		c.link.Serve()
		c.reason.set("the cluster has removed this node: empty its data folder and start it as a new node")
		return nil
	}
	if err := c.refuseStart(ctx); err != nil {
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

// joinCluster searches until this node belongs to a cluster, and starts Raft.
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
		c.fatal(err)
	}
}

// goBackground runs f on a goroutine that ends with the node.
func (c *Cluster) goBackground(f func(context.Context)) {
	c.background.Go(func() { f(c.ctx) })
}

// fatal ends this node's part: see Config.Fatal. It never waits for Raft.
func (c *Cluster) fatal(err error) {
	c.fatalOnce.Do(func() {
		if c.machine != nil { // else the disk failed while it was opened
			c.machine.stop()
		}
		c.cfg.Fatal(err)
	})
}

// NodeID returns this node's id: random, made once, kept with the data.
func (c *Cluster) NodeID() string { return c.ident.nodeID() }

// Incarnation returns how often this node has been started; it grows by one,
// durably, before anything is sent.
func (c *Cluster) Incarnation() uint64 { return c.ident.get().Incarnation }

// ClusterID returns the id of the cluster this node belongs to; "" before bootstrap.
func (c *Cluster) ClusterID() string { return c.ident.get().ClusterID }

// PeerAddress returns the address under which others reach the peer port.
func (c *Cluster) PeerAddress() string { return c.link.Addr() }

// Ready is closed when this node belongs to a cluster and runs Raft.
func (c *Cluster) Ready() <-chan struct{} { return c.ready }

// Leadership returns the newest leadership that this node has applied, and a
// channel that is closed when it changes: with each established entry, and when
// this node gains or loses Raft leadership. A node that has won an election
// knows no leader until its own established entry is applied; a follower may
// name a leader that is gone.
func (c *Cluster) Leadership() (Leadership, <-chan struct{}) {
	l, changed := c.leadership.get()
	r := c.raft.Load()
	if leads := r != nil && r.State() == raft.Leader; leads != l.Self || (leads && r.CurrentTerm() != l.Epoch) {
		return Leadership{}, changed
	}
	return l, changed
}

// Leading reports whether this node leads in an established epoch right now, by
// its own knowledge: another leader may exist already. ReadIndex excludes that.
func (c *Cluster) Leading() (epoch uint64, ok bool) {
	l, _ := c.leadership.get()
	if !l.Self || !c.leads(l.Epoch) {
		return 0, false
	}
	return l.Epoch, true
}

// leads reports whether Raft leads in the term epoch.
func (c *Cluster) leads(epoch uint64) bool {
	r := c.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == epoch
}

// ReadIndex returns an index such that a state machine that has applied it shows
// every write acknowledged anywhere before the call began, and the epoch in which
// that was confirmed. It succeeds on the leader only, and asks the voters for
// their term, in rounds that concurrent calls share.
//
// votes are testimonies that the caller has already: a follower that asks on
// behalf of reads sends its own Term, taken after the last of these reads began,
// and the leader passes it on under the id that the follower proved. Votes of
// nodes that are no voters are ignored. With enough of them no round is needed.
//
// The error is ErrNotLeader if this node does not lead or has learned of a later
// term, or the context's.
func (c *Cluster) ReadIndex(ctx context.Context, votes ...Vote) (index, epoch uint64, err error) {
	if index, epoch, err = c.confirmer.Confirm(ctx, votes); errors.Is(err, readindex.ErrNotLeader) {
		err = ErrNotLeader
	}
	return index, epoch, err
}

// ReadIndexNow is ReadIndex for a caller that has votes enough. With too few it
// returns false, and does not wait for more.
func (c *Cluster) ReadIndexNow(votes ...Vote) (index, epoch uint64, ok bool) {
	return c.confirmer.ConfirmNow(votes)
}

// Term returns Raft's current term, which is durable before this node grants a
// vote in it. 0 before bootstrap. It never blocks.
func (c *Cluster) Term() uint64 {
	if r := c.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// WaitApplied waits until the state machine has applied everything up to index,
// which must come from ReadIndex, a Proposal or AppliedIndex of some node: the
// log also holds entries that no state machine ever sees. The error is the
// context's, or ErrClosed.
func (c *Cluster) WaitApplied(ctx context.Context, index uint64) error {
	return c.applied.wait(ctx, index)
}

// AppliedIndex returns the index of the last entry that the state machine has
// applied. Everything up to it is visible when this returns.
func (c *Cluster) AppliedIndex() uint64 { return c.applied.load() }

// CommitIndex returns the last index that this node knows to be committed. It may
// name an entry that the state machine never sees; do not wait for it.
func (c *Cluster) CommitIndex() uint64 {
	if r := c.raft.Load(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// readableIndex returns the last index known to be committed that a read has to wait for.
func (c *Cluster) readableIndex() uint64 { return c.readable.last(c.CommitIndex()) }

// AddCommands counts commands that the state machine has applied, for
// Config.SnapshotCommands: only the state machine knows how many an entry holds.
func (c *Cluster) AddCommands(n int) { c.store.Trigger().AddCommands(n) }

// Storage returns what the disk has done so far; each call begins a new maximum.
func (c *Cluster) Storage() storage.Stats { return c.store.Stats() }

// Link returns the counters of the peer port.
func (c *Cluster) Link() link.Stats { return c.link.Stats() }
