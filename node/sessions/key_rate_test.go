package sessions_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestKeyRate_ThrottlesOnlyThatUser(t *testing.T) {
	t.Parallel()
	m := nodetest.New(t, nodetest.Options{})
	logIn := func(user string) contract.Call {
		issued, err := m.Login(t.Context(), contract.Call{Operator: true}, session.Login{User: user, Trusted: true})
		if err != nil {
			t.Fatal(err)
		}
		return contract.Call{Key: issued.Key}
	}
	delegate := func(c contract.Call) session.Code {
		_, err := m.Delegate(t.Context(), c, session.DelegationRequest{Label: "script"})
		return session.CodeOf(err)
	}
	for range 20 {
		ada := logIn("ada")
		for range 50 {
			if code := delegate(ada); code != "" {
				t.Fatalf("within the burst: got %s", code)
			}
		}
	}
	ada := logIn("ada")
	if code := delegate(ada); code != session.CodeThrottled {
		t.Errorf("delegation after the burst: got %q, want throttled", code)
	}
	if _, err := m.Rotate(t.Context(), ada); session.CodeOf(err) != session.CodeThrottled {
		t.Errorf("rotation after the burst: got %v, want throttled", err)
	}
	if code := delegate(logIn("bob")); code != "" {
		t.Errorf("another user: got %s", code)
	}
	if err := m.Log.Advance(time.Second); err != nil {
		t.Fatal(err)
	}
	if first, second := delegate(ada), delegate(ada); first != "" || second != session.CodeThrottled {
		t.Errorf("a second later: got %q and %q, want one success", first, second)
	}
}

func TestKeyRate_StolenKeyDoesNotThrottleReauthentication(t *testing.T) {
	t.Parallel()
	const password = "correct horse battery staple"
	m := nodetest.New(t, nodetest.Options{})
	ada := contract.Call{Key: m.AddUser(t, "ada", password)}
	var err error
	for range 1001 {
		_, err = m.Delegate(t.Context(), ada, session.DelegationRequest{Label: "script"})
	}
	if session.CodeOf(err) != session.CodeThrottled {
		t.Fatalf("after the burst: got %v, want throttled", err)
	}
	if _, err := m.Reauthenticate(t.Context(), ada, session.ReauthCredentials{Password: password}); err != nil {
		t.Error(err)
	}
}
