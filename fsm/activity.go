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
	last  int64          // number of the last step: clock / activityStepMS
	steps []activityStep // consecutive, at most session.ActivitySteps; never empty during Apply
}

type activityStep struct {
	logins, rejected uint32
	sessions         uint32 // count at the end of the step
	ends             [len(causeNames)]uint32
}

const activityStepMS = int64(session.ActivityStepLength / time.Millisecond)

// advance moves to the step that contains clock. sessions is the session count up to now.
func (a *activityStats) advance(clock int64, sessions int) {
	step := clock / activityStepMS
	if len(a.steps) == 0 {
		a.last, a.steps = step, make([]activityStep, 1)
		return
	}
	if step == a.last {
		return
	}
	a.steps[len(a.steps)-1].sessions = uint32(sessions)
	a.steps = appendEmptySteps(a.steps, step-a.last, uint32(sessions))
	a.last = step
}

// appendEmptySteps appends n steps without activity and drops those older than a day.
func appendEmptySteps(steps []activityStep, n int64, sessions uint32) []activityStep {
	for range min(n, session.ActivitySteps) {
		steps = append(steps, activityStep{sessions: sessions})
	}
	return slices.Delete(steps, 0, max(0, len(steps)-session.ActivitySteps))
}

// reset discards the statistics, which belong to the replaced state.
func (a *activityStats) reset() { a.steps = make([]activityStep, 1) }

func (a *activityStats) clone() activityStats {
	return activityStats{last: a.last, steps: slices.Clone(a.steps)}
}

func (a *activityStats) currentStep() *activityStep { return &a.steps[len(a.steps)-1] }

// countFailedLogin counts a password as wrong until uncountAttempt, which may come in the next step.
func (a *activityStats) countFailedLogin() { a.currentStep().rejected++ }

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
func (m *Machine) Activity(nowMS int64) []session.ActivityStep {
	var sessions uint32
	a := withReadLock(m, func(s *state) activityStats {
		sessions = uint32(s.sessions.n)
		return s.activity.clone()
	})
	if len(a.steps) == 0 {
		return nil
	}
	a.currentStep().sessions = sessions
	if step := nowMS / activityStepMS; step > a.last {
		a.steps = appendEmptySteps(a.steps, step-a.last, sessions)
		a.last = step
	}
	out := make([]session.ActivityStep, len(a.steps))
	for i, step := range a.steps {
		begin := (a.last - int64(len(a.steps)-1-i)) * activityStepMS
		out[i] = session.ActivityStep{
			Begin: time.UnixMilli(begin).UTC(), Logins: int(step.logins), Rejected: int(step.rejected),
			Sessions: int(step.sessions), Ends: map[string]int{},
		}
		for _, cause := range EndCauses() {
			if n := step.ends[cause]; n > 0 {
				out[i].Ends[cause.String()] = int(n)
			}
		}
	}
	return out
}

func (s activityStep) encode() *fsmpb.ActivityStep {
	return &fsmpb.ActivityStep{Logins: s.logins, Rejected: s.rejected, Sessions: s.sessions, Removals: s.ends[:]}
}

// restoreActivity appends a step and reports whether it is valid. The last step is that of the clock.
func (s *state) restoreActivity(m *fsmpb.ActivityStep) bool {
	step := activityStep{logins: m.Logins, rejected: m.Rejected, sessions: m.Sessions}
	copy(step.ends[:], m.Removals)
	s.activity = activityStats{last: s.clock / activityStepMS, steps: append(s.activity.steps, step)}
	return len(m.Removals) == len(step.ends) && len(s.activity.steps) <= session.ActivitySteps
}
