package fsm

import (
	"fmt"
	"math"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory = budget.NodeMemory

// MinMemoryNode returns the node that determines the cluster's budget.
func (m *Machine) MinMemoryNode() NodeMemory {
	return withReadLock(m, func(s *state) NodeMemory { return s.budget.Smallest() })
}

// MemoryReports returns the latest report of each node, the smallest first.
func (m *Machine) MemoryReports() []NodeMemory {
	return withReadLock(m, func(s *state) []NodeMemory { return s.budget.Reports() })
}

// NeedsMemoryReport reports whether a ReportMemory with these values would change the state.
func (m *Machine) NeedsMemoryReport(n NodeMemory) bool {
	return withReadLock(m, func(s *state) bool { return s.budget.IsOutdatedBy(n) })
}

// MemoryBytes returns the accounted bytes of the state. They are the same on all nodes at the same index.
func (m *Machine) MemoryBytes() int64 {
	return withReadLock(m, func(s *state) int64 { return s.applications.MemoryBytes().Total })
}

func (s *state) sessionAndUserBytes() int64 {
	sessionBytes := int64(s.sessions.n)*budget.SessionRecordBytes + s.sessions.renewalReserveBytes
	userBytes := int64(s.users.count())*budget.UserRecordBytes + int64(s.users.bySubject.Len())*pinIndexBytes
	userBytes += int64(s.users.policyCharges.Len()) * policyChargeBytes
	return s.arena.Bytes + sessionBytes + userBytes
}

// adjustApplicationBytes adds a user to (delta = 1) or removes it from (delta = -1) the memory of applications, if it
// has no account, second factor or native session.
func (us *userTable) adjustApplicationBytes(slot userSlot, delta int64) {
	hasNativeSessions := us.links.At(slot).chargedKiB != [2]uint32{}
	if !hasNativeSessions && !us.at(slot).outlivesSessions() {
		us.applicationBytes += delta * (budget.UserRecordBytes + mem.BlobSize(len(us.name(slot))))
	}
}

// UserMemory returns the bytes that users and native sessions hold, and the part of the budget that the applications'
// quotas leave for them. That part is 0 if there is no budget yet.
func (m *Machine) UserMemory() (usedBytes, budgetBytes int64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return stateOf(m).userMemory(nil)
}

// UserMemoryUsage returns the fraction of their part of the budget that users and native sessions hold, or 0 if there
// is no budget yet. At 1, logins are rejected.
func (m *Machine) UserMemoryUsage() float64 {
	used, available := m.UserMemory()
	if available == 0 {
		return 0
	}
	return float64(used) / float64(available)
}

// userMemory returns the bytes of all data outside applications, and the part of the budget that the applications'
// quotas leave for it. That is at least budget.Table.MinUsersBytes, even while applications exceed quotas that have
// shrunk. changed is as for appdb.Table.ReservedBytes.
func (s *state) userMemory(changed *session.Application) (used, available int64) {
	bytes := s.applications.MemoryBytes()
	reserved := max(bytes.Charged, s.applications.ReservedBytes(changed))
	// Subtracting the charge would lend users its excess, and the end of an application's sessions would recall that.
	used = bytes.Total - bytes.Held - s.users.applicationBytes + s.tickleReserveBytes()
	return used, s.budget.Bytes() - min(reserved, s.budget.ApplicationBytes())
}

// reservePart of the users' memory is for users and policies that hold less than is free. Quotas multiply: a service
// with two policies could otherwise fill 63/64, and its own account the rest.
const reservePart = 32

// freeUserMemory is what a write would leave of the users' memory.
type freeUserMemory struct {
	bytes        int64 // negative if the write does not fit
	reserveBytes int64
}

// freeUserMemoryAfter returns unlimited memory for a write that adds nothing, and while there is no budget.
func (s *state) freeUserMemoryAfter(growthBytes int) freeUserMemory {
	if growthBytes <= 0 || s.budget.Bytes() == 0 {
		return freeUserMemory{bytes: math.MaxInt64 / serviceQuotaFactor}
	}
	used, available := s.userMemory(nil)
	return freeUserMemory{bytes: available - used - int64(growthBytes), reserveBytes: available / reservePart}
}

func (f freeUserMemory) isExhausted() bool { return f.bytes < 0 }

// isReservedFrom reports whether a user or policy holds too much to take this memory.
func (f freeUserMemory) isReservedFrom(heldBytes int64) bool {
	return f.bytes < f.reserveBytes && heldBytes > f.bytes
}

// isReservedFromPolicy is isReservedFrom for the services of a policy. Each policy can take half of what it finds free,
// and one service can have many. So the last eighth of the reserve is only for users.
func (f freeUserMemory) isReservedFromPolicy(heldBytes int64) bool {
	return f.isReservedFrom(heldBytes + f.reserveBytes/8)
}

// checkMemoryGrowth returns an error if adding bytes of non-application data would exceed its part of the budget.
func (s *state) checkMemoryGrowth(bytes int) *session.Error {
	if s.freeUserMemoryAfter(bytes).isExhausted() {
		return s.errOutOfMemory()
	}
	return nil
}

// checkUserGrowth is checkMemoryGrowth for the sessions of a user. user is 0 if it has no record. The sessions that
// services have created do not count as the user's here, or a service could make a chosen user's logins fail.
func (s *state) checkUserGrowth(user userSlot, bytes int) *session.Error {
	var heldBytes int64
	if user != 0 {
		heldBytes = int64(s.users.links.At(user).ownKiB) << 10
	}
	if free := s.freeUserMemoryAfter(bytes); free.isExhausted() || free.isReservedFrom(heldBytes) {
		return s.errOutOfMemory()
	}
	return nil
}

// checkQuota rejects the new or changed quota of an application if it needs memory that users hold, or that another
// application cannot evict. Granting it would stop their logins. Nor may it evict the application's own.
func (s *state) checkQuota(a *session.Application) *session.Error {
	reject := func(format string, args ...any) *session.Error {
		return &session.Error{Code: session.CodeOutOfMemory, Field: "max_memory_bytes",
			Message: fmt.Sprintf(format, args...) + ", or " + s.budget.Smallest().Advice()}
	}
	used, before := s.userMemory(nil)
	if _, after := s.userMemory(a); after < before && used > after {
		return reject("users and their sessions hold the memory that this quota needs; set a lower quota (--max-memory)")
	}
	if s.applications.ExposesUnclassifiedKeys(a) {
		return &session.Error{Code: session.CodeOutOfMemory, Field: "max_memory_bytes",
			Message: "this quota could evict users' sessions that the new profile has not recognised yet; " +
				"change the profile first, and lower the quota once the keys are reclassified"}
	}
	if short, found := s.applications.ShortfallAfter(a); found {
		return reject("this quota would leave %s to the application %s, which needs %s for its keys and new sessions; "+
			"set a lower quota (--max-memory), remove keys of %[2]s",
			humanize.IBytes(uint64(short.ShareBytes)), short.Application, humanize.IBytes(uint64(short.NeededBytes)))
	}
	return nil
}

// errOutOfMemory rejects a write beyond the cluster's memory budget.
func (s *state) errOutOfMemory() *session.Error {
	return session.Errorf(session.CodeOutOfMemory,
		"the users' part of the cluster's memory budget is exhausted; an admin can revoke sessions, %s", s.memoryAdvice())
}

// memoryAdvice says how users get more memory. Lowering one application's quota does not help while another has an
// equal share, which takes the rest.
func (s *state) memoryAdvice() string {
	return "give every application a lower, fixed quota (hydrastore app set --max-memory), or " +
		s.budget.Smallest().Advice()
}
