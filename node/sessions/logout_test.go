package sessions_test

import (
	"context"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// logOut returns the number of log entries that a logout has taken.
func logOut(t *testing.T, s *nodetest.Server, c contract.Call) uint64 {
	t.Helper()
	before := s.Log.AppliedIndex()
	if _, err := s.Logout(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	return s.Log.AppliedIndex() - before
}

func TestLogout_UnknownKeyTakesReadInsteadOfWrite(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	service, key := s.AddUser(t, "shop", "shop-password", session.RoleService), s.AddUser(t, "ada", "ada-password")
	if entries := logOut(t, s, contract.Call{Key: key}); entries != 1 {
		t.Errorf("the first logout took %d entries, want 1", entries)
	}
	for name, call := range map[string]contract.Call{
		"by the user":  {Key: key},
		"by a service": {Key: service, Subject: &session.PresentedKey{Key: key}},
	} {
		before := s.Log.ReadIndexes()
		entries := logOut(t, s, call)
		if reads := s.Log.ReadIndexes() - before; entries != 0 || reads != 1 {
			t.Errorf("a repeated logout %s took %d entries and %d read indexes, want 0 and 1", name, entries, reads)
		}
	}
}

func TestLogout_ExpiredKeyOfDeviceIsWrittenOnce(t *testing.T) {
	t.Parallel()
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	offer := session.PolicyChange{DeviceBound: new(session.DeviceOffer), IdleTimeout: new(2 * time.Hour)}
	if _, err := s.PutPolicy(t.Context(), operator, "default", offer); err != nil {
		t.Fatal(err)
	}
	issued, err := s.Login(t.Context(), operator, session.Login{User: "ann", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	proof := contract.DeviceProof{Token: testutil.NewDevice().Register(issued.Registration)}
	bound, err := s.BindDevice(t.Context(), contract.Call{}, proof)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Log.Advance(time.Hour); err != nil {
		t.Fatal(err)
	}
	for i, want := range []uint64{1, 0} {
		if entries := logOut(t, s, contract.Call{Key: bound.Key}); entries != want {
			t.Errorf("logout %d took %d entries, want %d", i+1, entries, want)
		}
	}
	if s.SessionCount() != 1 {
		t.Error("the expired key has ended the session")
	}
}

func TestLogout_UnknownKeyNeedsServiceThatIsValidAfterRead(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	service, key := s.AddUser(t, "shop", "shop-password", session.RoleService), s.AddUser(t, "ada", "ada-password")
	logOut(t, s, contract.Call{Key: key})
	revokeAfterRead := contract.WithTurns(t.Context(), func(context.Context) error {
		logOut(t, s, contract.Call{Key: service})
		return nil
	})
	_, err := s.Logout(revokeAfterRead, contract.Call{Key: service, Subject: &session.PresentedKey{Key: key}})
	if session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("got %v, want %q", err, session.CodeUnauthenticated)
	}
}
