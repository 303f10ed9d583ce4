package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Activity returns session statistics for the last day, in steps of session.ActivityStepLength. It requires ScopeRead.
func (s *Service) Activity(ctx context.Context, c contract.Call) (session.Activity, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.Activity{}, err
	}
	return session.Activity{
		Step: session.ActivityStepLength, Steps: s.fsm.Activity(s.core.NowMS()), ResponseMeta: s.core.ResponseMetaForRead(c,
			p.point),
	}, nil
}

// History returns the events that match q from this node's audit log, newest first. Off is set if the node
// has no readable audit log. It requires ScopeRead.
func (s *Service) History(
	ctx context.Context, c contract.Call, q session.HistoryQuery,
) (session.EventHistoryPage, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	var err error
	if q.Limit, err = contract.PageSize(session.PageRequest{Limit: q.Limit}); err != nil {
		return session.EventHistoryPage{}, err
	}
	if q.Kind != "" && !slices.Contains(contract.AuditEventKinds(), q.Kind) {
		return session.EventHistoryPage{}, session.Invalid("event", "must be an event of the audit log, such as login")
	}
	if q.User != "" {
		if q.User, err = username.FoldOwner(q.User); err != nil {
			return session.EventHistoryPage{}, err
		}
	}
	if _, err := s.authorizeRead(ctx, c, contract.ScopeRead); err != nil {
		return session.EventHistoryPage{}, err
	}
	if s.config.History == nil {
		return session.EventHistoryPage{Off: true}, nil
	}
	done, err := s.acquireQuerySlot(ctx)
	if err != nil {
		return session.EventHistoryPage{}, err
	}
	defer done()
	history, err := s.config.History(ctx, q)
	return history, contract.AsError("read audit log", err)
}

// PreviewPolicy returns the effect that PatchPolicy would have on existing sessions, and changes nothing. Its role and
// errors are those of PatchPolicy.
func (s *Service) PreviewPolicy(
	ctx context.Context, c contract.Call, name string, ch session.PolicyChange,
) (session.PolicyPreview, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	preview, err := s.GetPolicy(ctx, c, name)
	if err != nil {
		return session.PolicyPreview{}, err
	}
	if ch.IfMatch != nil && *ch.IfMatch != preview.Version {
		return session.PolicyPreview{}, contract.ErrVersionMismatch("policy")
	}
	preview.Policy = contract.ApplyPolicyChange(ch, preview.Policy)
	if err := contract.ValidatePolicy(preview.Policy); err != nil {
		return session.PolicyPreview{}, err
	}
	if err := s.core.FlushTouches(ctx); err != nil { // as the change would
		return session.PolicyPreview{}, err
	}
	done, err := s.acquireQuerySlot(ctx)
	if err != nil {
		return session.PolicyPreview{}, err
	}
	defer done()
	effect, err := s.fsm.PreviewPolicy(preview.Policy, s.core.NowMS(), func() bool { return ctx.Err() == nil })
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return session.PolicyPreview{}, contract.AsError("preview policy", err)
	}
	return session.PolicyPreview{
		Policy: preview, Sessions: effect.Sessions, EndNow: effect.EndNow, EndSooner: effect.EndSooner,
	}, nil
}
