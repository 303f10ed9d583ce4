package admin

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// ReportService serves statistics and the audit log.
type ReportService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	history    HistoryFunc
}

// HistoryFunc queries this node's audit log. The query's user is in canonical form. The result covers everything
// applied so far.
type HistoryFunc func(context.Context, session.HistoryQuery) (session.HistoryPage, error)

// Activity returns session statistics for the last day, in steps of session.ActivityStepLength. It requires ScopeRead.
func (s *ReportService) Activity(ctx context.Context, c contract.Call) (session.Activity, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.Activity{}, err
	}
	return session.Activity{
		Step: session.ActivityStepLength, Steps: s.fsm.Activity(s.core.NowMS()), ResponseMeta: s.core.ResponseMetaForRead(c,
			p.ReadPoint()),
	}, nil
}

// History returns the events that match q from this node's audit log, newest first. Off is set if the node has no
// readable audit log. It requires ScopeRead.
func (s *ReportService) History(
	ctx context.Context, c contract.Call, q session.HistoryQuery,
) (session.HistoryPage, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	var err error
	if q.Limit, err = contract.PageSize(session.PageRequest{Limit: q.Limit}); err != nil {
		return session.HistoryPage{}, err
	}
	if q.Kind != "" && !slices.Contains(contract.AuditEventKinds(), q.Kind) {
		return session.HistoryPage{}, session.Invalid("event", "must be an event of the audit log, such as login")
	}
	if len(q.Keys) > session.MaxKeyFingerprints {
		return session.HistoryPage{}, session.TooLarge("key", "must be at most %d", session.MaxKeyFingerprints)
	}
	if q.User != "" {
		if q.User, err = username.FoldOwner(q.User); err != nil {
			return session.HistoryPage{}, err
		}
	}
	if _, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead); err != nil {
		return session.HistoryPage{}, err
	}
	if s.history == nil {
		return session.HistoryPage{Off: true}, nil
	}
	done, err := s.core.AcquireQuerySlot(ctx, c)
	if err != nil {
		return session.HistoryPage{}, err
	}
	defer done()
	history, err := s.history(ctx, q)
	return history, contract.AsError("read audit log", err)
}
