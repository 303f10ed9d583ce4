package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Limits returns the cluster-wide limits.
func (m *Machine) Limits() session.ClusterLimits {
	return withReadLock(m, func(s *state) session.ClusterLimits { return s.limits })
}

// PatchLimitsCommand returns the command that changes the cluster's limits, without its caller.
func PatchLimitsCommand(ch session.ClusterLimitsChange) *fsmpb.PutLimits {
	return &fsmpb.PutLimits{
		MaxSessions: optionalIntToProto(ch.MaxSessions), OnLimit: onLimits.encode(ch.OnLimit),
		MaxUserBytes: ch.MaxUserBytes, ExpectedVersion: ch.IfMatch,
	}
}

func (s *state) putLimits(c *fsmpb.PutLimits, r *fsmpb.Result) *session.Error {
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != s.limits.Version {
		return contract.ErrVersionMismatch("limits")
	}
	next := s.limits
	setIntIfPresent(&next.MaxSessions, c.MaxSessions)
	if c.MaxUserBytes != nil {
		next.MaxUserBytes = *c.MaxUserBytes
	}
	onLimits.decodeInto(&next.OnLimit, c.OnLimit) // Validate rejects an unknown one
	if err := contract.ValidateClusterLimits(next); err != nil {
		return invalidField("limits", err)
	}
	next.Version = s.nextVersion()
	if s.events != nil {
		before, after := s.limits, next
		s.events.add(Event{Kind: EventLimitsChanged, Version: next.Version, LimitsBefore: &before, LimitsAfter: &after})
	}
	s.limits = next
	table.SetVersion(r, next.Version)
	return nil
}
