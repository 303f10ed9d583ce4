package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) putLimits(c *fsmpb.PutLimits, r *fsmpb.Result) *session.Error {
	if _, err := s.judge(c.Caller, 0); err != nil {
		return err
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.limits.Version {
		return session.ErrVersion("limits")
	}
	next := s.limits
	mergeCount(&next.MaxSessions, c.MaxSessions)
	onLimits.merge(&next.OnLimit, c.OnLimit) // Validate rejects an unknown one
	if field := invalidField(next.Validate()); field != "" {
		return errInvalid(field)
	}
	next.Version = s.nextVersion()
	if s.events != nil {
		before, after := s.limits, next
		s.events.add(Event{Kind: EventLimitsChanged, Version: next.Version, LimitsBefore: &before, LimitsAfter: &after})
	}
	s.limits = next
	setVersion(r, next.Version)
	return nil
}
