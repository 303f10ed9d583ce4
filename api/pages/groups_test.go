package pages_test

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestForbidden_NamesUserAndOffersLogout(t *testing.T) {
	t.Parallel()
	const forbiddenPage = "/.hydrastore/forbidden"
	b := newFixture(t, "").browser()
	b.get(forbiddenPage).want(t, http.StatusForbidden, "You are not logged in")
	b.logIn("ada")
	b.get(forbiddenPage+"?return_to=/books").want(t, http.StatusForbidden,
		"<b>ada</b>", `action="`+logoutPage+`"`, `href="/books"`)
}

// fakeDirectory accepts every login, and reports its groups for ten minutes.
type fakeDirectory struct{ groups []string }

func (*fakeDirectory) Name() string        { return "office" }
func (*fakeDirectory) Close()              {}
func (*fakeDirectory) GrantsRoles() bool   { return false }
func (*fakeDirectory) MaxConcurrency() int { return 8 }

func (d *fakeDirectory) Authenticate(context.Context, string, string) (auth.GrantedPermissions, error) {
	info := session.UserInfo{Email: "zoe@example.org", Groups: d.groups}
	return auth.GrantedPermissions{Info: info, ValidFor: 10 * time.Minute}, nil
}

func TestDirectory_GroupsExpire(t *testing.T) {
	t.Parallel()
	directory := &fakeDirectory{groups: []string{"finance", "ops"}}
	h := newFixtureFor(t, "", nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{directory}}))
	account := session.NewUser{Name: "zoe", UserInfo: session.UserInfo{Groups: []string{"local", "ops"}}}
	if _, err := h.service.CreateUser(t.Context(), operator, account); err != nil {
		t.Fatal(err)
	}
	b := h.browser()
	b.logIn("zoe")
	delegated, err := h.service.Delegate(t.Context(), b.call(), session.DelegationRequest{Label: "job"})
	if err != nil {
		t.Fatal(err)
	}
	wantGroups := func(status int, want ...string) {
		t.Helper()
		b.get("/v1/forward-auth").want(t, status)
		for _, key := range []session.Key{b.key(), delegated.Key} {
			got, err := h.service.Check(t.Context(), contract.Call{Key: key, Audience: b.call().Audience})
			if err != nil || !slices.Equal(got.Groups, want) || got.Email != "zoe@example.org" {
				t.Errorf("got %q, %v, want %q", got.UserInfo, err, want)
			}
		}
	}
	directory.groups = []string{"hr"}
	h.advance(10*time.Minute - time.Millisecond)
	wantGroups(http.StatusNoContent, "finance", "local", "ops")
	b.post(loginPage, url.Values{"password": {password}, "max_auth_age": {""}}).wantRedirect(t, "/")
	wantGroups(http.StatusNoContent, "hr", "local", "ops")
	h.advance(10 * time.Minute)
	b.get("/v1/forward-auth").want(t, http.StatusUnauthorized)
}
