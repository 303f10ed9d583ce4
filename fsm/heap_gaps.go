package fsm

import (
	"cmp"
	"math"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// An application can leave gaps in Go's heap faster than a pass of defragmentation closes them, because the pass must
// visit all plain keys. So each node measures its gaps, and names the application whose writes it must reject once they
// take the unused budget. The replicated state does not depend on that. See docs/adr/0199-defragmentation-backlog.md.

const (
	// A pass starts when the gaps exceed minHeapGapBytes plus this part of the budget. That is more than the garbage of
	// one collection cycle can leave.
	heapGapPart     = 12
	minHeapGapBytes = 48 << 20
	// entriesPerGapCheck spreads the cost of Options.HeapGapBytes over cheap entries.
	entriesPerGapCheck = 16
	// An application is the cause only if it has freed this part of the excess. Its count can be far below its gaps:
	// the garbage collections that reveal them halve it, and it omits the leaves that a write moves to another size class.
	minFreedPart = 16
)

// heapGaps is the latest measurement of the heap. Only the applying goroutine uses it.
type heapGaps struct {
	excessBytes int64  // beyond those that start a pass
	gcCycles    uint64 // see Options.GCCycles
}

// defragBacklog means that the gaps take more memory than the budget has left. It is immutable.
type defragBacklog struct {
	application string // the cause; "" = none has freed enough
}

// IsDefragBehind reports whether the gaps in this node's heap or arena take more memory than the budget has left. Only
// Apply closes them, so the caller should then append an entry every DefragInterval. It takes no lock.
func (m *Machine) IsDefragBehind() bool { return m.defragBacklog.Load() != nil }

// FragmentingApplication returns the application that is the cause of IsDefragBehind, or "". The node must not send its
// writes, other than deletions, or it can exceed its memory limit. It takes no lock.
func (m *Machine) FragmentingApplication() string {
	if backlog := m.defragBacklog.Load(); backlog != nil {
		return backlog.application
	}
	return ""
}

// IsHeapFragmented measures the gaps in this node's heap, and reports whether they suffice to start a pass. That moves
// only the state, so the caller should move or drop the other objects that clients can make it keep.
func (m *Machine) IsHeapFragmented() bool {
	return m.heapGapBytes != nil && m.heapGapBytes() > withReadLock(m, (*state).heapGapThresholdBytes)
}

// CriticalHeapGapBytes measures the gaps in this node's heap. It returns them if their excess is more than half of that
// which makes IsDefragBehind true, and otherwise 0. Gaps between other objects than plain keys must be closed then, or
// they would get an application's writes rejected.
func (m *Machine) CriticalHeapGapBytes() int64 {
	if m.heapGapBytes == nil {
		return 0
	}
	gapBytes := m.heapGapBytes()
	return withReadLock(m, func(s *state) int64 {
		if gapBytes-s.heapGapThresholdBytes() <= s.maxExcessGapBytes()/2 {
			return 0
		}
		return gapBytes
	})
}

// measureHeapGaps follows each entry.
func (m *Machine) measureHeapGaps(entryWork keyspace.Work) {
	s := stateOf(m)
	isDue := s.index%entriesPerGapCheck == 0 || entryWork >= minDefragWork || m.IsDefragBehind()
	if m.heapGapBytes == nil || !isDue {
		return
	}
	gaps := heapGaps{excessBytes: max(0, m.heapGapBytes()-s.heapGapThresholdBytes()), gcCycles: m.gcCycles()}
	if gaps.excessBytes == 0 && gaps.gcCycles != m.heapGaps.gcCycles { // the freed memory has left few gaps
		s.applications.HalveFreedBytes()
	}
	m.heapGaps = gaps
	backlog := s.findDefragBacklog(gaps.excessBytes)
	if backlog == nil || backlog.application == "" {
		backlog = cmp.Or(s.findCompactionBacklog(gaps.excessBytes), backlog)
	}
	m.defragBacklog.Store(backlog)
}

func (s *state) heapGapThresholdBytes() int64 { return minHeapGapBytes + s.budget.Bytes()/heapGapPart }

// maxExcessGapBytes returns the unused budget. A full node has a margin, so that an ordinary pass rejects nothing.
func (s *state) maxExcessGapBytes() int64 {
	if s.budget.Bytes() == 0 {
		return math.MaxInt64
	}
	return max(s.budget.Bytes()-s.applications.MemoryBytes().Total, s.heapGapThresholdBytes()/2)
}

// findDefragBacklog returns nil if there is none.
func (s *state) findDefragBacklog(excessBytes int64) *defragBacklog {
	if excessBytes <= s.maxExcessGapBytes() {
		return nil
	}
	application, freedBytes := s.applications.MostFreedBytes()
	if freedBytes < excessBytes/minFreedPart {
		return &defragBacklog{}
	}
	return &defragBacklog{application: application}
}
