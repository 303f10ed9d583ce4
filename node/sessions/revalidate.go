package sessions

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// RevalidationService hands out the sessions that an identity provider must confirm, and records the outcomes.
type RevalidationService struct {
	core  *core.Core
	fsm   *fsm.Machine
	lease *core.TaskLease
}

// ClaimDueSessions returns up to limit sessions that their identity provider must confirm, as fsm.Machine.DueSessions
// does. It returns none unless this node holds their core.TaskLease. It writes nothing while no session is due.
func (s *RevalidationService) ClaimDueSessions(
	ctx context.Context, limit int, exceptUsers []string,
) ([]contract.ProviderSession, error) {
	if len(s.fsm.DueSessions(s.core.NowMS(), 1, nil)) == 0 {
		return nil, nil
	}
	if held, err := s.lease.Hold(ctx); !held {
		return nil, err
	}
	return s.fsm.DueSessions(s.core.NowMS(), limit, exceptUsers), nil // includes the results of the previous holder
}

var refusals = map[contract.Refusal]fsmpb.RevalidateSession_Refusal{
	contract.RefusedByProvider: fsmpb.RevalidateSession_REFUSAL_PROVIDER,
	contract.RefusedNotAllowed: fsmpb.RevalidateSession_REFUSAL_NOT_ALLOWED,
	contract.RefusedRenamed:    fsmpb.RevalidateSession_REFUSAL_RENAMED,
}

// RecordRevalidation changes a session if it is still due at r.DueAt, so it can be repeated. It returns when the
// session is due next; zero if it has ended or was not changed. It does not count as a use of the session.
func (s *RevalidationService) RecordRevalidation(ctx context.Context, r contract.Revalidation) (time.Time, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if r.Failed {
		s.lease.RecordFailure()
	}
	now := s.core.NowMS()
	c := &fsmpb.RevalidateSession{
		Id: r.ID[:], DueMs: r.DueAt.UnixMilli(), Refusal: refusals[r.Refusal], SharesTokens: r.SharesTokens,
	}
	if r.Refusal == 0 {
		c.Provider = &fsmpb.ProviderSession{
			Tokens: r.Tokens, DueMs: now + r.RevalidateIn.Milliseconds(), Unconfirmed: r.Unconfirmed,
		}
		if r.Grant != nil {
			c.Claims, c.Roles = providerClaims(r.Grant, now), fsm.RolesToProto(r.Grant.Roles)
		}
	}
	result, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevalidateSession{RevalidateSession: c}})
	if err != nil || result.GetCount() == 0 || c.Provider == nil {
		return time.Time{}, err
	}
	return time.UnixMilli(c.Provider.DueMs), nil
}

// ProviderSessionOf returns the session that a logout of the session id ends, if that is from an identity provider;
// otherwise nil. It reads the node's own state, and authorizes nothing: id must come from a check of the caller's key.
func (s *RevalidationService) ProviderSessionOf(id session.ID) *contract.ProviderSession {
	return s.fsm.ProviderSessionOf(id)
}

// revalidationDelay returns how long the first of the due sessions has been due.
func (s *RevalidationService) revalidationDelay() time.Duration {
	now := s.core.NowMS()
	due := s.fsm.DueSessions(now, 1, nil)
	if len(due) == 0 {
		return 0
	}
	return time.UnixMilli(now).Sub(due[0].DueAt)
}
