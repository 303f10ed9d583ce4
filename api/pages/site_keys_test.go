package pages_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// newKeyFixture returns ada's browser at the login host example.com.
func newKeyFixture(t *testing.T) *browser {
	t.Helper()
	b := newFixtureWith(t, pages.Config{
		SiteKeys: true, Organization: "Example Corp", LoginHost: "https://example.com",
		Sites:         []string{"https://git.example", "https://wiki.example", "https://*.preview.example:8443"},
		OwnLoginSites: []string{"https://own.preview.example"},
	}, nodetest.New(t, nodetest.Options{})).browser()
	b.logIn("ada")
	return b
}

func (b *browser) createKey(site string) string {
	b.t.Helper()
	p := b.post(devicesPage, url.Values{"label": {"laptop"}, "site": {site}})
	p.want(b.t, http.StatusOK, "Your new key")
	return regexp.MustCompile(`hs_[\w-]+`).FindString(p.text)
}

// checkBasic is a proxy's check of a program's request.
func (h *fixture) checkBasic(address, password string) page {
	r := httptest.NewRequest(http.MethodGet, address, nil)
	r.Header.Set("Accept", "*/*")
	r.Header.Set("Sec-Hydrastore-Filter-Cookies", "1")
	r.SetBasicAuth("ada", password)
	return h.browser().do(r)
}

const checkAtGit = "https://git.example/v1/forward-auth"

func TestSiteKey_OpensOnlyItsSite(t *testing.T) {
	t.Parallel()
	b := newKeyFixture(t)
	key := b.createKey("git.example")
	b.get(devicesPage).want(t, http.StatusOK, "key for git.example")
	b.post(logoutPage, nil)
	allowed := b.checkBasic(checkAtGit, key)
	if allowed.Header.Get("Remote-User") != "ada" || allowed.Header.Get("Authorization") != "" {
		t.Errorf("got %d and %v", allowed.StatusCode, allowed.Header)
	}
	b.checkBasic("https://wiki.example/v1/forward-auth", key).want(t, http.StatusUnauthorized)
	for _, query := range []string{"?max_auth_age=3600", "?second_factor=true", "?role=admin"} {
		b.checkBasic(checkAtGit+query, key).want(t, http.StatusForbidden)
	}
	for _, path := range []string{"/v1/session", "/.hydrastore/user"} {
		r := httptest.NewRequest(http.MethodGet, "https://git.example"+path, nil)
		r.Header.Set("Authorization", "Bearer "+key)
		b.do(r).want(t, http.StatusUnauthorized)
		(&browser{fixture: b.fixture, cookie: key}).get("https://git.example"+path).want(t, http.StatusUnauthorized)
	}
	parsed, _ := session.ParseKey(key)
	presented := contract.Call{Operator: true, Subject: &session.PresentedKey{Key: parsed}}
	if _, err := b.service.Check(t.Context(), presented); err == nil {
		t.Error("a service can present the key")
	}
}

func TestSiteKey_NeedsRecentLoginAndRegisteredSite(t *testing.T) {
	t.Parallel()
	b := newKeyFixture(t)
	for _, site := range []string{"other.example", "own.preview.example", "*.preview.example", ""} {
		b.post(devicesPage, url.Values{"label": {"laptop"}, "site": {site}}).want(t, http.StatusBadRequest, "No key")
	}
	if err := b.service.Log.Advance(contract.RecentLogin + time.Second); err != nil {
		t.Fatal(err)
	}
	late := b.post(devicesPage, url.Values{"label": {"laptop"}, "site": {"git.example"}})
	if got := late.Header.Get("Location"); !strings.Contains(got, "max_auth_age") {
		t.Errorf("got %d to %q", late.StatusCode, got)
	}
}

func TestSiteKey_EndsWithRevocation(t *testing.T) {
	t.Parallel()
	update := func(change session.UserChange) func(*browser) error {
		return func(b *browser) error {
			_, err := b.service.UpdateUser(b.t.Context(), operator, "ada", change)
			return err
		}
	}
	for name, revoke := range map[string]func(*browser) error{
		"new password": update(session.UserChange{Password: new("another long password")}),
		"disabled":     update(session.UserChange{Disabled: new(true)}),
		"log out everywhere else": func(b *browser) error {
			b.post(devicesPage, url.Values{"others": {""}})
			return nil
		},
		"revocation by filter": func(b *browser) error {
			_, err := b.service.RevokeSessions(b.t.Context(), operator, session.Filter{User: "ada"})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newKeyFixture(t)
			key := b.createKey("pr-1.preview.example")
			const check = "https://pr-1.preview.example/v1/forward-auth"
			b.checkBasic(check, key).want(t, http.StatusNoContent)
			if err := revoke(b); err != nil {
				t.Fatal(err)
			}
			b.checkBasic(check, key).want(t, http.StatusUnauthorized)
		})
	}
}

func TestSiteKey_OnlyProgramsAreChallenged(t *testing.T) {
	t.Parallel()
	b := newKeyFixture(t)
	for _, c := range []struct{ method, header, value, want string }{
		{"GET", "Accept", "*/*", "Basic"}, {"PROPFIND", "Depth", "0", "Basic"},
		{"GET", "Sec-Fetch-Mode", "cors", "Bearer"}, {"GET", "Accept", "text/html", "Bearer"},
	} {
		r := httptest.NewRequest(c.method, checkAtGit, nil)
		r.Header.Set(c.header, c.value)
		if got := b.do(r).Header.Get("WWW-Authenticate"); !strings.HasPrefix(got, c.want) {
			t.Errorf("%v: got %q", c, got)
		}
	}
}

func TestSites_WildcardMatchesOneLabel(t *testing.T) {
	t.Parallel()
	b := newKeyFixture(t)
	for host, want := range map[string]int{
		"pr-1.preview.example": http.StatusSeeOther, "own.preview.example": http.StatusOK,
		"a.b.preview.example": http.StatusForbidden, "preview.example": http.StatusForbidden,
		"*.preview.example": http.StatusForbidden,
	} {
		b.browser().get("https://"+host+loginPage).want(t, want)
	}
	handoff := b.browser().get("https://pr-1.preview.example" + loginPage).Header.Get("Location")
	if got := b.get(handoff).Header.Get("Location"); !strings.HasPrefix(got, "https://pr-1.preview.example:8443/") {
		t.Errorf("got a redirect to %q", got)
	}
	b.get(strings.Replace(handoff, "site=pr-1", "site=evil%2F", 1)).want(t, http.StatusForbidden)
	loggedOut := b.browser()
	loggedOut.get(loggedOut.get(handoff).Header.Get("Location")).
		want(t, http.StatusOK, "Example Corp", "to <b>pr-1.preview.example</b>")
	for _, site := range []string{"https://*.com", "https://a.*.example.com", "https://*"} {
		if (pages.Config{LoginHost: "https://example.com", Sites: []string{site}}).ValidateSites() == nil {
			t.Errorf("%s is valid", site)
		}
	}
}

func TestLogin_DeletesSiteCookiesOfOtherUser(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	h.addUser("bob")
	marker := ""
	for _, step := range []struct {
		user    string
		deletes bool
	}{{"ada", true}, {"ada", false}, {"bob", true}} {
		r := httptest.NewRequest(http.MethodPost, loginPage, strings.NewReader(login(step.user, password).Encode()))
		r.Header.Set("Sec-Fetch-Site", "same-origin")
		r.Header.Set("Cookie", "wiki_session=1"+marker)
		deleted := false
		for _, c := range h.browser().do(r).Cookies() {
			deleted = deleted || (c.Name == "wiki_session" && c.MaxAge < 0)
			if c.Name == "__Host-hydrastore-user" {
				marker = "; " + c.Name + "=" + c.Value
			}
		}
		if deleted != step.deletes {
			t.Errorf("%v: deleted: %t", step, deleted)
		}
	}
}
