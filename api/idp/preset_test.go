package idp_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/idp/idptest"
)

func newReplay(t *testing.T, name string, changes ...func(*idp.LoginConfig)) *fixture {
	t.Helper()
	preset, err := idp.PresetLoginConfig(name)
	if err != nil {
		t.Fatal(err)
	}
	withPreset := func(c *idp.LoginConfig) { c.Preset, c.Dialect = name, preset.Dialect }
	f := newFixture(t, append(changes, withPreset)...)
	f.provider.Change(idptest.Replays[name])
	return f
}

func withAllowedDomain(c *idp.LoginConfig) { c.AllowedDomains = []string{"example.org"} }

// Two devices log in, count as recent, are confirmed, and end when the user is disabled.
func TestPresets_Replayed(t *testing.T) {
	t.Parallel()
	for _, name := range idp.PresetNames() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newReplay(t, name, withAllowedDomain)
			if report := f.providers.Probe(t.Context())[0]; len(report.Errors) > 0 || len(report.Notes) == 0 {
				t.Errorf("got %+v", report)
			}
			first, second := f.browser().logIn(), f.browser()
			f.want(second.get(f.provider.Authorize(second.start(sitePath, "max_auth_age="))), http.StatusSeeOther, "")
			f.want(second.check("max_auth_age=3600"), http.StatusNoContent, "")
			f.revalidateAfter(interval)
			f.revalidateAfter(interval)
			f.wantSessions(2)
			f.wantUnconfirmed(0)
			if got := first.check("").Header().Get("Remote-Email"); got != "ann@example.org" {
				t.Errorf("got the address %q", got)
			}
			f.provider.Change(func(b *idptest.Behaviour) { b.Disabled = true })
			f.revalidateAfter(interval)
			f.wantSessions(0)
		})
	}
}

func TestPresets_ReplayedGoogleRejectsPrivateAccountAndScope(t *testing.T) {
	t.Parallel()
	b := newReplay(t, "google", withAllowedDomain).browser()
	b.setClaim("hd", nil)
	b.want(b.tryLogIn(sitePath), http.StatusForbidden, "allowed_domains")
	b.restart(func(c *idp.LoginConfig) { c.Scopes = []string{"offline_access"} })
	b.want(b.tryLogIn(sitePath), http.StatusForbidden, "invalid_scope")
}

func TestPresets_ReplayedEntraNamesOverage(t *testing.T) {
	t.Parallel()
	f := newReplay(t, "entra", func(c *idp.LoginConfig) { c.AllowedGroups = []string{"finance"} })
	b := f.browser().logIn()
	f.provider.Change(func(b *idptest.Behaviour) {
		b.IDTokenClaims = map[string]any{
			"groups": nil, "_claim_names": map[string]string{"groups": "src1"},
			"_claim_sources": map[string]any{"src1": map[string]string{"endpoint": "https://graph.example"}},
		}
	})
	f.want(f.browser().tryLogIn(sitePath), http.StatusForbidden, "because there are too many")
	f.wantEvent("login_failed", "because there are too many")
	f.revalidateAfter(interval)
	f.want(b.check("group=finance"), http.StatusNoContent, "")
	f.wantUnconfirmed(1)
}

func TestProbe_SaysWhatWillNotWork(t *testing.T) {
	t.Parallel()
	discovery := func(name string, value any) func(*idptest.Behaviour) {
		return func(b *idptest.Behaviour) { b.Discovery = map[string]any{name: value} }
	}
	for want, change := range map[string]func(*idptest.Behaviour){
		"":                             func(*idptest.Behaviour) {},
		"error: rejects the client":    func(b *idptest.Behaviour) { b.Secret = "another" },
		"error: read the keys":         func(b *idptest.Behaviour) { b.FailingPath = "/keys" },
		"error: did not match":         discovery("issuer", "https://id.example"),
		"error: end_session will fail": discovery("end_session_endpoint", nil),
		"warning: auth_time":           discovery("claims_supported", []string{"sub"}),
		"warning: the scope email":     discovery("scopes_supported", []string{"profile"}),
		"warning: no refresh tokens":   discovery("grant_types_supported", []string{"authorization_code"}),
		"warning: cannot tell":         func(b *idptest.Behaviour) { b.BareRefreshError = true },
		"error: unauthorized_client": func(b *idptest.Behaviour) {
			b.Responses = map[string]idptest.Response{"/token": {Status: 400, Body: `{"error":"unauthorized_client"}`}}
		},
		"warning: set preset: dex": func(b *idptest.Behaviour) {
			b.Discovery = map[string]any{"authorization_endpoint": "/auth", "device_authorization_endpoint": "/device/code"}
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			provider, login := idptest.Start(t), idp.DefaultLoginConfig()
			provider.Change(change)
			login.ClientSecret = func() string { return idptest.ClientSecret }
			withProviderLogout(&login)
			providers, err := idp.New(t.Context(), idp.Config{
				Issuers: []idp.Issuer{{URL: provider.URL, ClientID: idptest.ClientID, Login: &login}}, Timeout: time.Minute,
			})
			if err != nil {
				t.Fatal(err)
			}
			r := providers.Probe(t.Context())[0]
			severity, text, _ := strings.Cut(want, ": ")
			findings := map[string][]string{"error": r.Errors, "warning": r.Warnings}[severity]
			found := slices.ContainsFunc(findings, func(finding string) bool { return strings.Contains(finding, text) })
			if want == "" {
				found = len(r.Errors)+len(r.Warnings) == 0
			}
			if !found {
				t.Errorf("got %+v", r)
			}
		})
	}
}
