package idp_test

import (
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func TestLogin_AdmitsOnlyListedUsers(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *idp.LoginConfig) {
		c.AllowedGroups, c.AllowedDomains, c.AllowedUsers = []string{"staff"}, []string{"corp.example"}, []string{"kim"}
	})
	for name, c := range map[string]struct {
		claims   map[string]any
		admitted bool
	}{
		"unlisted":          {nil, false},
		"group":             {map[string]any{"groups": "staff"}, true},
		"user":              {map[string]any{"preferred_username": "Kim", "sub": "s-2"}, true},
		"domain":            {map[string]any{"email": "ann@Corp.example"}, true},
		"subdomain":         {map[string]any{"email": "ann@x.corp.example"}, false},
		"domain as name":    {map[string]any{"email": `"ann@corp.example"@example.org`}, false},
		"unverified domain": {map[string]any{"email": "ann@corp.example", "email_verified": false}, false},
		"role only":         {map[string]any{"groups": "operators"}, false},
	} {
		f.provider.Change(func(b *idptest.Behaviour) {
			b.Claims = map[string]any{"sub": "s-1", "preferred_username": "ann", "email_verified": true}
			maps.Copy(b.Claims, c.claims)
		})
		page := f.browser().tryLogIn(sitePath)
		if c.admitted != (page.Code == http.StatusSeeOther) {
			t.Errorf("%s: got %d", name, page.Code)
		}
		if !c.admitted {
			f.want(page, http.StatusForbidden, "in none of allowed_groups")
		}
	}
	f.wantEvent("login_failed", "in none of allowed_groups")
	testutil.Eventually(t, "the subject in the audit log", func() bool {
		text, _ := os.ReadFile(f.auditFile)
		return strings.Contains(string(text), `"method":"oidc","subject":"s-1","reason":"not_allowed"`)
	})
}

func TestLogin_GivesRolesByUser(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *idp.LoginConfig) { c.UserRoles = map[string][]session.Role{"ann": {session.RoleAdmin}} })
	f.want(f.browser().logIn().check("role=admin"), http.StatusNoContent, "")
	f.setClaim("sub", "s-2")
	f.setClaim("preferred_username", "bob")
	f.want(f.browser().logIn().check("role=admin"), http.StatusForbidden, "")
}

func TestLogin_PassesOnOnlyReliableEmail(t *testing.T) {
	t.Parallel()
	noFlag := map[string]any{"email_verified": nil}
	otherAddress := map[string]any{"email_verified": nil, "email": "b@x.org"}
	for name, c := range map[string]struct {
		idToken, userInfo map[string]any
		trust             bool
		want              string
	}{
		"flag only in the ID token":   {nil, noFlag, false, "ann@example.org"},
		"flag for another address":    {nil, otherAddress, false, ""},
		"no flag":                     {noFlag, noFlag, false, ""},
		"no flag, trusted":            {noFlag, noFlag, true, "ann@example.org"},
		"unverified although trusted": {nil, map[string]any{"email_verified": false}, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, func(login *idp.LoginConfig) { login.TrustEmail = c.trust })
			f.provider.Change(func(b *idptest.Behaviour) { b.IDTokenClaims, b.UserInfoClaims = c.idToken, c.userInfo })
			f.browser().logIn().wantHeaders("corp.ann", "finance", c.want)
		})
	}
}

func TestLogin_FiltersGroupsBeforeLimit(t *testing.T) {
	t.Parallel()
	groups := idptest.ObjectIDs(200)
	b := newFixture(t, func(c *idp.LoginConfig) { c.AllowedGroups = groups[199:] }).browser()
	b.setClaim("groups", groups)
	b.logIn().wantHeaders("corp.ann", groups[199], "ann@example.org")
	b.restart(func(c *idp.LoginConfig) { c.SiteGroups = []string{groups[7], "other"} })
	b.logIn().wantHeaders("corp.ann", groups[7], "ann@example.org")
	b.restart(func(c *idp.LoginConfig) { c.SiteGroups = groups })
	b.want(b.tryLogIn(sitePath), http.StatusForbidden, "too many of the site_groups")
}

func TestLogin_RecordsSecondFactorOfProvider(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	b.setClaim("amr", []string{"otp"})
	if got := b.logIn().check("second_factor=true").Code; got == http.StatusNoContent {
		t.Error("a one-time password alone counts as a second factor")
	}
	b.setClaim("amr", []string{"pwd", "mfa"})
	b.want(b.logIn().check("second_factor=true"), http.StatusNoContent, "")
}
