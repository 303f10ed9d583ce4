package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// GetLimits implements session.Policies.
func (s *Service) GetLimits(ctx context.Context, c session.Call) (session.ClusterLimitsResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	return session.ClusterLimitsResult{ClusterLimits: s.fsm.Limits(), Meta: s.core.ReadMeta(c, p.point)}, nil
}

// PatchLimits implements session.Policies.
func (s *Service) PatchLimits(
	ctx context.Context,
	c session.Call,
	ch session.ClusterLimitsChange,
) (session.ClusterLimitsResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	if err := ch.Over(s.fsm.Limits()).Validate(); err != nil {
		return session.ClusterLimitsResult{}, err
	}
	put := fsm.MergeLimits(ch.MaxSessions, ch.OnLimit)
	put.ExpectedVersion, put.Caller = ch.IfMatch, p.authority(false, fsmpb.Role_ROLE_ADMIN)
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutLimits{PutLimits: put}})
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return session.ClusterLimitsResult{}, session.ErrOutcomeUnknown() // written, but what they are now is not known
	}
	return session.ClusterLimitsResult{ClusterLimits: s.fsm.Limits(), Meta: s.core.WriteMeta(index)}, nil
}
