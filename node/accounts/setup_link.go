package accounts

import (
	"context"
	"crypto/rand"
	"net/url"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// IssueSetupLink returns a link that allows the steps for contract.SetupLinkLifetime, and invalidates the user's
// earlier one. It adds the step SecondFactor if the user could not log in without it. It requires role admin. Errors:
// CodeNotFound (the user has no account, and needs one), CodeConflict (the user has a second factor, or the node has no
// login pages), CodeForbidden (the user is disabled, or the cluster has no seal key for a second factor).
func (s *UserService) IssueSetupLink(
	ctx context.Context, c contract.Call, name string, steps session.SetupSteps,
) (session.SetupLink, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	user, err := username.Fold(name)
	if err != nil {
		return session.SetupLink{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.SetupLink{}, err
	}
	if steps.Password && s.fsm.SecondFactors(user) == nil && s.factors.Required(user) {
		steps.SecondFactor = true
	}
	if err := s.checkSetupIsPossible(user, steps); err != nil {
		return session.SetupLink{}, err
	}
	token, issuedMS := rand.Text(), s.core.NowMS()
	meta, err := s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_IssueSetupLink{
		IssueSetupLink: &fsmpb.IssueSetupLink{
			User: user, TokenHash: contract.HashSetupToken(token), Password: steps.Password,
			SecondFactor: steps.SecondFactor, Caller: p.Caller(contract.ScopeAdmin),
		},
	}})
	if err != nil {
		return session.SetupLink{}, err
	}
	return session.SetupLink{
		User: user, URL: s.setupPage + "?" + url.Values{"user": {user}, "link": {token}}.Encode(), SetupSteps: steps,
		ExpiresAt: s.core.WallTime(issuedMS).Add(contract.SetupLinkLifetime), ResponseMeta: meta,
	}, nil
}

// checkSetupIsPossible rejects a link that this node's configuration would not let the user complete.
func (s *UserService) checkSetupIsPossible(user string, steps session.SetupSteps) error {
	account, hasAccount := authn.Account(s.fsm, user)
	switch {
	case steps == session.SetupSteps{}:
		return session.Invalid("password", "is required without second_factor")
	case s.setupPage == "":
		return &session.Error{Code: session.CodeConflict, Field: contract.FieldSetupLink,
			Message: "needs the login pages: set api.cookie.name and api.pages.prefix"}
	case !steps.SecondFactor:
		return nil
	case !hasAccount && !s.passwords.HasDirectory():
		return contract.ErrNoSuchUser()
	case !steps.Password && !account.HasPassword && !s.passwords.HasDirectory():
		return session.Invalid("password", "is required, because this user has none")
	}
	return s.sealing.CheckSecondFactorKey()
}

// CheckSetupLink returns the steps that a link still allows. It needs no key, and uses nothing up. Errors:
// contract.ErrSetupLinkInvalid.
func (s *UserService) CheckSetupLink(ctx context.Context, link contract.SetupToken) (session.SetupSteps, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := s.core.CatchUp(ctx); err != nil {
		return session.SetupSteps{}, err
	}
	steps := s.fsm.SetupSteps(link.User, contract.HashSetupToken(link.Token), s.core.NowMS())
	if steps == (session.SetupSteps{}) {
		return steps, contract.ErrSetupLinkInvalid()
	}
	return steps, nil
}

// SetPasswordByLink sets a password with a link instead of a key. It revokes the user's non-permanent sessions, and
// keeps the second factors. Errors: contract.ErrSetupLinkInvalid, CodeInvalid, CodeOverloaded. After the last two, the
// link stays valid.
func (s *UserService) SetPasswordByLink(
	ctx context.Context, c contract.Call, link contract.SetupToken, password string,
) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	steps, err := s.CheckSetupLink(ctx, link) // first, so that only the link's holder can make the node hash
	if err != nil {
		return err
	}
	if !steps.Password {
		return contract.ErrSetupLinkInvalid()
	}
	if err := s.rules.ValidateForUser(link.User, password); err != nil {
		return err
	}
	hash, err := s.hasher.HashFor(ctx, link.User, password)
	if err != nil {
		return contract.AsError("hash password", err)
	}
	_, err = s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_SetPasswordByLink{
		SetPasswordByLink: &fsmpb.SetPasswordByLink{
			User: link.User, TokenHash: contract.HashSetupToken(link.Token), PasswordHash: hash,
			UserHash: uint32(s.throttle.HashUser(link.User)), Address: core.EncodeAddress(c.Address),
		},
	}})
	return err
}
