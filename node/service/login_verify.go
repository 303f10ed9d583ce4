package service

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// loginAuthResult is the result of authenticating a login.
type loginAuthResult struct {
	subject string              // identifies the caller
	service string              // name of the service that requested a trusted login; "" = none, or the operator
	checked passwordCheckResult // zero for a trusted login
}

// verifyLoginPassword checks the user's password and records in create the user version that it was checked against,
// which the state machine checks again.
func (s *Service) verifyLoginPassword(
	ctx context.Context,
	c contract.Call,
	l session.Login,
	create *fsmpb.CreateSession,
) (loginAuthResult, error) {
	checked, err := s.checkPassword(
		ctx,
		passwordCheck{
			user: l.User, password: l.Password, digest: l.Digest, address: addressForLoginThrottle(c, l.ClientAddress),
			proof: l.SecondFactor, policy: l.Policy, audience: c.Audience,
		},
	)
	if err != nil {
		return loginAuthResult{}, err
	}
	create.UserVersion, create.Attempt = checked.account.Version, checked.attempt
	create.PasswordOnly = checked.passwordOnly
	if checked.External {
		create.External = &fsmpb.ExternalLogin{Roles: grantedRoles(checked.Result), Claims: s.grantedClaims(checked.Result)}
		selectGrantedPolicy(checked.Policies, create)
	}
	return loginAuthResult{subject: "user " + l.User, checked: checked}, nil
}

// grantedRoles returns the roles that directory groups grant to a user without an account, or nil.
func grantedRoles(v auth.Result) *fsmpb.RoleList {
	if !v.External || len(v.Roles) == 0 {
		return nil
	}
	return fsm.RolesToProto(v.Roles)
}

// grantedClaims returns the e-mail address and groups that a directory has just reported, or nil.
func (s *Service) grantedClaims(v auth.Result) *fsmpb.Claims {
	if v.Info.IsZero() {
		return nil
	}
	return &fsmpb.Claims{
		Email: v.Info.Email, Groups: v.Info.Groups, ExpiryMs: s.core.NowMS() + v.GroupsLifetime.Milliseconds(),
	}
}

// selectGrantedPolicy selects one of the policies that LDAP groups grant: the requested one, or else the first. If they
// grant none, the policies of the user's account apply.
func selectGrantedPolicy(granted []string, create *fsmpb.CreateSession) {
	if create.Policy == "" && len(granted) > 0 {
		create.Policy = granted[0]
	}
	create.External.GrantsPolicy = slices.Contains(
		granted,
		create.Policy,
	) // otherwise the state machine checks the account
}

// recordAuthentication counts an authenticator's outcome and logs why it was unavailable.
func (s *Service) recordAuthentication(authenticator string, o auth.AuthenticatorOutcome, err error) {
	s.metrics.authenticated.WithLabelValues(authenticator, string(o)).Inc()
	if o == auth.OutcomeUnavailable && session.CodeOf(err) != session.CodeOverloaded && !errors.Is(err, context.Canceled) {
		s.logger.Warn(
			"a login failed because its password could not be checked; check the load of this node and the authenticator",
			slog.String("authenticator", authenticator),
			slog.Any("error", err),
		)
	}
}
