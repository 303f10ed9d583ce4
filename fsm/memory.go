package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/session"
)

// The memory of a record, including its index entries but not its variable-length data (see DESIGN.md). These constants
// are part of the replicated rules.
const (
	sessionRecordBytes = 280
	userRecordBytes    = 128
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory = budget.NodeMemory

// MinMemoryNode returns the node that determines the cluster's budget.
func (m *Machine) MinMemoryNode() NodeMemory {
	return withReadLock(m, func(s *state) NodeMemory { return s.budget.Smallest() })
}

// MemoryBytes returns the accounted bytes of the state. They are the same on all nodes at the same index.
func (m *Machine) MemoryBytes() int64 {
	return withReadLock(m, func(s *state) int64 {
		total, _ := s.applications.MemoryBytes()
		return total
	})
}

func (s *state) sessionAndUserBytes() int64 {
	users := s.users.count()
	return s.arena.Bytes + int64(s.sessions.n)*sessionRecordBytes + int64(users)*userRecordBytes
}

// checkMemoryGrowth returns an error if adding bytes of non-application data would exceed the cluster's memory budget.
// The part of the budget that is not set aside for applications is always available, even while applications exceed
// quotas that have shrunk.
func (s *state) checkMemoryGrowth(bytes int) *session.Error {
	if bytes <= 0 || s.budget.Bytes() == 0 {
		return nil
	}
	total, ofApplications := s.applications.MemoryBytes()
	available := s.budget.Bytes() - min(ofApplications, s.budget.ApplicationBytes())
	if total-ofApplications+int64(bytes) > available {
		return errOutOfMemory()
	}
	return nil
}

// errOutOfMemory rejects a write beyond the cluster's memory budget.
func errOutOfMemory() *session.Error {
	return session.Errorf(session.CodeOutOfMemory,
		"the cluster's memory budget is exhausted; an admin can revoke sessions, "+
			"or give the smallest node more memory (limits.memory)")
}
