package admin

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// GetLimits returns the cluster-wide session limits. It requires ScopeRead.
func (s *PolicyService) GetLimits(ctx context.Context, c contract.Call) (session.ClusterLimitsResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	return session.ClusterLimitsResult{
		ClusterLimits: s.fsm.Limits(), ResponseMeta: s.core.ResponseMetaForRead(c, p.ReadPoint()),
	}, nil
}

// PatchLimits changes the cluster-wide session limits; nil fields are left unchanged. It requires role admin. Errors:
// CodeInvalid, CodeVersionMismatch (ch.IfMatch).
func (s *PolicyService) PatchLimits(
	ctx context.Context, c contract.Call, ch session.ClusterLimitsChange,
) (session.ClusterLimitsResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	if err := contract.ValidateClusterLimits(contract.ApplyClusterLimitsChange(ch, s.fsm.Limits())); err != nil {
		return session.ClusterLimitsResult{}, err
	}
	put := fsm.PatchLimitsCommand(ch)
	put.Caller = p.Caller(contract.ScopeAdmin)
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutLimits{PutLimits: put}})
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return session.ClusterLimitsResult{}, contract.ErrOutcomeUnknown() // committed, but the resulting state is unknown
	}
	return session.ClusterLimitsResult{
		ClusterLimits: s.fsm.Limits(), ResponseMeta: s.core.ResponseMetaForState(index),
	}, nil
}
