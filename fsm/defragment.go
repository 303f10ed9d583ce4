package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Plain keys are ordinary objects on Go's heap, and quotas count only the live ones. An application that keeps one key
// of each span, for one size class after the other, would occupy several times its quota. So each node moves the keys
// when its heap has too many gaps, as Redis' activedefrag does. The same goes for the chunks of records. The replicated
// state does not change.

const (
	// A pass starts when the gaps exceed minHeapGapBytes plus this part of the budget. That is more than the garbage of
	// one collection cycle can leave.
	heapGapPart     = 12
	minHeapGapBytes = 48 << 20
	// entriesPerGapCheck spreads the cost of Options.HeapGapBytes.
	entriesPerGapCheck = 16
	// minDefragWork completes a pass even if little is written.
	minDefragWork keyspace.Work = 250_000
	// chunkDefragWork is the work of moving one chunk of records.
	chunkDefragWork keyspace.Work = 1500
)

// defragment does as much work of a pass as the entry has done, so that writes cannot outrun it. It pauses while a
// snapshot runs.
func (m *Machine) defragment(entryWork keyspace.Work) {
	s := stateOf(m)
	if s.SnapshotGen != 0 {
		return
	}
	if !s.isDefragRunning() && m.excessHeapGapBytes() > 0 {
		m.applyLock.do(s.beginDefrag)
	}
	for left := max(entryWork, minDefragWork); left > 0 && s.isDefragRunning(); {
		m.applyLock.do(func() { left -= s.defrag(min(left, workPerLock)) })
	}
}

func (s *state) beginDefrag() {
	s.applications.BeginDefrag()
	for _, pool := range s.recordPools() {
		pool.BeginDefrag()
	}
}

func (s *state) isDefragRunning() bool {
	return s.applications.IsDefragRunning() || slices.ContainsFunc(s.recordPools(), recordPool.IsDefragRunning)
}

// defrag is appdb.Table.Defrag for the plain keys and then the pools.
func (s *state) defrag(limit keyspace.Work) keyspace.Work {
	work := s.applications.Defrag(limit)
	for _, pool := range s.recordPools() {
		for ; work < limit && pool.IsDefragRunning(); work += chunkDefragWork {
			pool.DefragNext()
		}
	}
	return work
}

// excessHeapGapBytes returns the gaps beyond those that start a pass. It returns 0 between measurements.
func (m *Machine) excessHeapGapBytes() int64 {
	s := stateOf(m)
	if m.heapGapBytes == nil || s.index%entriesPerGapCheck != 0 {
		return 0
	}
	return max(0, m.heapGapBytes()-minHeapGapBytes-s.budget.Bytes()/heapGapPart)
}
