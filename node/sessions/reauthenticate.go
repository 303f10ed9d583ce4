package sessions

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/session"
)

// Reauthenticate verifies the user's password, or accepts the assertion of the service that presents the key, and then
// rotates the key and sets AuthTime. The old key is invalid at once. Errors: those of a password check (see Login),
// CodeConflict (the key already has a successor, or the user changed concurrently).
func (s *RotationService) Reauthenticate(
	ctx context.Context, c contract.Call, p session.ReauthCredentials,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if len(p.Password) > session.MaxPasswordBytes {
		return session.IssuedSession{}, session.TooLarge("password", "a password has at most %d bytes",
			session.MaxPasswordBytes)
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if p.Trusted {
		if !t.ByService() || t.Session().Audience.IsBrowser() { // a recent site session can change second factors
			return session.IssuedSession{}, errPasswordRequired()
		}
		if err := s.authorizer.RequireRecentLoginToReassert(t); err != nil {
			return session.IssuedSession{}, err
		}
		return s.rotateKey(ctx, t, &fsmpb.Reauthentication{Trusted: true})
	}
	key := s.fsm.DescribeKey(t.Presented().Key.Hash())
	if key.IsInGrace { // before the check uses up a second factor
		return session.IssuedSession{}, contract.ErrKeyRotated()
	}
	ctx = batching.WithAttemptsOf(ctx, key)
	check := authn.PasswordCheck{
		User: t.Session().User, Password: p.Password, Address: authn.ThrottledAddress(c, t.Presented().Address),
		Proof: p.SecondFactor, Policy: t.Session().Policy, Audience: c.Audience, SessionID: t.Session().ID[:],
	}
	if t.ByService() {
		check.Service = t.Caller().Session().User
	}
	checked, err := s.passwords.Check(ctx, check)
	if err != nil {
		return session.IssuedSession{}, err
	}
	defer s.throttle.RefundSuccessful(ctx, checked.Attempt)
	if checked.External && s.hasLostDirectoryPolicy(t.Session(), checked.Policies) {
		return session.IssuedSession{}, checked.WrapError(contract.ErrLoginPolicyForbidden())
	}
	issued, err := s.rotateKey(ctx, t, &fsmpb.Reauthentication{
		UserVersion: checked.Account.Version, External: checked.External, Roles: authn.GrantedRoles(checked.Result),
		Claims: authn.GrantedClaims(checked.Result, s.core.NowMS()), SecondFactor: checked.SecondFactor,
	})
	if err != nil {
		return session.IssuedSession{}, checked.WrapError(err)
	}
	issued.RecoveryCodes = checked.RecoveryCodes
	return issued, nil
}

// hasLostDirectoryPolicy reports whether a session has a policy that only the directory could have granted, and that is
// not among those it grants now.
func (s *RotationService) hasLostDirectoryPolicy(r *fsm.SessionRecord, granted []string) bool {
	choosesFreely := slices.Contains(r.Methods, session.MethodService) ||
		contract.ScopesOfRoles(r.Roles).Has(contract.ScopeAdmin)
	return !choosesFreely && !slices.Contains(granted, r.Policy) && !s.fsm.MayUsePolicy(r.User, r.Policy)
}

// errPasswordRequired rejects a reauthentication in which the session's own client sends no password.
func errPasswordRequired() *session.Error {
	return session.Invalid("password", "is required; only a service that presents its user's API key may omit it")
}
