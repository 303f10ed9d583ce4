package servicetest_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestThrottle_PerAccountSparesKnownNetworks(t *testing.T) {
	t.Parallel()
	const right = "correct horse battery staple"
	s, limit := nodetest.New(t, nodetest.Options{}), auth.DefaultLoginThrottle().PerAccount
	s.AddUser(t, "ada", right)
	s.AddUser(t, "bob", right)
	logIn := func(user, password string, subnet int) error {
		from := contract.Call{Address: netip.AddrFrom4([4]byte{10, 0, byte(subnet), 1})}
		_, err := s.Login(t.Context(), from, session.Login{User: user, Password: password})
		return err
	}
	want := func(what string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Fatalf("%s: got %v, want %v", what, got, want)
		}
	}
	const home, fresh = 250, 251
	throttled := contract.ErrAccountThrottled(0)
	want("a login at home", logIn("ada", right, home), nil)
	for _, user := range []string{"ada", "nobody"} { // the limit does not reveal which users exist
		for subnet := range limit {
			want("a guess within the limit", logIn(user, "wrong", subnet), contract.ErrWrongCredentials())
		}
		want("a new network", logIn(user, right, fresh), throttled)
	}
	want("the known network", logIn("ada", right, home), nil)
	want("a new network after that", logIn("ada", right, fresh), throttled)

	want("advance", s.Log.Advance(auth.AccountWindow/time.Duration(limit)), nil)
	want("a replenished guess", logIn("ada", "wrong", fresh), contract.ErrWrongCredentials())
	want("the next guess", logIn("ada", "wrong", fresh), throttled)
	want("another user", logIn("bob", right, fresh), nil)
	want("a network that only another user has logged in from", logIn("ada", right, fresh), throttled)

	_, err := s.Unlock(t.Context(), contract.Call{Operator: true}, session.UnlockRequest{User: "ada"})
	want("unlock", err, nil)
	want("a new network after the unlock", logIn("ada", right, fresh), nil)
}
