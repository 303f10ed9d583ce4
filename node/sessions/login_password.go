package sessions

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/session"
)

// verifyPassword checks the user's password and records in create the user version that it was checked against, which
// the state machine checks again.
func (s *LoginService) verifyPassword(
	ctx context.Context, check authn.PasswordCheck, create *fsmpb.CreateSession,
) (loginProof, error) {
	checked, err := s.passwords.Check(ctx, check)
	if err != nil {
		return loginProof{}, err
	}
	if create.Permanent && checked.External && checked.RecheckIn == 0 {
		s.throttle.Refund(ctx, checked.Attempt)
		return loginProof{}, errPermanentWithoutRecheck()
	}
	create.UserVersion, create.Attempt = checked.Account.Version, checked.Attempt
	create.PasswordOnly, create.SecondFactor = !checked.SecondFactor, checked.SecondFactor
	if checked.External {
		create.External = &fsmpb.ExternalLogin{Roles: authn.GrantedRoles(checked.Result),
			Claims: authn.GrantedClaims(checked.Result, s.core.NowMS())}
		selectGrantedPolicy(checked.Policies, create)
	}
	return loginProof{subject: "user " + check.User, checked: checked}, nil
}

// selectGrantedPolicy selects one of the policies that LDAP groups grant: the requested one, or else the first. If they
// grant none, the policies of the user's account apply.
func selectGrantedPolicy(granted []string, create *fsmpb.CreateSession) {
	if create.Policy == "" && len(granted) > 0 {
		create.Policy = granted[0]
	}
	create.External.GrantsPolicy = slices.Contains(granted, create.Policy) // otherwise apply checks the account
}

// errPermanentWithoutRecheck rejects a key that would outlive its user's entry in the directory.
func errPermanentWithoutRecheck() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "permanent",
		Message: "a directory's user can have a permanent session only if the directory has a search account (search_dn)"}
}
