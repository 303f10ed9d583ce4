package access_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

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
			ended = ended || e.Kind == session.EventSessionEnded
			if e.Policy == "staff" {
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
