package fsm

import "runtime"

// removeEnded removes what has ended, in the order of removeNext, until budget removals are used up.
func (m *Machine) removeEnded(budget int) removalRun {
	s := stateOf(m)
	r := removalRun{budget: budget, backlog: true, done: !s.migration.isServing()}
	for count := removalsPerLock; !r.done; count += removalsPerLock {
		m.applyLock.do(func() {
			for i := 0; i < removalsPerLock && !r.done; i++ {
				s.removeNext(&r)
			}
		})
		if count%removalsPerYield == 0 && !m.applyLock.held {
			runtime.Gosched() // removal is never urgent, so let other goroutines run
		}
	}
	return r
}

// coveredKeys is how many keys an entry can add while its first removals still shrink a backlog. It is part of the
// replicated rules.
const coveredKeys = DefaultRemovalsPerEntry / 2

// removeForAddedKeys follows the commands of an entry whose first removals have left a backlog. One entry can add
// thousands of keys, so an application could otherwise keep removal behind for everybody.
func (m *Machine) removeForAddedKeys(first removalRun, out *ApplyResult) {
	s := stateOf(m)
	hasCaughtUp := first.budget > 0
	if hasCaughtUp || s.effects.addedKeys <= coveredKeys {
		return
	}
	s.events.clearActor() // the last command has not caused these removals
	further := m.removeEnded(s.effects.addedKeys - coveredKeys)
	out.Ended = append(out.Ended, further.ended...)
	out.Events = append(out.Events, s.events.take()...)
}

// removalRun is the progress of removeEnded.
type removalRun struct {
	ended   []EndedSession
	budget  int  // removals that are left
	backlog bool // expired or revoked sessions may remain
	done    bool
}

// removeNext removes an expired or else a revoked session, and an expired plain key, so that neither kind waits for the
// other. If there is none of these, it removes an orphan.
func (s *state) removeNext(r *removalRun) {
	sessionsBefore := s.sessions.n
	r.backlog = s.removeNextExpiredSession(r) || s.purgeNextRevoked(r)
	if r.backlog {
		r.budget -= max(1, sessionsBefore-s.sessions.n) // delegated sessions count too
	}
	removedOther := s.applications.RemoveExpiredKey()
	if !r.backlog && !removedOther {
		removedOther = s.users.dropOldestOrphan()
	}
	if removedOther {
		r.budget--
	}
	r.done = r.budget <= 0 || (!r.backlog && !removedOther)
}

// removeNextExpiredSession removes the session with the earliest deadline, or returns false if that has not passed.
func (s *state) removeNextExpiredSession(run *removalRun) bool {
	d, ok := s.policies.nextToExpire()
	if !ok || d.deadline > s.ClockMS {
		return false
	}
	cause := s.timers.expiriesOf(s.sessions.at(d.slot)).cause()
	run.ended = append(run.ended, s.newEndedSession(d.slot, d.deadline, cause))
	s.removeSession(d.slot, cause)
	return true
}

// NextDeadlineMS returns the earliest time at which something expires, or false if nothing does. While revoked sessions
// await removal, it returns the current clock.
func (m *Machine) NextDeadlineMS() (int64, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return stateOf(m).nextDeadline()
}

// nextDeadline returns the earliest time at which something expires. This includes grace periods and challenge secrets,
// so that their secrets are erased without waiting for the next write. Sessions do not expire while a migration or
// restore keeps the cluster from serving.
func (s *state) nextDeadline() (int64, bool) {
	next := forever
	if at, ok := s.challenges.NextExpiryMS(); ok {
		next = at
	}
	if !s.migration.isServing() {
		return zeroIfNeverExpires(next), next != forever
	}
	if s.users.purgeHead != 0 || s.users.orphans.Len() > 0 {
		return s.ClockMS, true
	}
	if d, ok := s.policies.nextToExpire(); ok {
		next = min(next, d.deadline)
	}
	if at, ok := s.applications.NextExpiryMS(); ok {
		next = min(next, at)
	}
	if grace, ok := s.sessions.graces.Min(); ok {
		next = min(next, grace.ms)
	}
	if claims, ok := s.sessions.claimExpiries.Min(); ok {
		next = min(next, claims.ms)
	}
	return zeroIfNeverExpires(next), next != forever
}
