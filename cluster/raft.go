package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/reload"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
)

const (
	// minDialTimeout is the minimum timeout for a TCP connection to a peer.
	minDialTimeout = 500 * time.Millisecond
	// minRaftTimeout is the minimum timeout of a Raft RPC. The usual timeout is four election timeouts, by which time a
	// follower has long since started an election.
	minRaftTimeout = 2 * time.Second
	// snapshotPollInterval is how often the log's growth is checked.
	snapshotPollInterval = time.Second
	// maxSnapshotRetryDelay bounds the backoff after a failed snapshot, each of which may write nearly the whole state.
	maxSnapshotRetryDelay = 30 * time.Second
	// establishRetry is the delay between a new leader's attempts to commit the entry that announces its leadership.
	establishRetry = 20 * time.Millisecond
)

// startRaft starts Raft and everything that depends on it.
func (c *Cluster) startRaft() error {
	tr, err := transport.NewStreamTransport(transport.StreamConfig{
		Streams:         c.link.RaftStreamLayer(),
		Addresses:       c,
		Timeout:         max(minRaftTimeout, 4*c.cfg.ElectionTimeout),
		AppendAllowance: c.cfg.ElectionTimeout / 2,
		TransferTimeout: c.cfg.ElectionTimeout,
		Replicates:      c.isLeaderOfPeer,
		Logger:          newRaftLogger(c.ctx, c.log, "raft-transport"),
		Faults:          c.cfg.Faults.Raft,
	})
	if err != nil {
		return fmt.Errorf("start the Raft transport: %w", err)
	}
	c.transport = tr
	c.notifications = transport.NewLeadershipNotifier()
	rc := c.raftConfig()
	justBootstrapped, err := c.writeInitialRaftConfig(rc)
	if err != nil {
		return err
	}
	r, err := c.newRaft(rc)
	if err != nil {
		return fmt.Errorf("start Raft: %w", err)
	}
	c.loading.Begin(c.log, "replaying the log", int64(r.LastIndex()-min(r.LastIndex(), c.applied.Load())))
	c.measureDiskSpace() // before the first write is accepted
	c.reloader = reload.New(r)
	c.raft.Store(r)
	if c.ctx.Err() != nil { // Shutdown may have missed this instance
		return errors.Join(ErrClosed, c.stopRaft())
	}
	if !c.cfg.Standalone {
		if err := c.startGossipWhenResolved(); err != nil {
			return err // Shutdown stops Raft
		}
	}
	if c.canSkipElectionTimeout(justBootstrapped) {
		if err := c.reloader.CheckLeaderContact(); err != nil {
			return err
		}
	}
	close(c.ready)
	c.goBackground(c.runElectionTimer)
	c.goBackground(c.watchLeadership)
	c.goBackground(c.watchHungDisk)
	c.goBackground(c.watchProgress)
	c.goBackground(c.watchLeaderConnection)
	c.goBackground(c.watchQuorumConnections)
	c.goBackground(c.watchDiskSpace)
	c.goBackground(c.announceLoop)
	c.goBackground(c.snapshotLoop)
	c.goBackground(c.stopWhenRemoved)
	return nil
}

// newRaft restores the newest snapshot and starts Raft. raft.NewRaft panics if it cannot read an entry between that
// snapshot and the end of the log. It has started no goroutine by then.
func (c *Cluster) newRaft(rc *raft.Config) (r *raft.Raft, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = storage.NewDamagedError(c.cfg.Dir, fmt.Errorf("read the snapshot and the log after it: %v", cause))
		}
	}()
	limited := readAheadLimit{LogStore: c.store.LogStore(), closed: c.ctx, applied: c.applied, commitIndex: c.CommitIndex}
	log := c.transport.WrapLog(meteredLog{limited, &c.appending})
	return raft.NewRaft(rc, c.fsm, log, c.store.StableStore(), c.store.SnapshotStore(), c.transport)
}

// onRestoring is called on the apply goroutine, or by newRaft, before a snapshot is loaded.
func (c *Cluster) onRestoring() {
	c.loading.Begin(c.log, "loading a snapshot", c.store.NewestSnapshotBytes())
}

// isLeaderOfPeer reports whether this node is the leader in term and id is a member. It is a
// transport.IsLeaderOfPeerFunc.
func (c *Cluster) isLeaderOfPeer(id raft.ServerID, term uint64) bool {
	if !c.isLeaderInEpoch(term) {
		return false
	}
	_, member := c.raftServer(string(id))
	return member
}

func (c *Cluster) raftConfig() *raft.Config {
	rc := raft.DefaultConfig()
	rc.ProtocolVersion = raft.ProtocolVersionMax
	rc.LocalID = raft.ServerID(c.NodeID())
	reload.SetTimeouts(rc, c.cfg.ElectionTimeout)
	rc.CommitTimeout = c.cfg.CommitTimeout
	rc.MaxAppendEntries = maxAppendEntries
	rc.BatchApplyCh = true
	rc.ShutdownOnRemove = false // handled by markSelfRemoved
	rc.NotifyCh = c.notifications.Channel()
	rc.NoLegacyTelemetry = true
	rc.Logger = newRaftLogger(c.ctx, c.log, "raft")
	// snapshotLoop triggers snapshots by bytes and commands, so disable Raft's entry threshold.
	rc.SnapshotThreshold = math.MaxInt64
	rc.TrailingLogs = c.store.SnapshotTrigger().TrailingLogs(0)
	return rc
}

// writeInitialRaftConfig writes the agreed initial configuration to an empty log and reports whether it did. A node
// that joined has no proposal, or that of a failed bootstrap, and receives the log from the leader instead.
func (c *Cluster) writeInitialRaftConfig(rc *raft.Config) (seeded bool, err error) {
	id := c.identity.get()
	if id.Seeded || id.Proposal == nil || id.Proposal.ClusterID != id.ClusterID {
		return false, nil
	}
	var list raft.Configuration
	for _, p := range id.Proposal.Peers {
		list.Servers = append(list.Servers, raft.Server{ID: raft.ServerID(p.ID), Address: serverAddress(p.ID, p.PeerAddress)})
	}
	err = raft.BootstrapCluster(rc, c.store.LogStore(), c.store.StableStore(), c.store.SnapshotStore(), c.transport, list)
	if errors.Is(err, raft.ErrCantBootstrap) {
		err = c.resumeInterruptedRaftBootstrap(list)
	}
	if err != nil {
		return false, fmt.Errorf("write the first configuration: %w", err)
	}
	return true, c.markInitialRaftConfigWritten()
}

// resumeInterruptedRaftBootstrap resumes a raft.BootstrapCluster that a crash interrupted. That function writes the
// term and then the configuration, and treats either as proof of completion, so a single node would wait forever for
// its configuration. Raft has not run on this node yet, so no vote is lost.
func (c *Cluster) resumeInterruptedRaftBootstrap(list raft.Configuration) error {
	last, err := c.store.LogStore().LastIndex()
	if err != nil || last > 0 {
		return err
	}
	if snapshots, err := c.store.SnapshotStore().List(); err != nil || len(snapshots) > 0 {
		return err
	}
	return c.store.LogStore().
		StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(list)})
}

func (c *Cluster) markInitialRaftConfigWritten() error {
	return c.identity.update(func(id *nodeIdentity) { id.Seeded = true })
}

// onConfigApplied is called on the apply goroutine when a configuration is applied.
func (c *Cluster) onConfigApplied(raft.Configuration) {
	if c.identity.get().Seeded {
		return
	}
	if err := c.markInitialRaftConfigWritten(); err != nil {
		c.failFatally(err)
	}
}

// onCommitted is called on the apply goroutine before entries are applied. A leader notifies its followers immediately;
// otherwise a follower read would wait for the next entry or CommitTimeout to learn the commit index.
func (c *Cluster) onCommitted(index uint64) {
	if r := c.raft.Load(); r != nil && r.State() == raft.Leader {
		c.transport.NotifyCommit(r.CurrentTerm(), index)
	}
}

// snapshotLoop takes a snapshot whenever the log has grown enough or the newest one is damaged.
func (c *Cluster) snapshotLoop(ctx context.Context) {
	verify := time.NewTicker(c.cfg.SnapshotVerifyInterval)
	defer verify.Stop()
	delay := snapshotPollInterval
	poll := time.NewTicker(delay)
	defer poll.Stop()
	for {
		select {
		case <-poll.C:
		case <-verify.C:
			c.store.VerifySnapshot()
		case <-ctx.Done():
			return
		}
		c.store.SnapshotTrigger().SetServers(len(c.raftServers()))
		if !c.store.SnapshotTrigger().ShouldSnapshot() {
			continue
		}
		if err := c.Snapshot(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("snapshot failed, so the log on disk keeps growing; retrying", "dir", c.cfg.Dir, "error", err)
			delay = min(2*delay, maxSnapshotRetryDelay)
		} else {
			delay = snapshotPollInterval
		}
		poll.Reset(delay)
	}
}

// replaceDamagedSnapshot verifies the newest snapshot, and replaces it if it is damaged. A shutdown is the last chance
// to do so.
func (c *Cluster) replaceDamagedSnapshot(ctx context.Context) {
	if ctx.Err() != nil || c.raft.Load() == nil {
		return
	}
	err := c.runInBackgroundAndWait(ctx, func() error {
		c.store.VerifySnapshot()
		return nil
	})
	if err != nil || !c.store.SnapshotTrigger().IsNewestSnapshotDamaged() {
		return
	}
	if err := c.Snapshot(ctx); err != nil {
		c.log.Error("stopping with a damaged snapshot; this node may have to be replaced", "dir", c.cfg.Dir, "error", err)
	}
}

// Snapshot takes a snapshot and compacts the log. It returns once the snapshot is on disk.
func (c *Cluster) Snapshot(ctx context.Context) error {
	r := c.raft.Load()
	if r == nil {
		return ErrNoCluster
	}
	if err := c.updateTrailingLogs(r); err != nil {
		return err
	}
	return c.runInBackgroundAndWait(ctx, func() error {
		err := c.awaitSnapshot(r, r.Snapshot())
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		return err
	})
}

// awaitSnapshot keeps the trailing log up to date until Raft compacts. A follower that returns meanwhile receives the
// previous snapshot, and then needs the entries since that one.
func (c *Cluster) awaitSnapshot(r *raft.Raft, snapshot raft.Future) error {
	const updateInterval = 50 * time.Millisecond
	done := make(chan error, 1)
	go func() { done <- snapshot.Error() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(updateInterval):
			_ = c.updateTrailingLogs(r) // the previous value stays
		}
	}
}

func (c *Cluster) updateTrailingLogs(r *raft.Raft) error {
	return c.reloader.SetTrailingLogs(c.store.SnapshotTrigger().TrailingLogs(c.followerLag(r)))
}

// followerLag returns the entries that the slowest reachable follower has not acknowledged; 0 unless this node leads.
func (c *Cluster) followerLag(r *raft.Raft) (entries uint64) {
	if r.State() != raft.Leader {
		return 0
	}
	term, last := r.CurrentTerm(), r.LastIndex()
	for _, s := range c.raftServers() {
		if string(s.ID) == c.NodeID() || c.transport.IsUnreachable(s.ID, term) {
			continue
		}
		acked, _ := c.transport.LastAcked(s.ID, term)
		entries = max(entries, last-min(last, acked))
	}
	return entries
}

// lastLogPosition returns the index and term of the last log entry.
func lastLogPosition(r *raft.Raft) (index, term uint64) {
	stats := r.Stats()
	index, _ = strconv.ParseUint(stats["last_log_index"], 10, 64)
	term, _ = strconv.ParseUint(stats["last_log_term"], 10, 64)
	return index, term
}

// lastSnapshotIndex returns the index of the newest snapshot.
func lastSnapshotIndex(r *raft.Raft) uint64 {
	index, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64)
	return index
}
