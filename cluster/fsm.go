package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/internal/progress"
	"github.com/hydrastore/hydrastore/internal/watermark"
)

// The first byte of every log command is its kind.
const (
	kindApplication byte = 1
	kindInternal    byte = 2
	kindMaintenance byte = 3 // an application entry that reads do not wait for
)

// errHalted is the result of every entry after the state machine has failed.
var errHalted = errors.New("the state machine has failed on this node")

// raftFSM adapts the StateMachine to Raft. It applies the cluster's internal entries, forwards the rest, tracks the
// applied index (including configuration entries) and adds a header to snapshots.
//
// Raft calls its methods on one goroutine. Other goroutines access only halted, busy and configIndex.
type raftFSM struct {
	sm          StateMachine
	self        string
	clusterID   func() string
	table       *memberTable
	applied     *watermark.Index
	readBarrier *readBarrier
	// established and configured are called when a new leader's announcement entry or a Raft configuration is applied,
	// respectively.
	established func(Leadership)
	configured  func(raft.Configuration)
	// committed is called with the commit index before the entries are applied. It may be nil.
	committed   func(index uint64)
	beforeApply func() // test hook; may be nil
	fatal       func(error)
	// loading advances by the bytes of a snapshot, which restoring announces, and by applied entries.
	loading   *progress.Tracker
	restoring func()

	// configIndex is the index of the last applied configuration, or of a later snapshot that includes it.
	configIndex atomic.Uint64

	busy   busyMeter // of applying entries and restoring snapshots
	halted atomic.Bool
	index  uint64 // of the last applied entry
	term   uint64
	leader Leadership
	batch  []Entry // reused buffer of entries for the StateMachine
}

var _ raft.BatchingFSM = (*raftFSM)(nil)

// Apply applies one entry. Raft calls ApplyBatch instead.
func (f *raftFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies committed entries. Each result is nil or an error.
//
// Entries up to the applied index are skipped: after installing a snapshot older than the current state, Raft resends
// the entries that follow it.
func (f *raftFSM) ApplyBatch(logs []*raft.Log) []any {
	f.busy.begin()
	defer f.busy.end()
	if f.beforeApply != nil {
		f.beforeApply()
	}
	f.readBarrier.recordCommittedEntries(logs)
	if f.committed != nil {
		f.committed(logs[len(logs)-1].Index)
	}
	responses := make([]any, len(logs))
	before := f.index
	for _, l := range logs {
		if f.halted.Load() {
			break
		}
		if l.Index <= f.index {
			continue
		}
		if err := f.applyEntry(l); err != nil {
			f.stopNodeOnFailure(fmt.Errorf("apply log entry %d: %w", l.Index, err))
			break
		}
		f.index, f.term = l.Index, l.Term
	}
	if err := f.applyBufferedEntries(); err != nil {
		f.stopNodeOnFailure(fmt.Errorf("apply log entries up to %d: %w", f.index, err))
	}
	if f.halted.Load() {
		for i := range responses {
			responses[i] = errHalted
		}
		return responses
	}
	f.applied.Store(max(f.index, f.applied.Load()))
	f.loading.Advance(int64(f.index - before))
	return responses
}

// applyEntry applies an internal entry, or adds an application entry to the batch.
func (f *raftFSM) applyEntry(l *raft.Log) error {
	if l.Type == raft.LogConfiguration {
		f.configIndex.Store(l.Index)
		f.configured(raft.DecodeConfiguration(l.Data))
		return nil
	}
	if l.Type != raft.LogCommand || len(l.Data) == 0 {
		return nil
	}
	switch l.Data[0] {
	case kindApplication, kindMaintenance:
		f.batch = append(f.batch, Entry{Index: l.Index, Term: l.Term, Data: l.Data[1:]})
		return nil
	case kindInternal:
		if err := f.applyBufferedEntries(); err != nil {
			return err
		}
		return f.applyInternalEntry(l)
	default:
		return fmt.Errorf("unknown kind %d: a newer release wrote it", l.Data[0])
	}
}

// applyBufferedEntries passes the batched entries to the StateMachine.
func (f *raftFSM) applyBufferedEntries() error {
	if len(f.batch) == 0 || f.halted.Load() {
		return nil
	}
	err := f.sm.Apply(f.batch)
	clear(f.batch)
	f.batch = f.batch[:0]
	return err
}

func (f *raftFSM) applyInternalEntry(l *raft.Log) error {
	var in clusterpb.Internal
	if err := proto.Unmarshal(l.Data[1:], &in); err != nil {
		return fmt.Errorf("decode: %w", err)
	}
	switch e := in.GetEntry().(type) {
	case *clusterpb.Internal_Established:
		f.recordLeader(Leadership{NodeID: e.Established.GetNodeId(), Epoch: l.Term})
	case *clusterpb.Internal_MemberPut:
		f.table.put(e.MemberPut.GetMember())
	case *clusterpb.Internal_MemberRemove:
		if e.MemberRemove.GetMayRejoin() {
			f.table.deleteRecord(e.MemberRemove.GetId())
		} else {
			f.table.remove(e.MemberRemove.GetId())
		}
	default:
		return errors.New("unknown internal entry: a newer release wrote it")
	}
	return nil
}

// recordLeader records a leader. The StateMachine is notified before any goroutine that waits for leadership.
func (f *raftFSM) recordLeader(l Leadership) {
	l.Self = l.NodeID == f.self
	f.leader = l
	f.sm.Established(l)
	f.established(l)
}

// stop prevents any further entry from being applied.
func (f *raftFSM) stop() { f.halted.Store(true) }

// stopNodeOnFailure stops this node after a state machine failure.
func (f *raftFSM) stopNodeOnFailure(err error) {
	f.stop()
	f.fatal(err)
}

// Snapshot captures the cluster's and the application's state.
func (f *raftFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.halted.Load() {
		return nil, errHalted
	}
	app, err := f.sm.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("snapshot of the state machine: %w", err)
	}
	return &fsmSnapshot{header: f.snapshotHeader(), app: app}, nil
}

// Restore installs a snapshot unless it is older than the current state. Raft may install one whose entries are all
// applied already, and readers must not see the state go backward.
func (f *raftFSM) Restore(source io.ReadCloser) error {
	f.busy.begin()
	defer f.busy.end()
	h, err := readHeader(source)
	if err != nil {
		return err
	}
	if err := f.checkSnapshotHeader(h); err != nil {
		return err
	}
	if f.halted.Load() || (f.index > 0 && h.GetAppliedIndex() <= f.index) {
		_, err := io.Copy(io.Discard, source)
		return err
	}
	f.restoring()
	defer f.loading.End()
	if err := f.sm.Restore(f.loading.Reader(source), h.GetAppliedIndex(), h.GetAppliedTerm()); err != nil {
		err = fmt.Errorf("restore the state machine: %w", err)
		if errors.Is(err, ErrStateLost) {
			f.stopNodeOnFailure(err)
		}
		return err
	}
	f.table.restore(h.GetMembers(), h.GetRemovedIds())
	f.index, f.term = h.GetAppliedIndex(), h.GetAppliedTerm()
	if l := h.GetLeadership(); l.GetEpoch() > 0 {
		f.recordLeader(Leadership{NodeID: l.GetNodeId(), Epoch: l.GetEpoch()})
	}
	f.configIndex.Store(f.index)
	f.readBarrier.recordSnapshot(f.index)
	f.applied.Store(max(f.index, f.applied.Load()))
	return nil
}
