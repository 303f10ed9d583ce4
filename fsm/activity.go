package fsm

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// activity counts what happened in the last day. Log-ins and ends are those that events tell of.
type activity struct {
	last  int64          // number of the last step: the clock in steps
	steps []activityStep // one after the other, at most session.ActivitySteps; never empty while an entry applies
}

type activityStep struct {
	logins, refused uint32
	sessions        uint32 // recorded when the clock left the step
	ends            [len(causeNames)]uint32
}

const activityStepMS = int64(session.ActivityStepLength / time.Millisecond)

// advance moves on to the clock's step. Until now there were so many sessions.
func (a *activity) advance(clock int64, sessions int) {
	step := clock / activityStepMS
	if len(a.steps) == 0 {
		a.last, a.steps = step, make([]activityStep, 1)
		return
	}
	if step == a.last {
		return
	}
	a.steps[len(a.steps)-1].sessions = uint32(sessions)
	a.steps = afterSteps(a.steps, step-a.last, uint32(sessions))
	a.last = step
}

// afterSteps adds n steps in which nothing happened, and drops those before the last day.
func afterSteps(steps []activityStep, n int64, sessions uint32) []activityStep {
	for range min(n, session.ActivitySteps) {
		steps = append(steps, activityStep{sessions: sessions})
	}
	return slices.Delete(steps, 0, max(0, len(steps)-session.ActivitySteps))
}

// forget begins anew: what was counted belongs to another cluster.
func (a *activity) forget() { a.steps = make([]activityStep, 1) }

func (a *activity) clone() activity { return activity{last: a.last, steps: slices.Clone(a.steps)} }

func (a *activity) now() *activityStep { return &a.steps[len(a.steps)-1] }

// tried counts a password as wrong until its attempt is given back. A new step may have begun since.
func (a *activity) tried() { a.now().refused++ }

func (a *activity) wasRight() {
	for i := len(a.steps) - 1; i >= max(0, len(a.steps)-2); i-- {
		if a.steps[i].refused > 0 {
			a.steps[i].refused--
			return
		}
	}
}

// Activity returns what happened in the last day until an instant, or until the replicated clock if that is later, in
// steps of session.ActivityStepLength.
func (m *Machine) Activity(nowMS int64) []session.ActivityStep {
	var sessions uint32
	a := reading(m, func(s *state) activity {
		sessions = uint32(s.sessions.n)
		return s.activity.clone()
	})
	if len(a.steps) == 0 {
		return nil
	}
	a.now().sessions = sessions
	if step := nowMS / activityStepMS; step > a.last {
		a.steps = afterSteps(a.steps, step-a.last, sessions)
		a.last = step
	}
	out := make([]session.ActivityStep, len(a.steps))
	for i, step := range a.steps {
		begin := (a.last - int64(len(a.steps)-1-i)) * activityStepMS
		out[i] = session.ActivityStep{
			Begin: time.UnixMilli(begin).UTC(), Logins: int(step.logins), Refused: int(step.refused),
			Sessions: int(step.sessions), Ends: map[string]int{},
		}
		for _, cause := range Causes() {
			if n := step.ends[cause]; n > 0 {
				out[i].Ends[cause.String()] = int(n)
			}
		}
	}
	return out
}

func (s activityStep) encode() *fsmpb.ActivityStep {
	return &fsmpb.ActivityStep{Logins: s.logins, Rejected: s.refused, Sessions: s.sessions, Removals: s.ends[:]}
}

// restoreActivity appends a step and reports whether it is valid. The last step is that of the clock.
func (s *state) restoreActivity(m *fsmpb.ActivityStep) bool {
	step := activityStep{logins: m.Logins, refused: m.Rejected, sessions: m.Sessions}
	copy(step.ends[:], m.Removals)
	s.activity = activity{last: s.clock / activityStepMS, steps: append(s.activity.steps, step)}
	return len(m.Removals) == len(step.ends) && len(s.activity.steps) <= session.ActivitySteps
}
