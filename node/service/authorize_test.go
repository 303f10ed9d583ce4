package service_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const accessPassword = "correct horse battery staple"

// accessFixture is a service with the policies "staff", "keys" and that of LiveJournal's long sessions.
type accessFixture struct {
	*testing.T
	service *nodetest.Server
}

func newAccessFixture(t *testing.T) accessFixture {
	t.Helper()
	t.Parallel()
	staff, keys := contract.DefaultPolicy(), contract.DefaultPolicy()
	staff.Name, keys.Name, keys.PermanentAllowed = "staff", "keys", true
	journal, _ := contract.Preset(contract.PresetLiveJournalLong)
	return accessFixture{t, nodetest.New(t, nodetest.Options{Policies: []session.Policy{staff, keys, journal}})}
}

func (f accessFixture) wantCode(what string, err error, want session.Code) {
	f.Helper()
	if got := session.CodeOf(err); got != want {
		f.Fatalf("%s: got %v, want the code %q", what, err, want)
	}
}

func (f accessFixture) addUser(name string, role session.Role, policies ...string) {
	f.Helper()
	_, err := f.service.CreateUser(f.Context(), contract.Call{Operator: true},
		session.NewUser{Name: name, Password: accessPassword, Roles: []session.Role{role}, Policies: policies})
	f.wantCode("create "+name, err, "")
}

// logIn logs in with the password, and returns a call with the new key where it is valid.
func (f accessFixture) logIn(l session.Login) contract.Call {
	f.Helper()
	l.Password = accessPassword
	issued, err := f.service.Login(f.Context(), contract.Call{}, l)
	f.wantCode("log in "+l.User, err, "")
	return contract.Call{Key: issued.Key, Audience: issued.Audience}
}

func (f accessFixture) setPolicies(user string, policies ...string) {
	f.Helper()
	_, err := f.service.UpdateUser(f.Context(), contract.Call{Operator: true}, user,
		session.UserChange{Policies: &policies})
	f.wantCode("set the policies of "+user, err, "")
}

func TestService_LimitedToItsPolicies(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("shop", session.RoleService, "keys", "default")
	f.addUser("carl", session.RoleUser, "staff", "default")
	shop := f.logIn(session.Login{User: "shop"})
	stream, err := f.service.Subscribe(t.Context(), shop, session.SubscribeOptions{})
	f.wantCode("subscribe", err, "")
	defer stream.Close()
	for _, policy := range []string{"staff", ""} {
		_, err = f.service.Login(t.Context(), shop, session.Login{User: "carl", Trusted: true, Policy: policy})
		f.wantCode("trusted login under the policy "+policy, err, session.CodeForbidden)
	}
	for _, test := range []struct {
		policy string
		want   session.Code
	}{{"staff", session.CodeForbidden}, {"default", ""}} {
		presenting := shop
		presenting.Subject = &session.PresentedKey{Key: f.logIn(session.Login{User: "carl", Policy: test.policy}).Key}
		_, err = f.service.Check(t.Context(), presenting)
		f.wantCode("check under "+test.policy, err, test.want)
		_, err = f.service.PatchAttributes(t.Context(), presenting, session.AttributePatch{"a": []byte("1")}, nil)
		f.wantCode("patch under "+test.policy, err, test.want)
		_, err = f.service.Logout(t.Context(), presenting)
		f.wantCode("logout under "+test.policy, err, test.want)
	}
	for ended := false; !ended; {
		batch, err := stream.Next(t.Context())
		f.wantCode("read events", err, "")
		for _, e := range batch.Events {
			if ended = ended || e.Kind == session.EventSessionEnded; e.Policy == "staff" {
				t.Errorf("the service received %+v", e)
			}
		}
	}
}

func TestService_WithoutPoliciesActsUnderDefaultOnly(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("mail", session.RoleService)
	f.addUser("carl", session.RoleUser, "default", "staff")
	mail := f.logIn(session.Login{User: "mail"})
	for policy, want := range map[string]session.Code{"default": "", "staff": session.CodeForbidden} {
		_, err := f.service.Login(t.Context(), mail, session.Login{User: "carl", Trusted: true, Policy: policy})
		f.wantCode("trusted login under "+policy, err, want)
		presenting := mail
		presenting.Subject = &session.PresentedKey{Key: f.logIn(session.Login{User: "carl", Policy: policy}).Key}
		_, err = f.service.Check(t.Context(), presenting)
		f.wantCode("check under "+policy, err, want)
	}
	_, err := f.service.Login(t.Context(), mail,
		session.Login{User: "dora", Trusted: true, Policy: contract.PresetLiveJournalLong})
	f.wantCode("trusted login under a protocol's policy", err, session.CodeForbidden)
}

func TestService_LimitedToItsSites(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("portal", session.RoleService)
	ctx, portal := t.Context(), f.logIn(session.Login{User: "portal"})
	wantLoginAt := func(site string, want session.Code) {
		t.Helper()
		_, err := f.service.Login(ctx, portal, session.Login{User: "carl", Trusted: true, Site: site})
		f.wantCode("trusted login at "+site, err, want)
		_, err = f.service.Login(ctx, portal, session.Login{Anonymous: true, Trusted: true, Site: site})
		f.wantCode("anonymous login at "+site, err, want)
	}
	setSites := func(by contract.Call, sites ...string) error {
		_, err := f.service.UpdateUser(ctx, by, "portal", session.UserChange{Sites: &sites})
		return err
	}
	operator := contract.Call{Operator: true}
	wantLoginAt("", "")
	wantLoginAt("wiki.example", session.CodeForbidden)

	f.wantCode("the service lists a site", setSites(portal, "wiki.example"), session.CodeForbidden)
	_, err := f.service.UpdateUser(ctx, portal, "portal", session.UserChange{
		Sites: &[]string{"wiki.example"}, Password: new("another " + accessPassword), CurrentPassword: new(accessPassword),
	})
	f.wantCode("the service lists a site with a new password", err, session.CodeForbidden)
	f.wantCode("list a pattern", setSites(operator, "*.example"), session.CodeInvalid)

	f.wantCode("list sites", setSites(operator, "wiki.example", "shop.example"), "")
	wantLoginAt("wiki.example", "")
	wantLoginAt("login.example", session.CodeForbidden)
	wantLoginAt("a.wiki.example", session.CodeForbidden)

	f.wantCode("remove the sites", setSites(operator), "")
	wantLoginAt("wiki.example", session.CodeForbidden)
}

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

func TestService_CannotPresentConsoleKey(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("root", session.RoleAdmin)
	issued, err := f.service.Login(t.Context(), contract.Call{Audience: session.AudienceConsole},
		session.Login{User: "root", Password: accessPassword})
	f.wantCode("log in", err, "")
	presenting := f.logIn(session.Login{User: "root"})
	presenting.Subject = &session.PresentedKey{Key: issued.Key}
	_, err = f.service.Rotate(t.Context(), presenting)
	f.wantCode("rotate", err, session.CodeUnauthenticated)
}

func TestLogin_ProtocolPolicyIsNotForSites(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("ann", session.RoleUser)
	login := session.Login{User: "ann", Password: accessPassword, Policy: contract.PresetLiveJournalLong}
	if got := f.logIn(login).Audience; got != session.AudienceLiveJournal {
		t.Errorf("got the audience %q", got)
	}
	login.Site = "wiki.example"
	_, err := f.service.Login(t.Context(), contract.Call{}, login)
	f.wantCode("log in for a site", err, session.CodeForbidden)
}

func TestDelegate_NarrowsRolesAndKeepsAudience(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("desk", session.RoleHelpDesk)
	parent := f.logIn(session.Login{User: "desk", Site: "wiki.example"})
	for _, role := range contract.Roles() {
		issued, err := f.service.Delegate(t.Context(), parent,
			session.DelegationRequest{Label: "script", Roles: []session.Role{role}})
		if role != session.RoleUser && role != session.RoleReadOnly && role != session.RoleHelpDesk {
			f.wantCode("delegate "+string(role), err, session.CodeForbidden)
			continue
		}
		checked, err := f.service.Check(t.Context(), contract.Call{Key: issued.Key, Audience: parent.Audience})
		if err != nil || !slices.Equal(checked.Roles, []session.Role{role}) {
			t.Errorf("delegate %s: got %v, %v", role, checked.Roles, err)
		}
	}
}

func TestDelegate_GainsNoLaterReauthentication(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("ann", session.RoleUser)
	parent := f.logIn(session.Login{User: "ann"})
	f.wantCode("advance", f.service.Log.Advance(10*time.Minute), "")
	delegated, err := f.service.Delegate(t.Context(), parent, session.DelegationRequest{Label: "script"})
	f.wantCode("delegate", err, "")
	renewed, err := f.service.Reauthenticate(t.Context(), parent, session.ReauthCredentials{Password: accessPassword})
	f.wantCode("reauthenticate", err, "")
	_, err = f.service.Check(t.Context(), contract.Call{Key: renewed.Key, MaxAuthAge: 5 * time.Minute})
	f.wantCode("the parent", err, "")
	_, err = f.service.Check(t.Context(), contract.Call{Key: delegated.Key, MaxAuthAge: 5 * time.Minute})
	f.wantCode("the delegated session", err, session.CodeReauthenticate)
}

func TestUpdateUser_LostPolicyEndsItsSessions(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("carl", session.RoleUser, "staff", "keys", "default")
	staff, kept := f.logIn(session.Login{User: "carl"}), f.logIn(session.Login{User: "carl", Policy: "default"})
	permanent := f.logIn(session.Login{User: "carl", Policy: "keys", Permanent: true})
	f.setPolicies("carl", "default")
	if s := f.service; s.HasSession(staff.Key) || s.HasSession(permanent.Key) || !s.HasSession(kept.Key) {
		t.Errorf("active: staff %v, keys %v, default %v; want only default",
			s.HasSession(staff.Key), s.HasSession(permanent.Key), s.HasSession(kept.Key))
	}
	var many []contract.Call // more than one command removes one by one
	for range 70 {
		many = append(many, f.logIn(session.Login{User: "carl"}))
	}
	f.setPolicies("carl", "staff")
	if slices.ContainsFunc(many, func(c contract.Call) bool { return f.service.HasSession(c.Key) }) {
		t.Error("one of many sessions under the lost policy is active")
	}
}
