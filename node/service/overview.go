package service

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// Activity implements session.Overview.
func (n *Service) Activity(ctx context.Context, c session.Call) (session.Activity, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	p, err := n.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.Activity{}, err
	}
	return session.Activity{
		Step: session.ActivityStepLength, Steps: n.fsm.Activity(n.core.NowMS()), Meta: n.core.ReadMeta(c, p.point),
	}, nil
}

// History implements session.Overview.
func (n *Service) History(ctx context.Context, c session.Call, q session.HistoryQuery) (session.History, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	var err error
	if q.Limit, err = (session.Page{Limit: q.Limit}).Size(); err != nil {
		return session.History{}, err
	}
	if q.User != "" {
		if q.User, err = session.FoldOwner(q.User); err != nil {
			return session.History{}, err
		}
	}
	if _, err := n.reader(ctx, c, session.RoleAdmin); err != nil {
		return session.History{}, err
	}
	if n.config.History == nil {
		return session.History{Off: true}, nil
	}
	done, err := n.waitForHeavy(ctx)
	if err != nil {
		return session.History{}, err
	}
	defer done()
	history, err := n.config.History(ctx, q)
	return history, session.AsError("read the audit trail", err)
}

// PreviewPolicy implements session.Overview.
func (n *Service) PreviewPolicy(
	ctx context.Context, c session.Call, name string, ch session.PolicyChange,
) (session.PolicyPreview, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	preview, err := n.GetPolicy(ctx, c, name)
	if err != nil {
		return session.PolicyPreview{}, err
	}
	if ch.IfMatch != nil && *ch.IfMatch != preview.Version {
		return session.PolicyPreview{}, session.ErrVersion("policy")
	}
	preview.Policy = ch.Over(preview.Policy)
	if err := preview.Validate(); err != nil {
		return session.PolicyPreview{}, err
	}
	done, err := n.waitForHeavy(ctx)
	if err != nil {
		return session.PolicyPreview{}, err
	}
	defer done()
	effect, err := n.fsm.PreviewPolicy(preview.Policy, n.core.NowMS(), func() bool { return ctx.Err() == nil })
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return session.PolicyPreview{}, session.AsError("preview policy", err)
	}
	return session.PolicyPreview{
		Policy: preview, Sessions: effect.Sessions, EndNow: effect.EndNow, EndSooner: effect.EndSooner,
	}, nil
}
