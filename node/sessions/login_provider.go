package sessions

import (
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// providerLogin returns the log form of a login through an identity provider.
func (s *LoginService) providerLogin(l *session.Login) *fsmpb.ExternalLogin {
	p, now := l.Provider, s.core.NowMS()
	return &fsmpb.ExternalLogin{
		GrantsPolicy: l.Policy != "", Roles: fsm.RolesToProto(p.Roles), Claims: providerClaims(&p.ProviderGrant, now),
		Provider: &fsmpb.ProviderSession{RefreshToken: p.RefreshToken, DueMs: now + p.RevalidateIn.Milliseconds()},
		AuthMs:   max(1, now-max(0, p.AuthAge.Milliseconds())),
	}
}

func providerClaims(g *session.ProviderGrant, nowMS int64) *fsmpb.Claims {
	return &fsmpb.Claims{Email: g.Email, Groups: g.Groups, ExpiryMs: nowMS + g.ValidFor.Milliseconds()}
}

func encodeIdentityHash(h contract.ProviderIdentityHash) []byte {
	if h == (contract.ProviderIdentityHash{}) {
		return nil
	}
	return h[:]
}
