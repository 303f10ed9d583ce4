package sessions_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/sessions"
	"github.com/hydrastore/hydrastore/session"
)

func TestBindDevice_SecondBindingDoesNotReachLog(t *testing.T) {
	t.Parallel()
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	offer := session.PolicyChange{DeviceBound: new(session.DeviceOffer)}
	if _, err := s.PutPolicy(t.Context(), operator, "default", offer); err != nil {
		t.Fatal(err)
	}
	issued, err := s.Login(t.Context(), operator, session.Login{User: "ann", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	before := s.Log.AppliedIndex()
	for _, want := range []session.Code{"", session.CodeUnauthenticated} {
		challenge, err := sessions.RegistrationChallenge(issued.Key, issued.ID, s.Now())
		if err != nil {
			t.Fatal(err)
		}
		proof := contract.DeviceProof{Token: testutil.NewDevice().Register(challenge)}
		if issued, err = s.BindDevice(t.Context(), contract.Call{}, proof); session.CodeOf(err) != want {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	if entries := s.Log.AppliedIndex() - before; entries != 1 {
		t.Errorf("two bindings took %d entries, want 1", entries)
	}
}
