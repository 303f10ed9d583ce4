package servicetest_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// callOf returns a call with an issued key.
func (f factorFixture) callOf(issued session.IssuedSession, err error) contract.Call {
	f.Helper()
	f.want("get a key", err, nil)
	return contract.Call{Key: issued.Key, Audience: issued.Audience}
}

// demandFactor checks a session, and demands a second factor.
func (f factorFixture) demandFactor(c contract.Call) error {
	c.SecondFactor = true
	_, err := f.s.Check(f.Context(), c)
	return err
}

func (f factorFixture) requireFactor(s *nodetest.Server, required bool) {
	f.Helper()
	_, err := s.PatchPolicy(f.Context(), byOperator, session.DefaultPolicyName,
		session.PolicyChange{SecondFactorRequired: &required})
	f.want("change the policy", err, nil)
}

func TestSecondFactor_IsFactOfSession(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	ctx, lacks := t.Context(), contract.ErrSessionLacksSecondFactor()
	api := contract.Call{}
	withCode := func(i int) session.SecondFactorProof { return session.SecondFactorProof{Code: e.RecoveryCodes[i]} }
	delegate := func(c contract.Call) contract.Call {
		return f.callOf(s.Delegate(ctx, c, session.DelegationRequest{Label: "script"}))
	}

	strong := f.callOf(s.Login(ctx, api, session.Login{User: "ada", Password: factorPassword, SecondFactor: withCode(0)}))
	f.want("a login with a code", f.demandFactor(strong), nil)
	f.want("its delegated session", f.demandFactor(delegate(strong)), nil)
	strong = f.callOf(s.Rotate(ctx, strong))
	f.want("its next key", f.demandFactor(strong), nil)

	byService := byOperator
	byService.Subject = &session.PresentedKey{Key: strong.Key}
	asserted := f.callOf(s.Reauthenticate(ctx, byService, session.ReauthCredentials{Trusted: true}))
	f.want("after a service's reauthentication", f.demandFactor(asserted), lacks)

	weak := f.callOf(s.Login(ctx, byOperator, session.Login{User: "ada", Trusted: true}))
	f.want("a trusted login", f.demandFactor(weak), lacks)
	weak = f.callOf(s.Rotate(ctx, weak))
	f.want("its next key", f.demandFactor(weak), lacks)
	earlier := delegate(weak)
	raised := f.callOf(s.Reauthenticate(ctx, weak,
		session.ReauthCredentials{Password: factorPassword, SecondFactor: withCode(1)}))
	f.want("after a reauthentication with a code", f.demandFactor(raised), nil)
	f.want("a session that was delegated before", f.demandFactor(earlier), lacks)

	withoutFactors := contract.Call{Key: s.AddUser(t, "bob", factorPassword)}
	f.want("a user who has none", f.demandFactor(withoutFactors), &session.Error{Code: session.CodeForbidden})
}

func TestSecondFactor_EarlierSessionGainsNothing(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	f, ctx := newFactorFixture(t, s), t.Context()
	api := contract.Call{Key: s.AddUser(t, "ada", factorPassword)}
	browser := f.callOf(s.Login(ctx, f.from, session.Login{User: "ada", Password: factorPassword}))
	f.requireFactor(s, true)
	_, err := s.UpdateUser(ctx, byOperator, "ada", session.UserChange{Roles: &[]session.Role{session.RoleAdmin}})
	f.want("promote the user", err, nil)
	isAdminAfterRotation := func() bool {
		api = f.callOf(s.Rotate(ctx, api))
		checked, err := s.Check(ctx, api)
		f.want("check", err, nil)
		return slices.Contains(checked.Roles, session.RoleAdmin)
	}

	if isAdminAfterRotation() {
		t.Error("a session without a second factor has gained role admin")
	}
	_, err = s.Delegate(ctx, api, session.DelegationRequest{Label: "script"})
	f.want("a delegation", err, contract.ErrSessionLacksSecondFactor())
	_, err = s.IssueSiteCode(ctx, browser, contract.SiteHandoff{Site: "wiki.example.com"})
	f.want("a hand-off", err, contract.ErrSessionLacksSecondFactor())

	f.requireFactor(s, false)
	if !isAdminAfterRotation() {
		t.Error("without the requirement, the rotation did not grant role admin")
	}
}

func TestSecondFactor_OfIdentityProvider(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	f, forbidden := newFactorFixture(t, s), &session.Error{Code: session.CodeForbidden}
	logIn := func(reported bool) (session.IssuedSession, error) {
		return s.Login(t.Context(), f.from, session.Login{
			User: "corp.ada", Identity: &session.ProviderIdentity{Issuer: "https://id.example.com", Subject: "1"},
			Provider: &session.ProviderLogin{
				ProviderGrant: session.ProviderGrant{ValidFor: time.Hour}, RevalidateIn: time.Hour, SecondFactor: reported,
			},
		})
	}
	weak := f.callOf(logIn(false))
	f.want("right after a login without one", f.demandFactor(weak), forbidden)
	f.want("advance", s.Log.Advance(time.Minute), nil)
	f.want("later", f.demandFactor(weak), contract.ErrSessionLacksSecondFactor())

	f.requireFactor(s, true)
	_, err := logIn(false)
	f.want("a login under a policy that requires one", err, forbidden)
	strong := f.callOf(logIn(true))
	f.want("a login with one", f.demandFactor(strong), nil)

	handoff := contract.SiteHandoff{Site: "wiki.example.com"}
	_, err = s.IssueSiteCode(t.Context(), weak, handoff)
	f.want("a hand-off of the earlier session", err, contract.ErrSessionLacksSecondFactor())
	_, err = s.IssueSiteCode(t.Context(), strong, handoff)
	f.want("a hand-off with a second factor", err, nil)
}

func TestSecondFactor_EarlierTrustedSessionNeedsExemption(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	f, ctx, script := newFactorFixture(t, s), t.Context(), session.DelegationRequest{Label: "script"}
	trusted := f.callOf(s.Login(ctx, byOperator, session.Login{User: "ada", Trusted: true}))
	f.requireFactor(s, true)
	_, err := s.Delegate(ctx, trusted, script)
	f.want("a delegation", err, contract.ErrSessionLacksSecondFactor())

	_, err = s.PatchPolicy(ctx, byOperator, session.DefaultPolicyName,
		session.PolicyChange{TrustedLoginsExempt: new(true)})
	f.want("exempt trusted logins", err, nil)
	_, err = s.Delegate(ctx, trusted, script)
	f.want("a delegation with the exemption", err, nil)
}
