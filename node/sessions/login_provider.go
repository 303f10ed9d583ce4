package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// providerLogin returns the log form of a login through an identity provider.
func (s *LoginService) providerLogin(l *session.Login) *fsmpb.ExternalLogin {
	p, now := l.Provider, s.core.NowMS()
	return &fsmpb.ExternalLogin{
		GrantsPolicy: l.Policy != "", Roles: fsm.RolesToProto(p.Roles), Claims: providerClaims(&p.ProviderGrant, now),
		Provider: &fsmpb.ProviderSession{
			Tokens: p.Tokens, DueMs: now + p.RevalidateIn.Milliseconds(), Unconfirmed: p.Unconfirmed,
		},
		AuthMs: max(1, now-max(0, p.AuthAge.Milliseconds())), SharesTokens: p.SharesTokens,
		Pin: &fsmpb.Pin{Issuer: l.Identity.Issuer, Subject: l.Identity.Subject},
	}
}

// submitLogin submits a login. One that shares its tokens rewrites the user's other sessions, so a node sends one of
// those at a time for each user, and declares that work.
func (s *LoginService) submitLogin(ctx context.Context, create *fsmpb.CreateSession) (*fsmpb.Result, uint64, error) {
	if create.GetExternal().GetSharesTokens() {
		release, err := s.tokenSharing.Acquire(ctx, create.User)
		if err != nil {
			s.core.CountShed(fsm.KeyOwner{Name: create.User})
			return nil, 0, err
		}
		defer release()
		ctx = batching.WithWork(ctx, s.fsm.TokenSharingWork(create.User))
	}
	return s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: create}})
}

var rejectionReasons = map[contract.RejectionReason]fsmpb.LoginFailed_Reason{
	contract.RejectedNotAllowed:    fsmpb.LoginFailed_REASON_NOT_ALLOWED,
	contract.RejectedInvalidClaims: fsmpb.LoginFailed_REASON_INVALID_CLAIMS,
	contract.RejectedGroupOverage:  fsmpb.LoginFailed_REASON_GROUP_OVERAGE,
	contract.RejectedNoAuthTime:    fsmpb.LoginFailed_REASON_NO_AUTH_TIME,
	contract.RejectedNoConsoleRole: fsmpb.LoginFailed_REASON_NO_CONSOLE_ROLE,
}

// ReportRejectedLogin counts the login, and submits it for the audit log without waiting.
func (s *LoginService) ReportRejectedLogin(l contract.RejectedLogin) {
	s.logins.WithLabelValues(outcomeRejected).Inc()
	s.passwords.ReportFailure(&fsmpb.LoginFailed{
		User: l.User, Subject: l.Subject, Address: core.EncodeAddress(l.Address), Reason: rejectionReasons[l.Reason],
	})
}

func providerClaims(g *session.ProviderGrant, nowMS int64) *fsmpb.Claims {
	return &fsmpb.Claims{
		Email: g.Email, Groups: g.Groups, DisplayName: g.DisplayName, ExpiryMs: nowMS + g.ValidFor.Milliseconds(),
	}
}

func encodeIdentityHash(h contract.ProviderIdentityHash) []byte {
	if h == (contract.ProviderIdentityHash{}) {
		return nil
	}
	return h[:]
}
