package fsm

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Plain keys are ordinary objects on Go's heap, and quotas count only the live ones. An application that keeps one key
// of each span, for one size class after the other, would occupy several times its quota. So each node moves the keys
// when its heap has too many gaps, as Redis' activedefrag does. The same goes for the chunks of records. The replicated
// state does not change.

// DefragInterval is the longest interval between entries at which defragmentation keeps its share of the time while
// IsDefragBehind.
const DefragInterval = 100 * time.Millisecond

const (
	// backlogTimePart of the replicated clock's time is for a pass that lags.
	backlogTimePart = 4
	// minDefragWork completes a pass even if little is written.
	minDefragWork keyspace.Work = 250_000
	// chunkDefragWork is the work of moving one chunk of records.
	chunkDefragWork keyspace.Work = 1500
)

// defragment follows an entry that has advanced the replicated clock by elapsed. It does as much work of a pass as the
// entry has done, or more while IsDefragBehind, and returns that work. It pauses while a snapshot runs.
func (m *Machine) defragment(entryWork keyspace.Work, elapsed time.Duration) (work keyspace.Work) {
	s := stateOf(m)
	if s.SnapshotGen != 0 || (!s.isDefragRunning() && m.heapGaps.excessBytes == 0) {
		return 0
	}
	if !s.isDefragRunning() {
		m.applyLock.do(s.beginDefrag)
	}
	limit := max(entryWork, minDefragWork)
	if m.IsDefragBehind() {
		limit = max(limit, backlogWork(elapsed))
	}
	for work < limit && s.isDefragRunning() {
		m.applyLock.do(func() { work += s.defrag(min(limit-work, workPerLock)) })
	}
	if !s.isDefragRunning() {
		s.applications.HalveFreedBytes()
	}
	return work
}

// backlogWork returns the share of a lagging pass in the time since the previous entry.
func backlogWork(elapsed time.Duration) keyspace.Work {
	return keyspace.WorkOf(min(elapsed, DefragInterval) / backlogTimePart)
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
