package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// CreateSiteKey returns a key with which a program opens one site as the caller's user. The caller is a browser with a
// recent login, and must have verified that this login is good for the site. Errors: CodeInvalid, CodeTooLarge,
// CodeReauthenticate, CodeForbidden (contract.FieldSiteKey), CodeSessionLimit (the user's quota), CodeThrottled.
func (s *DelegationService) CreateSiteKey(
	ctx context.Context, c contract.Call, k contract.NewSiteKey,
) (session.Key, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidateLabel(k.Label); err != nil {
		return session.Key{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeRevokeOwn)
	if err != nil {
		return session.Key{}, err
	}
	if err := s.keyRate.takeForSession(p.Session()); err != nil {
		return session.Key{}, err
	}
	id, err := contract.NewID(s.random)
	if err != nil {
		return session.Key{}, contract.ErrInternal("create site key", err)
	}
	key, err := session.NewKey(s.random)
	if err != nil {
		return session.Key{}, contract.ErrInternal("create site key", err)
	}
	hash := key.Hash()
	_, err = s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_CreateSiteKey{CreateSiteKey: &fsmpb.CreateSiteKey{
		Caller: p.Caller(contract.ScopeRevokeOwn), KeyHash: hash[:], Id: id[:], Site: k.Site, Label: k.Label,
	}}})
	if err != nil {
		return session.Key{}, err
	}
	return key, nil
}
