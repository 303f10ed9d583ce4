package sessions

import (
	"context"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/session"
)

// authorizeTrustedLogin authorizes a trusted login, in which a service asserts the user's identity.
func (s *LoginService) authorizeTrustedLogin(
	ctx context.Context, c contract.Call, create *fsmpb.CreateSession,
) (loginProof, error) {
	if c.Key.IsZero() && !c.Operator {
		return loginProof{}, errPasswordMissing()
	}
	p, err := s.authorizer.AuthorizeWrite(ctx, c, contract.ScopeActForUsers)
	if err != nil {
		return loginProof{}, err
	}
	if create.User != "" {
		if err := s.checkAssertedUser(ctx, p, create.User); err != nil {
			return loginProof{}, err
		}
	}
	create.Trusted, create.Caller = true, p.Caller(contract.ScopeActForUsers)
	return loginProof{subject: "service " + p.Session().User, service: p.Session().User}, nil
}

// checkAssertedUser checks the rules of a trusted login that the state machine does not know.
func (s *LoginService) checkAssertedUser(ctx context.Context, p *access.Principal, user string) error {
	if err := s.authorizer.RequireRecentLoginToAssert(p); err != nil {
		return err
	}
	isAdmin := p.IsOperator() || slices.Contains(p.Session().Roles, session.RoleAdmin)
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(user, prefix) }
	switch {
	case slices.ContainsFunc(s.providerPrefixes, hasPrefix):
		// The session would pass for the provider's user, and block that user's first login.
		return s.requireAccount(ctx, user, errTrustedLoginWithProviderPrefix())
	case !isAdmin && s.passwords.DirectoryGrantsRoles():
		// The directory reveals the roles only with the user's password, so any of its users may be an admin.
		return s.requireAccount(ctx, user, errTrustedLoginWithoutAccount())
	}
	return nil
}

// requireAccount returns rejection unless the user has an account.
func (s *LoginService) requireAccount(ctx context.Context, user string, rejection error) error {
	if err := s.core.CatchUp(ctx); err != nil {
		return err
	}
	if _, hasAccount := authn.Account(s.fsm, user); !hasAccount {
		return rejection
	}
	return nil
}

// newAnonymousUser returns the internal user name for a service's anonymous session. A retried request gets the same
// name.
func (s *LoginService) newAnonymousUser(service string, l session.Login) (string, error) {
	id, err := contract.NewID(s.random)
	if err != nil {
		return "", contract.ErrInternal("generate anonymous user name", err)
	}
	if h, repeatable := contract.HashLogin(l, "service "+service); repeatable {
		copy(id[:], h.Scope[:])
	}
	return username.AnonymousOwner(service, id)
}

// errPasswordMissing rejects a login without a password from a caller that may not perform trusted logins.
func errPasswordMissing() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: "password",
		Message: "is missing. A service may omit it if it sends its own key as Authorization: Bearer KEY"}
}

// errTrustedLoginWithoutAccount rejects a service's trusted login of a user who may be an admin in a directory.
func errTrustedLoginWithoutAccount() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "user",
		Message: "a directory grants roles to users without an account, so a service cannot log them in without their " +
			"password: create an account for this user"}
}

// errTrustedLoginWithProviderPrefix rejects a trusted login under a name that an identity provider may assign.
func errTrustedLoginWithProviderPrefix() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "user",
		Message: "this name begins with that of an identity provider, and is reserved for its users: choose another " +
			"name, or create an account for this user"}
}
