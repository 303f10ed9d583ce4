package service

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// revalidationLease lets only one node use refresh tokens. Providers that replace them treat a second use as theft.
	revalidationLease = "revalidation"
	// revalidationLeaseTime outlasts a batch: four requests to a provider and three writes, with the default timeouts.
	revalidationLeaseTime = time.Minute
)

// providerLogin returns the log form of a login through an identity provider.
func (s *Service) providerLogin(l *session.Login) *fsmpb.ExternalLogin {
	p, now := l.Provider, s.core.NowMS()
	return &fsmpb.ExternalLogin{
		GrantsPolicy: l.Policy != "", Roles: fsm.RolesToProto(p.Roles), Claims: grantClaims(&p.ProviderGrant, now),
		Provider: &fsmpb.ProviderSession{RefreshToken: p.RefreshToken, DueMs: now + p.RevalidateIn.Milliseconds()},
		AuthMs:   max(1, now-max(0, p.AuthAge.Milliseconds())),
	}
}

func grantClaims(g *session.ProviderGrant, nowMS int64) *fsmpb.Claims {
	return &fsmpb.Claims{Email: g.Email, Groups: g.Groups, ExpiryMs: nowMS + g.ValidFor.Milliseconds()}
}

// ClaimDueSessions returns up to limit sessions that their identity provider must confirm, the longest due first. For
// the next minute it returns none at other nodes. It writes nothing while no session is due.
func (s *Service) ClaimDueSessions(ctx context.Context, limit int) ([]contract.DueSession, error) {
	if len(s.fsm.DueSessions(s.core.NowMS(), 1)) == 0 {
		return nil, nil
	}
	held, _, err := s.AcquireLease(ctx, s.cluster.NodeID(), revalidationLease, revalidationLeaseTime, nil)
	if !held {
		return nil, err
	}
	return s.fsm.DueSessions(s.core.NowMS(), limit), nil // includes the results of the previous holder
}

// RecordRevalidation records the outcome for a session of ClaimDueSessions. It does nothing if the session has ended or
// an outcome is already recorded, so it can be repeated. It does not count as a use of the session.
func (s *Service) RecordRevalidation(ctx context.Context, r contract.Revalidation) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	now := s.core.NowMS()
	c := &fsmpb.RevalidateSession{Id: r.ID[:], DueMs: r.DueAt.UnixMilli()}
	if !r.Revoke {
		c.Provider = &fsmpb.ProviderSession{RefreshToken: r.RefreshToken, DueMs: now + r.RevalidateIn.Milliseconds()}
		if r.Grant != nil {
			c.Claims, c.Roles = grantClaims(r.Grant, now), fsm.RolesToProto(r.Grant.Roles)
		}
	}
	_, err := s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevalidateSession{RevalidateSession: c}})
	return err
}
