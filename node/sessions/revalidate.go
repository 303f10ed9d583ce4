package sessions

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

// RevalidationService hands out the sessions that an identity provider must confirm, and records the outcomes.
type RevalidationService struct {
	core   *core.Core
	fsm    *fsm.Machine
	nodeID func() string
}

const (
	// revalidationLease lets only one node use refresh tokens. Providers that replace them treat a second use as theft.
	revalidationLease = "revalidation"
	// revalidationLeaseTime outlasts a batch: four requests to a provider and three writes, with the default timeouts.
	revalidationLeaseTime = time.Minute
)

// ClaimDueSessions returns up to limit sessions that their identity provider must confirm, the longest due first. For
// the next minute it returns none at other nodes. It writes nothing while no session is due.
func (s *RevalidationService) ClaimDueSessions(ctx context.Context, limit int) ([]contract.DueSession, error) {
	if len(s.fsm.DueSessions(s.core.NowMS(), 1)) == 0 {
		return nil, nil
	}
	held, _, err := s.core.AcquireLease(ctx, s.nodeID(), revalidationLease, revalidationLeaseTime, nil)
	if !held {
		return nil, err
	}
	return s.fsm.DueSessions(s.core.NowMS(), limit), nil // includes the results of the previous holder
}

// RecordRevalidation records the outcome for a session of ClaimDueSessions. It does nothing if the session has ended or
// an outcome is already recorded, so it can be repeated. It does not count as a use of the session.
func (s *RevalidationService) RecordRevalidation(ctx context.Context, r contract.Revalidation) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	now := s.core.NowMS()
	c := &fsmpb.RevalidateSession{Id: r.ID[:], DueMs: r.DueAt.UnixMilli()}
	if !r.Revoke {
		c.Provider = &fsmpb.ProviderSession{RefreshToken: r.RefreshToken, DueMs: now + r.RevalidateIn.Milliseconds()}
		if r.Grant != nil {
			c.Claims, c.Roles = providerClaims(r.Grant, now), fsm.RolesToProto(r.Grant.Roles)
		}
	}
	_, err := s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevalidateSession{RevalidateSession: c}})
	return err
}
