package admin_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// A reseal takes several commands and must report a partial outcome.
func TestReseal_ReportsPartialOutcome(t *testing.T) {
	t.Parallel()
	const initial, second = "a first safe password", "a second safe password"
	operator := contract.Call{Operator: true}
	m := nodetest.New(t, nodetest.Options{Passphrase: initial})
	for range 3 {
		_, err := m.Login(t.Context(), operator, session.Login{
			User: "bob", Trusted: true, Sealed: session.Attributes{"token": json.RawMessage("1")},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	m = nodetest.New(t, nodetest.Options{Passphrase: second, PreviousPassphrases: []string{initial}, Before: m})
	defer m.Log.LoseCommands(0)()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() {
		_, err := m.Reseal(ctx, operator, "")
		result <- err
	}()
	m.Log.AwaitWaiting(t, 1, 2)
	cancel()
	if err := <-result; session.CodeOf(err) != session.CodeOutcomeUnknown {
		t.Errorf("got %v, want %s", err, session.CodeOutcomeUnknown)
	}
}
