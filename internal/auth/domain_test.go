package auth_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
)

func TestAuthenticatorFor_SelectsByDomain(t *testing.T) {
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
		if got := auth.AuthenticatorFor(both, user); got != want {
			t.Errorf("%s: got %s, want %s", user, got.Name(), want.Name())
		}
	}
	if got := auth.AuthenticatorFor(both[1:], "ada"); got != corp {
		t.Errorf("a name of no directory got %s, want the only one, which rejects it", got.Name())
	}
}
