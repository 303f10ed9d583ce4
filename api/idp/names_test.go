package idp_test

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/session"
)

func withBareNames(c *idp.LoginConfig) { c.BareNames = true }

func TestNames_ArePinnedToSubject(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withBareNames)
	f.setClaim("preferred_username", "Ann")
	f.browser().logIn().wantHeaders("ann", "finance", "ann@example.org")
	f.setClaim("sub", "s-2")
	f.want(f.browser().tryLogIn(sitePath), http.StatusForbidden, "another user already has this name")

	f.setClaim("sub", "s-1")
	f.setClaim("preferred_username", "anne")
	f.want(f.browser().tryLogIn(sitePath), http.StatusForbidden, "had another name")
	_, err := f.service.UpdateUser(t.Context(), operator, "ann", session.UserChange{Name: new("anne")})
	f.must(err)
	f.browser().logIn().wantHeaders("anne", "finance", "ann@example.org")

	_, err = f.service.UpdateUser(t.Context(), operator, "anne", session.UserChange{Disabled: new(true)})
	f.must(err)
	for _, name := range []string{"ANNE", "bob"} {
		f.setClaim("preferred_username", name)
		f.want(f.browser().tryLogIn(sitePath), http.StatusForbidden, denied)
	}
}

func TestNames_RejectLookAlikes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{
		"\u212aate", "\u017fam", "\uff4bate", "kate ", " kate", "ka\u200bte", "kate\u00ad", "kate\ufe0f", "\ufb01ona",
	} {
		f.setClaim("preferred_username", name)
		f.want(f.browser().tryLogIn(sitePath), http.StatusForbidden, "could pass for another name")
	}
	for _, name := range []string{"Jos\u00e9", "JOSE\u0301"} {
		f.setClaim("preferred_username", name)
		f.want(f.browser().tryLogIn(sitePath), http.StatusSeeOther, "")
	}
}

func TestNames_OfProvidersDoNotOverlap(t *testing.T) {
	t.Parallel()
	bare := idp.DefaultLoginConfig()
	bare.ClientSecret = func() string { return idptest.ClientSecret }
	prefixed := bare
	bare.Name, bare.BareNames = "corp", true
	prefixed.Name = "partner"
	config := idp.Config{Issuers: []idp.Issuer{
		{URL: "https://a.example", Login: &bare}, {URL: "https://b.example", Login: &prefixed},
	}}
	if got := config.UserPrefixes(); len(got) != 1 || got[0] != "partner." {
		t.Errorf("got the prefixes %q, want only that of partner", got)
	}
	providers, err := idp.New(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	for user, owner := range map[string]string{"ann": "corp", "partners.ann": "corp", "partner.ann": "partner"} {
		for _, c := range providers.Clients() {
			if got := c.HasUser(user); got != (c.Name() == owner) {
				t.Errorf("%s has %s: got %t", c.Name(), user, got)
			}
		}
	}
}

func TestLogin_InSeveralTabs(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	requests := map[string]url.Values{}
	for _, page := range []string{"/first", "/second", "/third"} {
		requests[page] = b.start(sitePath, "return_to="+page)
	}
	for page, request := range requests {
		if got := b.get(b.provider.Authorize(request)).Header().Get("Location"); got != page {
			t.Errorf("got a redirect to %q, want %s", got, page)
		}
	}
	b.wantSessions(1)
}

func TestLogin_BoundsCookiesOfUnfinishedAttempts(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	for _, length := range []int{1, 2000} {
		var last url.Values
		for range 20 {
			last = b.start(sitePath, "return_to=/"+strings.Repeat("a", length))
		}
		bytes := 0
		for _, value := range b.cookies {
			bytes += len(value)
		}
		if len(b.cookies) > 9 || bytes > 4200 {
			t.Errorf("got %d cookies with %d bytes", len(b.cookies), bytes)
		}
		b.want(b.get(b.provider.Authorize(last)), http.StatusSeeOther, "")
	}
}

func TestLogin_DeletesOnlyCookiesThatItCanHaveSet(t *testing.T) {
	t.Parallel()
	b := newFixture(t).browser()
	for n := range 20 {
		b.cookies["__Host-hydrastore-oidc-"+strconv.Itoa(n)] = "stale"
	}
	const want = 2 // the oldest attempt is deleted, and its name is used again
	if got := b.post(sitePath, "").Header()["Set-Cookie"]; len(got) != want {
		t.Errorf("got %d cookies, want %d: %q", len(got), want, got)
	}
}
