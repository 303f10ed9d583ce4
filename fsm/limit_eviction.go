package fsm

import (
	"bytes"
	"cmp"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// spareRemovalFactor limits the extra evictions in one log entry. A login may always remove one session per limit;
	// beyond that, the entry's logins share this factor times the entry's removal budget. Extra evictions are needed after
	// a limit was lowered below the current session count.
	spareRemovalFactor = 4
	// endedScanLimit bounds how many sessions the logins of one log entry examine to find expired or revoked ones: a few
	// milliseconds of work. It is enough for any user or address that is within its session limit.
	endedScanLimit = 4 * contract.MaxSessionsPerOwner
	// freeEndedScan sessions of each scan do not count towards endedScanLimit. Logins at a large limit would otherwise
	// use it up, and those at every other limit would fail. They take about as long as the rest of a login.
	freeEndedScan = 128
)

// evictionBudget is the current entry's remaining budget for enforcing session limits.
type evictionBudget struct {
	backlog bool // expired sessions may await removal
	spare   int  // removals
	scans   int
}

func newEvictionBudget(backlog bool, removalsPerEntry int) evictionBudget {
	return evictionBudget{backlog: backlog, spare: spareRemovalFactor * removalsPerEntry, scans: endedScanLimit}
}

// allowRemoval reports whether a login that has removed done sessions for a limit may remove another. The first is
// always allowed; further ones use the log entry's shared budget.
func (w *evictionBudget) allowRemoval(done int) bool {
	if done == 0 {
		return true
	}
	if w.spare == 0 {
		return false
	}
	w.spare--
	return true
}

// allowScan is allowRemoval for a scan that has examined done sessions.
func (w *evictionBudget) allowScan(done int) bool {
	if done < freeEndedScan {
		return true
	}
	if w.scans == 0 {
		return false
	}
	w.scans--
	return true
}

// evict removes active sessions until one more fits. After a limit was lowered this may take several logins, none of
// which increases the excess.
func (s *state) evict(limit sessionLimit) {
	for n := 0; limit.scope.count() >= limit.limit && s.evictionBudget.allowRemoval(n); n++ {
		slot := limit.scope.evictionVictim(limit.onLimit)
		if slot == 0 {
			return
		}
		if !s.isActive(slot) {
			s.removeEndedSession(slot)
			continue
		}
		if limit.cause == CauseEvicted && s.sessions.at(slot).belongsToApplication() {
			s.applications.CountEvictionAtLimit(sessionKeys{s}.describe(slot))
		}
		s.removeAndReport(slot, limit.cause)
	}
}

// evictionCandidate returns the oldest or least recently used session of the given policies, or 0. Ties go to the
// lowest id.
func (ss *sessionTable) evictionCandidate(candidates []*policy, o session.OnLimit) (head sessionSlot) {
	var first int64
	consider := func(heap *deadlineHeap) {
		slot, key, ok := heap.min()
		if !ok {
			return
		}
		if head == 0 || cmp.Or(cmp.Compare(key, first), bytes.Compare(ss.idAt(slot), ss.idAt(head))) < 0 {
			head, first = slot, key
		}
	}
	for _, p := range candidates {
		switch {
		case p == nil:
		case o == session.OnLimitIdle:
			consider(&p.idle)
			consider(&p.recent)
		default:
			consider(&p.absolute)
		}
	}
	return head
}

// removeEndedToFit removes ended sessions until the limit has capacity or none are left. It returns false if the
// entry's budget runs out.
func (s *state) removeEndedToFit(limit sessionLimit) bool {
	for n := 0; limit.excess() > 0; n++ {
		slot, known := limit.scope.findEndedSession(limit.onLimit)
		if slot == 0 || !known {
			return known
		}
		if !s.evictionBudget.allowRemoval(n) {
			return false
		}
		s.removeEndedSession(slot)
	}
	return true
}
