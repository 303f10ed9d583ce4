package access_test

import (
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// entrustedCalls returns a call with one of ada's own keys, and calls with keys that others hold for her.
func entrustedCalls(t *testing.T, s *nodetest.Server) (own contract.Call, entrusted map[string]contract.Call) {
	t.Helper()
	keyOf := func(issued session.IssuedSession, err error) session.Key {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return issued.Key
	}
	own = contract.Call{Key: s.AddUser(t, "ada", accessPassword)}
	service := contract.Call{Key: s.AddUser(t, "mail", accessPassword, session.RoleService)}

	const verifier, host = "the secret of a browser", "wiki.example.com"
	browser := contract.Call{Audience: session.SiteAudience("login.example.com")}
	browser.Key = keyOf(s.Login(t.Context(), browser, session.Login{User: "ada", Password: accessPassword}))
	code, err := s.IssueSiteCode(t.Context(), browser,
		contract.SiteHandoff{Site: host, Challenge: contract.SiteChallenge(verifier)})
	if err != nil {
		t.Fatal(err)
	}
	site := contract.Call{Audience: session.SiteAudience(host)}
	site.Key = keyOf(s.RedeemSiteCode(t.Context(), site, code, verifier))

	return own, map[string]contract.Call{
		"a site":    site,
		"a program": {Key: keyOf(s.Delegate(t.Context(), own, session.DelegationRequest{Label: "script"}))},
		"a service": {Key: keyOf(s.Login(t.Context(), service, session.Login{User: "ada", Trusted: true}))},
	}
}

func TestShareOf_EntrustedKeysLeaveRequestSlotsToTheUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		own, entrusted := entrustedCalls(t, s)
		peek := func(c contract.Call) session.Code { // leaves its response unwritten
			ctx, _ := contract.WithRequestSlot(t.Context(), "GET")
			_, err := s.Peek(ctx, c)
			return session.CodeOf(err)
		}
		for holder, call := range entrusted {
			if got := [3]session.Code{peek(call), peek(call), peek(call)}; got != [3]session.Code{2: session.CodeOverloaded} {
				t.Errorf("%s: got %q, want two successes and a rejection", holder, got)
			}
		}
		if got := peek(own); got != "" {
			t.Errorf("the user: got %q", got)
		}
	})
}

func TestShareOf_EntrustedKeysLeaveKeyRateToTheUser(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	own, entrusted := entrustedCalls(t, s)
	for holder, call := range entrusted {
		for i := range 1001 {
			_, err := s.Rotate(t.Context(), call)
			if isThrottled := session.CodeOf(err) == session.CodeThrottled; isThrottled != (i == 1000) {
				t.Fatalf("rotation %d by %s: got %v, want only the last one throttled", i+1, holder, err)
			}
		}
	}
	if _, err := s.Rotate(t.Context(), own); err != nil {
		t.Errorf("the user: %v", err)
	}
}
