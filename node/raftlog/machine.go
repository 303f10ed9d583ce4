package raftlog

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/batching"
)

// clusterFSM adapts the replicated state to cluster.StateMachine and delivers results to the waiting batches. Its
// methods run on the apply goroutine.
type clusterFSM struct {
	log *Log
	fsm *fsm.Machine
}

func (f *clusterFSM) Apply(entries []cluster.Entry) error {
	f.log.leader.onApplying()
	bytesBefore := f.fsm.MemoryBytes()
	for _, e := range entries {
		started := time.Now()
		applied, err := f.fsm.Apply(e.Index, e.Term, e.Data)
		if err != nil {
			return err
		}
		f.log.metrics.applySeconds.Observe(time.Since(started).Seconds())
		f.log.applyWork.add(batching.Load{Bytes: len(e.Data), Work: applied.Work.Duration()})
		f.log.hooks.Applied(applied)
		f.deliverResults(e, applied)
		f.log.barriers.run()
	}
	f.log.cluster.CountStateGrowth(f.fsm.MemoryBytes() - bytesBefore)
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

// replayTimePerCommand converts fsm.ApplyResult.Work into commands that count towards the next snapshot. With the
// default of a million commands, a restart replays about 4 s of such work.
const replayTimePerCommand = 4 * time.Microsecond

func (f *clusterFSM) deliverResults(e cluster.Entry, applied *fsm.ApplyResult) {
	if applied.Ignored {
		return // the entry is stamped with another Raft term; the submitting nodes resend its batches
	}
	commands := int(applied.Work.Duration() / replayTimePerCommand)
	defer func() { f.log.cluster.CountCommandsTowardSnapshot(commands) }()
	self, incarnation := f.log.cluster.NodeID(), f.log.cluster.Incarnation()
	for _, b := range applied.Batches {
		commands += len(b.Results)
		f.log.inbox.onBatchApplied(e.Term, b.Origin, b.Incarnation, b.Number, e.Index, b.Results)
		if b.Origin == self && b.Incarnation == incarnation {
			f.log.tracker.onBatchApplied(b.Number, e.Index, b.Results)
		}
	}
}

func (f *clusterFSM) Established(l cluster.Leadership) {
	f.log.tracker.onNewEpoch(l.Epoch)
	f.log.hooks.Established(l.Self)
}

func (f *clusterFSM) Snapshot() (cluster.Snapshot, error) {
	return snapshotWithHook{Snapshot: f.fsm.PacedSnapshot(), hook: f.log.hooks.Snapshot}, nil
}

// snapshotWithHook calls Hooks.Snapshot once it is written and released. Apply would cancel a snapshot that retains
// memory while the hook blocks.
type snapshotWithHook struct {
	fsm.Snapshot
	hook func(index uint64)
}

func (s snapshotWithHook) WriteTo(w io.Writer) (int64, error) {
	index := s.Index()
	n, err := s.Snapshot.WriteTo(w)
	if err != nil {
		return n, err
	}
	s.Release()
	s.hook(index)
	return n, nil
}

func (f *clusterFSM) Restore(r io.Reader, _, _ uint64) error {
	f.log.tracker.onRestore()
	err := f.fsm.Restore(r)
	if errors.Is(err, fsm.ErrStateLost) {
		return fmt.Errorf("%w: %w", cluster.ErrStateLost, err)
	} else if err != nil {
		return err
	}
	f.log.hooks.Restored()
	return nil
}
