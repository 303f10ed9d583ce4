package service

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// proof is what makes a log-in believed.
type proof struct {
	subject string          // who asks
	service string          // the one that vouches; "" = none, or the operator
	checked checkedPassword // zero for a service
}

// verify finds out whether the user may log in with its password, and fills in what the command needs of that: what it
// was verified against, which apply judges again.
func (s *Service) verify(
	ctx context.Context,
	c session.Call,
	l session.Login,
	create *fsmpb.CreateSession,
) (proof, error) {
	checked, err := s.checkPassword(
		ctx,
		passwordCheck{user: l.User, password: l.Password, digest: l.Digest, address: triedFrom(c, l.ClientAddress)},
	)
	if err != nil {
		return proof{}, err
	}
	create.UserVersion, create.Attempt = checked.account.Version, checked.attempt
	if checked.Outside {
		create.External = &fsmpb.ExternalLogin{Roles: grantedRoles(checked.Verdict)}
		grantPolicy(checked.Policies, create)
	}
	return proof{subject: "user " + l.User, checked: checked}, nil
}

// grantedRoles are what the user's groups give, for a user without account; nil = they say nothing.
func grantedRoles(v auth.Verdict) *fsmpb.RoleList {
	if !v.Outside || len(v.Roles) == 0 {
		return nil
	}
	return fsm.RolesToProto(v.Roles)
}

// grantPolicy lets the user have one of the policies that its groups give: the one that it asks for, or the first.
// Without any, its account decides.
func grantPolicy(granted []string, create *fsmpb.CreateSession) {
	if create.Policy == "" && len(granted) > 0 {
		create.Policy = granted[0]
	}
	create.External.GrantsPolicy = slices.Contains(
		granted,
		create.Policy,
	) // otherwise the account may allow it: apply knows
}

// authenticated counts what authenticators answer, and logs why one could not judge.
func (s *Service) authenticated(authenticator string, o auth.Outcome, err error) {
	s.metrics.authenticated.WithLabelValues(authenticator, string(o)).Inc()
	if o == auth.OutcomeUnavailable && session.CodeOf(err) != session.CodeOverloaded && !errors.Is(err, context.Canceled) {
		s.logger.Warn(
			"a log-in failed, because its password could not be checked: look at the load of this node and at the authenticator",
			slog.String("authenticator", authenticator),
			slog.Any("error", err),
		)
	}
}
