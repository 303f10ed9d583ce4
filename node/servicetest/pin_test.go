package servicetest_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// A read with a password never reaches the state machine, so the node itself must reject the directory's user.
func TestPin_RejectsPasswordOfDirectory(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{adminDirectory{}}})
	grant := session.ProviderGrant{ValidFor: time.Hour}
	_, err := s.Login(t.Context(), contract.Call{}, session.Login{
		User: "corp.ann", Identity: &session.ProviderIdentity{Issuer: "https://id.example", Subject: "s-1"},
		Provider: &session.ProviderLogin{ProviderGrant: grant, RevalidateIn: time.Hour},
	})
	if err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]session.Code{"ada": "", "corp.ann": session.CodeUnauthenticated} {
		call := contract.Call{Credentials: &contract.Credentials{User: user, Password: factorPassword}}
		_, err := s.ListSessions(t.Context(), call, session.Filter{User: user}, session.PageRequest{})
		if session.CodeOf(err) != want {
			t.Errorf("%s: got %v, want %q", user, err, want)
		}
	}
}
