package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// GetLimits implements session.Policies.
func (n *Service) GetLimits(ctx context.Context, c session.Call) (session.ClusterLimitsResult, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	p, err := n.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	return session.ClusterLimitsResult{ClusterLimits: n.fsm.Limits(), Meta: n.core.ReadMeta(c, p.point)}, nil
}

// PatchLimits implements session.Policies.
func (n *Service) PatchLimits(
	ctx context.Context,
	c session.Call,
	ch session.ClusterLimitsChange,
) (session.ClusterLimitsResult, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	p, err := n.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	if err := ch.Over(n.fsm.Limits()).Validate(); err != nil {
		return session.ClusterLimitsResult{}, err
	}
	put := &fsmpb.PutLimits{
		MaxSessions:     countTo(ch.MaxSessions),
		ExpectedVersion: ch.IfMatch, Authority: p.authority(false, fsmpb.Role_ROLE_ADMIN),
	}
	if ch.OnLimit != nil {
		put.OnLimit = onLimitTo(*ch.OnLimit)
	}
	_, index, err := n.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutLimits{PutLimits: put}})
	if err != nil {
		return session.ClusterLimitsResult{}, err
	}
	if err := n.log.WaitApplied(ctx, index); err != nil {
		return session.ClusterLimitsResult{}, session.ErrOutcomeUnknown() // written, but what they are now is not known
	}
	return session.ClusterLimitsResult{ClusterLimits: n.fsm.Limits(), Meta: n.core.WriteMeta(index)}, nil
}
