package fsm

import "github.com/hydrastore/hydrastore/session"

// Activity returns the statistics of the day up to nowMS, or up to the replicated clock if that is later, in steps of
// session.ActivityStepLength.
func (m *Machine) Activity(nowMS int64) []session.ActivityStep {
	return withReadLock(m, func(s *state) []session.ActivityStep { return s.activity.Day(nowMS) })
}
