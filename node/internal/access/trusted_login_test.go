package access_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestTrustedLogin_RejectedWhereSecondFactorIsRequired(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("shop", session.RoleService, "default", "staff")
	f.addUser("cfo", session.RoleUser, "staff")
	ctx, shop, operator := t.Context(), f.logIn(session.Login{User: "shop"}), contract.Call{Operator: true}
	earlier, err := f.service.Login(ctx, shop, session.Login{User: "cfo", Trusted: true})
	f.wantCode("trusted login before the rule", err, "")
	presenting := shop
	presenting.Subject = &session.PresentedKey{Key: earlier.Key}

	for _, exempt := range []bool{false, true} {
		_, err := f.service.PatchPolicy(ctx, operator, "staff",
			session.PolicyChange{SecondFactorRequired: new(true), TrustedLoginsExempt: &exempt})
		f.wantCode("change the policy", err, "")
		want := session.CodeForbidden
		if exempt {
			want = ""
		}
		for what, login := range map[string]session.Login{
			"under the user's policy":           {User: "cfo", Trusted: true},
			"under a weaker policy":             {User: "cfo", Trusted: true, Policy: "default"},
			"of another user under that policy": {User: "carl", Trusted: true, Policy: "staff"},
		} {
			_, err = f.service.Login(ctx, shop, login)
			f.wantCode("a service's login "+what, err, want)
			_, err = f.service.Login(ctx, operator, login)
			f.wantCode("the operator's login "+what, err, want)
		}
		_, err = f.service.Reauthenticate(ctx, presenting, session.ReauthCredentials{Trusted: true})
		f.wantCode("trusted reauthentication", err, want)

		_, err = f.service.Login(ctx, shop, session.Login{User: "carl", Trusted: true})
		f.wantCode("a user to whom the policy does not apply", err, "")
		_, err = f.service.Login(ctx, shop, session.Login{Anonymous: true, Trusted: true, Policy: "staff"})
		f.wantCode("an anonymous session", err, "")
	}
}

// A service cannot leave its policies by using the key of a user whom it has logged in.
func TestTrustedLogin_ConfinedToPolicyOfLimitedService(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("shop", session.RoleService, "keys", "staff")
	f.addUser("ann", session.RoleUser)
	ctx, shop, elsewhere := t.Context(), f.logIn(session.Login{User: "shop"}), f.logIn(session.Login{User: "ann"})
	other, err := f.service.Check(ctx, elsewhere)
	f.wantCode("check", err, "")
	logIn := func() contract.Call {
		issued, err := f.service.Login(ctx, shop,
			session.Login{User: "ann", Trusted: true, Policy: "staff", Revokes: other.ID})
		f.wantCode("trusted login", err, "")
		return contract.Call{Key: issued.Key}
	}
	own, sibling := logIn(), logIn()
	delegated, err := f.service.Delegate(ctx, own, session.DelegationRequest{Label: "script"})
	f.wantCode("delegate", err, "")
	for _, call := range []contract.Call{{Key: delegated.Key}, own} {
		list, err := f.service.ListSessions(ctx, call, session.Filter{User: "ann"}, session.PageRequest{})
		if err != nil || len(list.Items) != 3 {
			t.Errorf("got the list %+v, %v; want the three sessions under staff", list.Items, err)
		}
		_, err = f.service.GetSession(ctx, call, other.ID)
		f.wantCode("get", err, session.CodeNotFound)
		_, err = f.service.RevokeSession(ctx, call, other.ID)
		f.wantCode("revoke by id", err, session.CodeNotFound)
		_, err = f.service.RevokeSessions(ctx, call, session.Filter{User: "ann", Policy: "default"})
		f.wantCode("revoke by filter", err, session.CodeForbidden)
	}
	for _, which := range []session.UserSessionFilter{{Numbers: []uint64{other.Number}}, {ExceptCurrent: true}} {
		_, err = f.service.RevokeUserSessions(ctx, own, "ann", which)
		f.wantCode("revoke the user's sessions", err, "")
	}
	_, err = f.service.Check(ctx, contract.Call{Key: delegated.Key})
	f.wantCode("check the caller's delegated session", err, session.CodeUnauthenticated)
	_, err = f.service.Check(ctx, sibling)
	f.wantCode("check under the same policy", err, session.CodeUnauthenticated)
	_, err = f.service.RevokeUserSessions(ctx, own, "ann", session.UserSessionFilter{})
	f.wantCode("revoke all", err, "")
	_, err = f.service.Check(ctx, own)
	f.wantCode("check the caller", err, session.CodeUnauthenticated)
	_, err = f.service.Check(ctx, elsewhere)
	f.wantCode("check under another policy", err, "")
}

func TestTrustedLogin_RetryGainsNoLaterReauthentication(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("shop", session.RoleService)
	f.addUser("ann", session.RoleUser)
	shop := f.logIn(session.Login{User: "shop"})
	login := session.Login{User: "ann", Trusted: true, IdempotencyKey: "0123456789abcdef0123456789abcdef"}
	issued, err := f.service.Login(t.Context(), shop, login)
	f.wantCode("log in", err, "")
	_, err = f.service.Reauthenticate(t.Context(), contract.Call{Key: issued.Key},
		session.ReauthCredentials{Password: accessPassword})
	f.wantCode("reauthenticate", err, "")
	_, err = f.service.Login(t.Context(), shop, login)
	f.wantCode("retry", err, session.CodeIdempotencyMismatch)
}

func TestTrustedLogin_RejectsEveryPrivilegedRole(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("shop", session.RoleService)
	shop := f.logIn(session.Login{User: "shop"})
	for _, role := range contract.Roles() {
		f.addUser(string(role), role)
		_, err := f.service.Login(t.Context(), shop, session.Login{User: string(role), Trusted: true})
		if (err == nil) != (role == session.RoleUser) {
			t.Errorf("role %s: got %v", role, err)
		}
	}
}

func TestReauthenticate_SiteSessionNeedsPassword(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("shop", session.RoleService)
	f.addUser("ann", session.RoleUser)
	for site, want := range map[string]session.Code{"": "", "wiki.example": session.CodeInvalid} {
		shop := f.logIn(session.Login{User: "shop"})
		shop.Subject = &session.PresentedKey{Key: f.logIn(session.Login{User: "ann", Site: site}).Key}
		_, err := f.service.Reauthenticate(t.Context(), shop, session.ReauthCredentials{Trusted: true})
		f.wantCode("reauthenticate for the site "+site, err, want)
	}
}
