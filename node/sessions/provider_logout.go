package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out, and returns their count. It
// requires role service or admin. CodeExists: the logout token was used before, and nothing was revoked.
func (s *RevocationService) RevokeIdentity(
	ctx context.Context, c contract.Call, e contract.ProviderLogout,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidateLogoutIdentity(e.ProviderIdentity); err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authorizer.AuthorizeWrite(ctx, c, contract.ScopeActForUsers)
	if err != nil {
		return session.RevokeResult{}, err
	}
	revoke := &fsmpb.RevokeIdentity{
		Caller:      p.Caller(contract.ScopeActForUsers),
		SubjectHash: encodeIdentityHash(contract.SubjectHash(e.ProviderIdentity)),
		SidHash:     encodeIdentityHash(contract.SIDHash(e.ProviderIdentity)),
		TokenHash:   encodeIdentityHash(e.Token),
	}
	if e.Token != (contract.ProviderIdentityHash{}) {
		if err := s.fsm.CheckLogoutTokenUnused(e.Token); err != nil { // a replay needs no key, and must not reach the log
			return session.RevokeResult{}, err
		}
		revoke.TokenExpiryMs = s.fsm.WallOffset().ClockMS(e.TokenExpiry)
	}
	for _, realm := range e.Realms {
		of := session.Application{Realm: realm}
		if appUser := username.AppUser(&of, e.Subject); appUser != "" {
			revoke.RealmUsers = append(revoke.RealmUsers, appUser)
		}
	}
	var done session.RevokeResult
	for {
		result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: revoke}})
		if err != nil {
			return session.RevokeResult{}, errPartlyRevoked(err, done.Count)
		}
		done.Count += int(result.GetCount())
		done.ResponseMeta = s.core.ResponseMetaForWrite(index)
		if !result.More {
			return done, nil
		}
	}
}
