package auth_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
)

func TestAuthenticatorsFor_SelectsByDomain(t *testing.T) {
	t.Parallel()
	var plain auth.Authenticator = &fakeAuthenticator{name: "plain"}
	var corp auth.Authenticator = newDirectory(t, auth.DirectoryConfig{
		Kind: auth.Microsoft, Servers: []string{"ldaps://dc.example"}, BaseDN: "dc=example", Domain: "CORP",
		UserPattern: `{domain}\{user}`, AllowedGroups: []string{"*"}, Timeout: time.Second, MaxConnections: 1,
	})
	both := []auth.Authenticator{plain, corp}
	for user, want := range map[string]auth.Authenticator{
		`corp\ada`: corp, "ada": plain, "corp": plain, `other\ada`: plain, `\ada`: plain,
	} {
		if got := auth.AuthenticatorsFor(both, user); !slices.Equal(got, []auth.Authenticator{want}) {
			t.Errorf("%s: got %v, want only %s", user, auth.AuthenticatorNames(got)[1:], want.Name())
		}
	}
	if got := auth.AuthenticatorsFor(both[1:], "ada"); len(got) != 1 {
		t.Errorf("a name of no directory got %d authenticators, want one that rejects it", len(got))
	}
}
