package e2e_test

import (
	"bytes"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

const oidcPath = "/.hydrastore/oidc/corp"

// withProvider enables the pages and the console, with logins through issuer that are revalidated every second.
func withProvider(t *testing.T, issuer string) func(int, fields) {
	t.Helper()
	secretFile := filepath.Join(t.TempDir(), "client-secret")
	if err := os.WriteFile(secretFile, []byte(idptest.ClientSecret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(i int, settings fields) {
		withCookie(i, settings)
		delete(settings, "encryption") // so that the data on disk can be searched
		settings["api"].(fields)["console"] = true
		settings["oidc"] = fields{"revalidation_interval": "1s", "timeout": "10s", "issuers": []fields{{
			"issuer": issuer, "client_id": idptest.ClientID, "client_secret_file": secretFile, "name": "corp",
			"title": "Example Corp", "user_claim": "preferred_username", "group_roles": []string{"operators=admin"},
			"allow_all_users": true, "end_session": true, "revoke_token": true,
		}}}
	}
}

// A login starts at one node and ends at another. The nodes then revalidate it without storing a token in clear.
func TestOIDC_AcrossNodes(t *testing.T) {
	t.Parallel()
	p := idptest.Start(t)
	c := startCluster(t, 3, withProvider(t, p.URL))
	started := c.must(0, http.StatusSeeOther, request{
		method: http.MethodPost, path: oidcPath, body: url.Values{},
		headers: map[string]string{"Origin": "http://" + c.nodes[0].api},
	})
	authorization, err := url.Parse(started.header.Get("Location"))
	if err != nil {
		t.Fatal(err)
	}
	_, callback, _ := strings.Cut(p.Authorize(authorization.Query()), c.nodes[0].api)
	withCookies := func(path string, set http.Header) request {
		var pairs []string
		for _, cookie := range (&http.Response{Header: set}).Cookies() {
			pairs = append(pairs, cookie.Name+"="+cookie.Value)
		}
		return request{method: http.MethodGet, path: path, headers: map[string]string{"Cookie": strings.Join(pairs, "; ")}}
	}
	finished := c.must(1, http.StatusSeeOther, withCookies(callback, started.header))
	third := newHTTPConn(c.nodes[2].api)
	defer third.close()
	await := func(status int, group string) {
		t.Helper()
		testutil.Eventually(t, "the check for "+group, func() error {
			_, err := third.expect(status, withCookies("/v1/forward-auth?group="+group, finished.header))
			return err
		})
	}
	await(http.StatusNoContent, "finance")
	p.Change(func(b *idptest.Behaviour) { b.Claims["groups"] = []string{"planted-group"} })
	await(http.StatusNoContent, "planted-group")
	p.Change(func(b *idptest.Behaviour) { b.Disabled = true })
	await(http.StatusUnauthorized, "planted-group")

	stored := map[string]bool{}
	for _, n := range c.nodes {
		n.kill()
	}
	err = filepath.WalkDir(c.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, text := range []string{"planted-group", idptest.RefreshTokenPrefix, idptest.ClientSecret} {
			stored[text] = stored[text] || bytes.Contains(content, []byte(text))
		}
		return err
	})
	if err != nil || !stored["planted-group"] || stored[idptest.RefreshTokenPrefix] || stored[idptest.ClientSecret] {
		t.Errorf("on disk: %v, %v; want only the group", stored, err)
	}
}
