package sessions

import (
	"context"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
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
//
// While the log is short of space, it skips the users who have used their share of it, and returns contract.ErrNoSpace
// if it finds only such users. A share is taken here, because a result may hold the only valid refresh token, and must
// not be rejected.
func (s *RevalidationService) ClaimDueSessions(
	ctx context.Context, limit int, exceptUsers []string,
) ([]contract.ProviderSession, error) {
	if len(s.fsm.DueSessions(s.core.NowMS(), 1, nil)) == 0 {
		return nil, nil
	}
	if held, err := s.lease.Hold(ctx); !held {
		return nil, err
	}
	return s.dueSessionsWithShare(limit, exceptUsers) // includes the results of the previous holder
}

// maxSearchesForShare bounds the work of a claim while hardly any user has a share left.
const maxSearchesForShare = 16

func (s *RevalidationService) dueSessionsWithShare(
	limit int, exceptUsers []string,
) (claimed []contract.ProviderSession, err error) {
	exceptUsers = slices.Clone(exceptUsers)
	for range maxSearchesForShare {
		due := s.fsm.DueSessions(s.core.NowMS(), limit, exceptUsers)
		if len(due) == 0 {
			break
		}
		for _, one := range due {
			if err = s.core.TakeShareOfReserve(batching.RevalidationFlow(one.User), revalidationBytes(one)); err == nil {
				claimed = append(claimed, one)
			}
			exceptUsers = append(exceptUsers, one.User)
		}
		if len(claimed) > 0 {
			return claimed, nil
		}
	}
	return nil, err
}

// revalidationBytes estimates the two writes of a revalidation. Both have the tokens, and the second has the claims.
func revalidationBytes(s contract.ProviderSession) int64 {
	return int64(2*len(s.Tokens) + contract.MaxUserInfoBytes)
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

func (s *RevalidationService) revalidationDelay() time.Duration {
	return time.Duration(s.fsm.RevalidationDelayMS(s.core.NowMS())) * time.Millisecond
}
