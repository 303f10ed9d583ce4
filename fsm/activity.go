package fsm

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// activityStats holds the statistics of the last day. It counts the logins and session ends that are reported as
// events.
type activityStats struct {
	last  int64              // number of the latest time interval: clock / activityStepMS
	steps []activityInterval // consecutive time intervals, at most session.ActivitySteps; never empty during Apply
}

type activityInterval struct {
	logins, rejected uint32
	sessions         uint32 // count at the end of the step
	ends             [len(causeNames)]uint32
}

const activityStepMS = int64(session.ActivityStepLength / time.Millisecond)

// advanceToInterval starts new statistics intervals up to the one that contains clock. sessions is the session count
// until then.
func (a *activityStats) advanceToInterval(clock int64, sessions int) {
	step := clock / activityStepMS
	if len(a.steps) == 0 {
		a.last, a.steps = step, make([]activityInterval, 1)
		return
	}
	if step == a.last {
		return
	}
	a.steps[len(a.steps)-1].sessions = uint32(sessions)
	a.steps = appendEmptyIntervals(a.steps, step-a.last, uint32(sessions))
	a.last = step
}

// appendEmptyIntervals appends n time intervals without activity and drops those older than a day.
func appendEmptyIntervals(steps []activityInterval, n int64, sessions uint32) []activityInterval {
	for range min(n, session.ActivitySteps) {
		steps = append(steps, activityInterval{sessions: sessions})
	}
	return slices.Delete(steps, 0, max(0, len(steps)-session.ActivitySteps))
}

// reset discards the statistics, which belong to the replaced state.
func (a *activityStats) reset() { a.steps = make([]activityInterval, 1) }

func (a *activityStats) clone() activityStats {
	return activityStats{last: a.last, steps: slices.Clone(a.steps)}
}

func (a *activityStats) currentInterval() *activityInterval { return &a.steps[len(a.steps)-1] }

// countFailedLogin counts a password attempt as failed in advance. If the password is correct, uncountLoginAttempt
// undoes this, possibly in the next time interval.
func (a *activityStats) countFailedLogin() { a.currentInterval().rejected++ }

func (a *activityStats) uncountFailedLogin() {
	for i := len(a.steps) - 1; i >= max(0, len(a.steps)-2); i-- {
		if a.steps[i].rejected > 0 {
			a.steps[i].rejected--
			return
		}
	}
}

// Activity returns the statistics of the day up to nowMS, or up to the replicated clock if that is later, in steps of
// session.ActivityStepLength.
func (m *Machine) Activity(nowMS int64) []session.ActivityInterval {
	var sessions uint32
	a := withReadLock(m, func(s *state) activityStats {
		sessions = uint32(s.sessions.n)
		return s.activity.clone()
	})
	if len(a.steps) == 0 {
		return nil
	}
	a.currentInterval().sessions = sessions
	if step := nowMS / activityStepMS; step > a.last {
		a.steps = appendEmptyIntervals(a.steps, step-a.last, sessions)
		a.last = step
	}
	out := make([]session.ActivityInterval, len(a.steps))
	for i, step := range a.steps {
		begin := (a.last - int64(len(a.steps)-1-i)) * activityStepMS
		out[i] = session.ActivityInterval{
			Begin: time.UnixMilli(begin).UTC(), Logins: int(step.logins), Rejected: int(step.rejected),
			Sessions: int(step.sessions), Ends: map[string]int{},
		}
		for _, cause := range SessionEndCauses() {
			if n := step.ends[cause]; n > 0 {
				out[i].Ends[cause.String()] = int(n)
			}
		}
	}
	return out
}

func (s activityInterval) encode() *fsmpb.ActivityStep {
	return &fsmpb.ActivityStep{Logins: s.logins, Rejected: s.rejected, Sessions: s.sessions, Removals: s.ends[:]}
}

// restoreActivityInterval appends one statistics interval from a snapshot and reports whether it is valid. The last
// interval is the one that contains the replicated clock.
func (s *state) restoreActivityInterval(m *fsmpb.ActivityStep) bool {
	step := activityInterval{logins: m.Logins, rejected: m.Rejected, sessions: m.Sessions}
	copy(step.ends[:], m.Removals)
	s.activity = activityStats{last: s.clock / activityStepMS, steps: append(s.activity.steps, step)}
	return len(m.Removals) == len(step.ends) && len(s.activity.steps) <= session.ActivitySteps
}
