package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"google.golang.org/protobuf/proto"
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
// Raft calls its methods on one goroutine. Other goroutines access only halted and configIndex.
type raftFSM struct {
	sm          StateMachine
	self        string
	clusterID   func() string
	table       *memberTable
	applied     *appliedIndex
	readBarrier *readBarrier
	// established and configured are called when a new leader's announcement entry or a Raft configuration is applied,
	// respectively.
	established func(Leadership)
	configured  func(raft.Configuration)
	// committed is called with the commit index before the entries are applied. It may be nil.
	committed   func(index uint64)
	beforeApply func() // test hook; may be nil
	fatal       func(error)

	// configIndex is the index of the last applied configuration, or of a later snapshot that includes it.
	configIndex atomic.Uint64

	halted atomic.Bool
	index  uint64 // of the last applied entry
	term   uint64
	leader Leadership
	batch  []Entry // reused buffer of entries for the StateMachine
}

var _ raft.BatchingFSM = (*raftFSM)(nil)

// Apply applies one entry. Raft calls ApplyBatch instead.
func (m *raftFSM) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies committed entries. Each result is nil or an error.
//
// Entries up to the applied index are skipped: after installing a snapshot older than the current state, Raft resends
// the entries that follow it.
func (m *raftFSM) ApplyBatch(logs []*raft.Log) []any {
	if m.beforeApply != nil {
		m.beforeApply()
	}
	m.readBarrier.recordCommittedEntries(logs)
	if m.committed != nil {
		m.committed(logs[len(logs)-1].Index)
	}
	responses := make([]any, len(logs))
	for _, l := range logs {
		if m.halted.Load() {
			break
		}
		if l.Index <= m.index {
			continue
		}
		if err := m.applyEntry(l); err != nil {
			m.stopNodeOnFailure(fmt.Errorf("apply log entry %d: %w", l.Index, err))
			break
		}
		m.index, m.term = l.Index, l.Term
	}
	if err := m.applyBufferedEntries(); err != nil {
		m.stopNodeOnFailure(fmt.Errorf("apply log entries up to %d: %w", m.index, err))
	}
	if m.halted.Load() {
		for i := range responses {
			responses[i] = errHalted
		}
		return responses
	}
	m.applied.advance(max(m.index, m.applied.load()))
	return responses
}

// applyEntry applies an internal entry, or adds an application entry to the batch.
func (m *raftFSM) applyEntry(l *raft.Log) error {
	if l.Type == raft.LogConfiguration {
		m.configIndex.Store(l.Index)
		m.configured(raft.DecodeConfiguration(l.Data))
		return nil
	}
	if l.Type != raft.LogCommand || len(l.Data) == 0 {
		return nil
	}
	switch l.Data[0] {
	case kindApplication, kindMaintenance:
		m.batch = append(m.batch, Entry{Index: l.Index, Term: l.Term, Data: l.Data[1:]})
		return nil
	case kindInternal:
		if err := m.applyBufferedEntries(); err != nil {
			return err
		}
		return m.applyInternalEntry(l)
	default:
		return fmt.Errorf("unknown kind %d: a newer release wrote it", l.Data[0])
	}
}

// applyBufferedEntries passes the batched entries to the StateMachine.
func (m *raftFSM) applyBufferedEntries() error {
	if len(m.batch) == 0 || m.halted.Load() {
		return nil
	}
	err := m.sm.Apply(m.batch)
	clear(m.batch)
	m.batch = m.batch[:0]
	return err
}

func (m *raftFSM) applyInternalEntry(l *raft.Log) error {
	var in clusterpb.Internal
	if err := proto.Unmarshal(l.Data[1:], &in); err != nil {
		return fmt.Errorf("decode: %w", err)
	}
	switch e := in.GetEntry().(type) {
	case *clusterpb.Internal_Established:
		m.recordLeader(Leadership{NodeID: e.Established.GetNodeId(), Epoch: l.Term})
	case *clusterpb.Internal_MemberPut:
		m.table.put(e.MemberPut.GetMember())
	case *clusterpb.Internal_MemberRemove:
		if e.MemberRemove.GetMayRejoin() {
			m.table.deleteRecord(e.MemberRemove.GetId())
		} else {
			m.table.remove(e.MemberRemove.GetId())
		}
	default:
		return errors.New("unknown internal entry: a newer release wrote it")
	}
	return nil
}

// recordLeader records a leader. The StateMachine is notified before any goroutine that waits for leadership.
func (m *raftFSM) recordLeader(l Leadership) {
	l.Self = l.NodeID == m.self
	m.leader = l
	m.sm.Established(l)
	m.established(l)
}

// stop prevents any further entry from being applied.
func (m *raftFSM) stop() { m.halted.Store(true) }

// stopNodeOnFailure stops this node after a state machine failure.
func (m *raftFSM) stopNodeOnFailure(err error) {
	m.stop()
	m.fatal(err)
}

// Snapshot captures the cluster's and the application's state.
func (m *raftFSM) Snapshot() (raft.FSMSnapshot, error) {
	if m.halted.Load() {
		return nil, errHalted
	}
	app, err := m.sm.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("snapshot of the state machine: %w", err)
	}
	return &fsmSnapshot{header: m.snapshotHeader(), app: app}, nil
}

// Restore installs a snapshot unless it is older than the current state. Raft may install one whose entries are all
// applied already, and readers must not see the state go backward.
func (m *raftFSM) Restore(source io.ReadCloser) error {
	h, err := readHeader(source)
	if err != nil {
		return err
	}
	if err := m.checkSnapshotHeader(h); err != nil {
		return err
	}
	if m.halted.Load() || (m.index > 0 && h.GetAppliedIndex() <= m.index) {
		_, err := io.Copy(io.Discard, source)
		return err
	}
	if err := m.sm.Restore(source, h.GetAppliedIndex(), h.GetAppliedTerm()); err != nil {
		return fmt.Errorf("restore the state machine: %w", err)
	}
	m.table.restore(h.GetMembers(), h.GetRemovedIds())
	m.index, m.term = h.GetAppliedIndex(), h.GetAppliedTerm()
	if l := h.GetLeadership(); l.GetEpoch() > 0 {
		m.recordLeader(Leadership{NodeID: l.GetNodeId(), Epoch: l.GetEpoch()})
	}
	m.configIndex.Store(m.index)
	m.readBarrier.recordSnapshot(m.index)
	m.applied.advance(max(m.index, m.applied.load()))
	return nil
}
