package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoad_OIDCLogin(t *testing.T) {
	t.Parallel()
	const secret, bare = "a-secret-of-the-client", ", bare_names: true"
	file, short := filepath.Join(t.TempDir(), "secret"), filepath.Join(t.TempDir(), "short")
	for path, content := range map[string]string{file: secret + "\n", short: "secret"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	issuers := func(items ...string) []string {
		const head = "{issuer: 'https://id.example.org', client_id: web, "
		return []string{"HYDRASTORE_OIDC_ISSUERS=[" + head + strings.Join(items, "}, "+head) + "}]"}
	}
	corp := "name: corp, allowed_groups: [staff], client_secret_file: " + file
	c, err := load(t, "", issuers(corp+", group_roles: [ops=admin]", "realm: shop"), nil)
	if err != nil {
		t.Fatal(err)
	}
	login := c.OIDC.Issuers[0].Login
	if login.ClientSecret() != secret || login.UserClaim != "sub" || fmt.Sprint(login.GroupRoles) != "map[ops:[admin]]" ||
		c.OIDC.Issuers[1].Login != nil {
		t.Errorf("got %+v and %+v", login, c.OIDC.Issuers[1])
	}
	overrides := ", preset: google, auth_time: claim, authorization_parameters: {hd: example.org, prompt: ''}"
	c, err = load(t, "", issuers(corp+overrides+", previous_client_secret_files: ["+short+"]"), nil)
	if err != nil {
		t.Fatal(err)
	}
	login = c.OIDC.Issuers[0].Login
	got := fmt.Sprintln(login.Title, login.UserClaim, login.AuthTime, login.AuthorizationParameters,
		login.PreviousClientSecrets[0]())
	if want := "Google email claim map[access_type:offline hd:example.org] secret\n"; got != want {
		t.Errorf("with a preset: got %q, want %q", got, want)
	}
	_, err = load(t, directories, issuers(corp+bare), nil)
	if err == nil || !strings.Contains(err.Error(), "bare_names") {
		t.Errorf("bare names beside a directory: got %v", err)
	}
	other := strings.Replace(corp, "corp", "b", 1)
	for want, environ := range map[string][]string{
		"name: logins need":            issuers("client_secret_file: " + file),
		"lower-case letters":           issuers("name: a/b, client_secret_file: " + file),
		"client_secret_file: logins":   issuers("name: corp"),
		"at least 16 bytes":            issuers("name: corp, client_secret_file: " + short),
		"is not a role":                issuers(corp + ", group_roles: [ops=boss]"),
		"the name corp is there twice": issuers(corp, corp),
		"only one provider":            issuers(corp+bare, other+bare),
		"no user could log in":         issuers("name: corp, allowed_groups: [], client_secret_file: " + file),
		"it overrides":                 issuers(corp + ", allow_all_users: true"),
		"are no names":                 issuers(corp + ", allowed_domains: ['*']"),
		"controls state":               issuers(corp + ", authorization_parameters: {state: x}"),
		"preset: use":                  issuers(corp + ", preset: github"),
		"on all devices":               issuers(corp + ", preset: dex, revoke_token: true"),
		`"boss" is not a role`:         issuers(corp + ", user_roles: [ann=boss]"),
		"no provider in oidc.issuers":  append(issuers(corp), "HYDRASTORE_API_PAGES_LOGIN_PROVIDER=b"),
		"at least four times":          append(issuers(corp), "HYDRASTORE_OIDC_MAX_OUTAGE=19m"),
	} {
		if _, err := load(t, "", environ, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", environ, err, want)
		}
	}
}
