package fsm

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Plain keys are ordinary objects on Go's heap, and quotas count only the live ones. An application that keeps one key
// of each span, for one size class after the other, would occupy several times its quota. So each node moves the keys
// when its heap has too many gaps, as Redis' activedefrag does. The same goes for the chunks of records and the nodes
// of indexes, which share spans with those keys. The replicated state does not change.

// DefragInterval is the longest interval between entries at which defragmentation keeps its share of the time while
// IsDefragBehind.
const DefragInterval = 100 * time.Millisecond

const (
	// backlogTimePart of the replicated clock's time is for a pass that lags.
	backlogTimePart = 4
	// minDefragWork completes a pass even if little is written.
	minDefragWork keyspace.Work = 250_000
	// relocationWork estimates the work of one call of a mem.Relocation.
	relocationWork keyspace.Work = 1500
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
	s.relocations = slices.Concat(s.registry.Relocations(), s.sessions.indexRelocations())
	for _, pool := range s.recordPools() {
		s.relocations = append(s.relocations, pool.Relocation())
	}
}

// indexRelocations omits the hash tables, which have too few shards to keep many spans in use.
func (ss *sessionTable) indexRelocations() []mem.Relocation {
	return []mem.Relocation{
		ss.order.Relocation(), mem.TreeRelocation(ss.identities), mem.TreeRelocation(ss.graces),
		mem.TreeRelocation(ss.revalidations), mem.TreeRelocation(ss.rechecks), mem.TreeRelocation(ss.claimExpiries),
	}
}

func (s *state) isDefragRunning() bool {
	return s.applications.IsDefragRunning() || len(s.relocations) > 0
}

// defrag is appdb.Table.Defrag for the plain keys and then the other structures.
func (s *state) defrag(limit keyspace.Work) keyspace.Work {
	work := s.applications.Defrag(limit)
	for ; work < limit && len(s.relocations) > 0; work += relocationWork {
		if more := s.relocations[0](); !more {
			s.relocations[0] = nil // its structure may be garbage by now
			s.relocations = s.relocations[1:]
		}
	}
	return work
}
