package fsm

import (
	"math/bits"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// These constants are part of the replicated rules. docs/adr/0100-memory-quotas.md derives them.
const (
	reservedBytes = 256 << 20 // of a node, for log caches, buffers and password hashing
	stateCopies   = 3         // the state, a snapshot being written, and a snapshot being installed
	minBudgetPart = 16        // the budget of a small node is this fraction of its memory
	maxNodeMemory = 1 << 50   // sums over all applications cannot overflow

	// Records and their index entries, without blobs (DESIGN.md).
	sessionRecordBytes = 280
	userRecordBytes    = 128
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory struct {
	Node  string
	Bytes int64
}

// Budget returns the accounted bytes that the node can hold; 0 without a report.
func (n NodeMemory) Budget() int64 {
	return max((n.Bytes-reservedBytes)/stateCopies, n.Bytes/minBudgetPart)
}

// Replaces reports whether n becomes the cluster's smallest node in place of smallest. departed is a node that has left
// the cluster, or "".
func (n NodeMemory) Replaces(smallest NodeMemory, departed string) bool {
	return n != smallest &&
		(smallest.Node == "" || smallest.Node == n.Node || smallest.Node == departed || n.Bytes < smallest.Bytes)
}

func (n NodeMemory) valid() bool { return validNode(n.Node) && n.Bytes > 0 && n.Bytes <= maxNodeMemory }

func (s *state) reportMemory(c *fsmpb.ReportMemory) *session.Error {
	switch reported := (NodeMemory{Node: s.origin, Bytes: c.Bytes}); {
	case !reported.valid():
		return errMalformed()
	case reported.Replaces(s.smallest, c.Departed):
		s.smallest = reported
	}
	return nil
}

// SmallestNode returns the node that determines the cluster's budget.
func (m *Machine) SmallestNode() NodeMemory {
	return reading(m, func(s *state) NodeMemory { return s.smallest })
}

// MemoryBytes returns the accounted bytes of the state. They are the same on all nodes at the same index.
func (m *Machine) MemoryBytes() int64 {
	return reading(m, func(s *state) int64 { return s.memoryUse().total })
}

// memoryUse sums up the accounted bytes and the settings of applications.
type memoryUse struct {
	total, applications int64
	requested           int64 // the sum of MaxMemoryBytes, each capped at the pool
	sharing             int64 // applications without MaxMemoryBytes
}

func (s *state) memoryUse() memoryUse {
	users := s.users.accounts.Len() + s.users.shells
	u := memoryUse{total: s.arena.Bytes + int64(s.sessions.n)*sessionRecordBytes + int64(users)*userRecordBytes}
	pool := s.applicationPool()
	for _, a := range s.users.applications {
		plain := a.plainBytes()
		u.total += plain
		u.applications += plain + a.sessionBytes
		u.requested += min(a.MaxMemoryBytes, pool)
		if a.MaxMemoryBytes == 0 {
			u.sharing++
		}
	}
	return u
}

// applicationPool is the part of the budget that applications divide among themselves.
func (s *state) applicationPool() int64 { return s.smallest.Budget() / 4 * 3 }

// quotaOf returns the bytes that an application may hold; 0 = no limit, because the cluster has no budget yet.
func (s *state) quotaOf(a *application) int64 { return s.quotaAt(s.memoryUse(), a) }

// quotaAt caps the application's share at the part of the budget that other data leaves free.
func (s *state) quotaAt(u memoryUse, a *application) int64 {
	budget := s.smallest.Budget()
	if budget == 0 {
		return a.MaxMemoryBytes
	}
	return max(1, min(u.share(a, s.applicationPool()), budget-u.total+a.memoryBytes()))
}

// share divides the pool. Explicit quotas that do not fit shrink in proportion, and leave an eighth to the applications
// that have none.
func (u memoryUse) share(a *application, pool int64) int64 {
	granted := min(u.requested, pool)
	if u.sharing > 0 {
		granted = min(granted, pool-pool/8)
	}
	if a.MaxMemoryBytes == 0 {
		return (pool - granted) / max(1, u.sharing)
	}
	high, low := bits.Mul64(uint64(min(a.MaxMemoryBytes, pool)), uint64(granted))
	share, _ := bits.Div64(high, low, uint64(max(1, u.requested)))
	return int64(share)
}

// checkGrowth rejects growth of data outside of applications beyond the budget. The part outside of the pool is always
// available, even while applications exceed quotas that have shrunk.
func (s *state) checkGrowth(bytes int) *session.Error {
	budget := s.smallest.Budget()
	if bytes <= 0 || budget == 0 {
		return nil
	}
	u := s.memoryUse()
	if u.total-u.applications+int64(bytes) <= budget-min(u.applications, s.applicationPool()) {
		return nil
	}
	return session.ErrOutOfMemory()
}

// mergeWithinBudget is mergeAttributes for a stored blob.
func (s *state) mergeWithinBudget(old []byte, changes []*fsmpb.AttributeChange, maxBytes int) ([]byte, *session.Error) {
	blob, err := mergeAttributes(old, changes, maxBytes)
	if err != nil {
		return nil, err
	}
	return blob, s.checkGrowth(len(blob) - len(old))
}
