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

// NeedsResults reports whether this node needs a batch's results, as its origin or as the leader that proposed it. The
// state machine calls it.
func (l *Log) NeedsResults(term uint64, origin string, incarnation uint64) bool {
	return l.inbox.hasEpoch(term) || origin == l.cluster.NodeID() && incarnation == l.cluster.Incarnation()
}

func (m *clusterFSM) deliverResults(e cluster.Entry, applied *fsm.ApplyResult) {
	if applied.Ignored {
		return // stamped with another epoch; the origins resend its batches
	}
	commands := 0
	defer func() { m.log.cluster.CountAppliedCommands(commands) }()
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
	return hookedSnapshot{Snapshot: m.fsm.Snapshot(), before: m.log.hooks.Snapshot}, nil
}

// hookedSnapshot calls the Snapshot hook before it is written.
type hookedSnapshot struct {
	*fsm.Snapshot
	before func(index uint64)
}

func (s hookedSnapshot) WriteTo(w io.Writer) (int64, error) {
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
