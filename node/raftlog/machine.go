package raftlog

import (
	"io"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
)

// clusterFSM adapts the replicated state to cluster.StateMachine and delivers results to the waiting batches. Its
// methods run on the apply goroutine.
type clusterFSM struct {
	log *Log
	fsm *fsm.Machine
}

func (m *clusterFSM) Apply(entries []cluster.Entry) error {
	for _, e := range entries {
		started := time.Now()
		applied, err := m.fsm.Apply(e.Index, e.Term, e.Data)
		if err != nil {
			return err
		}
		m.log.metrics.applySeconds.Observe(time.Since(started).Seconds())
		m.log.hooks.Applied(applied)
		m.deliverResults(e, applied)
		m.log.barriers.run()
	}
	return nil
}

// NeedsResults reports whether this node needs a batch's results, because it submitted the batch or proposed it as the
// leader. The state machine calls it.
func (l *Log) NeedsResults(term uint64, origin string, incarnation uint64) bool {
	if l.inbox.receivedBatchesOfEpoch(term) {
		return true
	}
	return origin == l.cluster.NodeID() && incarnation == l.cluster.Incarnation()
}

func (m *clusterFSM) deliverResults(e cluster.Entry, applied *fsm.ApplyResult) {
	if applied.Ignored {
		return // the entry is stamped with another Raft term; the submitting nodes resend its batches
	}
	commands := 0
	defer func() { m.log.cluster.CountCommandsTowardSnapshot(commands) }()
	self, incarnation := m.log.cluster.NodeID(), m.log.cluster.Incarnation()
	for _, b := range applied.Batches {
		commands += len(b.Results)
		m.log.inbox.onBatchApplied(e.Term, b.Origin, b.Incarnation, b.Number, e.Index, b.Results)
		if b.Origin == self && b.Incarnation == incarnation {
			m.log.tracker.onBatchApplied(b.Number, e.Index, b.Results)
		}
	}
}

func (m *clusterFSM) Established(l cluster.Leadership) {
	m.log.tracker.onNewEpoch(l.Epoch)
	m.log.hooks.Established(l.Self)
}

func (m *clusterFSM) Snapshot() (cluster.Snapshot, error) {
	return snapshotWithPreWriteHook{Snapshot: m.fsm.Snapshot(), before: m.log.hooks.Snapshot}, nil
}

// snapshotWithPreWriteHook calls the Snapshot hook before it is written.
type snapshotWithPreWriteHook struct {
	*fsm.Snapshot
	before func(index uint64)
}

func (s snapshotWithPreWriteHook) WriteTo(w io.Writer) (int64, error) {
	s.before(s.Index())
	return s.Snapshot.WriteTo(w)
}

func (m *clusterFSM) Restore(r io.Reader, _, _ uint64) error {
	m.log.tracker.onRestore()
	if err := m.fsm.Restore(r); err != nil {
		return err
	}
	m.log.hooks.Restored()
	return nil
}
