package service_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// A bulk revocation takes several commands. When the quorum is lost, some are applied, some may be, and others were
// never sent. The error must not claim that nothing was changed.
func TestRevokeSessions_ReportsPartialOutcome(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		what                   string
		good, parts            int
		ended, waiting, queued int
	}{
		{"one on its way, others not sent", 0, 3, 0, 1, 2},
		{"one done, one on its way", 1, 2, 1, 1, 0},
		{"one done, one on its way, one not sent", 1, 3, 1, 1, 1},
	} {
		t.Run(test.what, func(t *testing.T) {
			t.Parallel()
			m := nodetest.New(t, nodetest.Options{})
			victim, err := m.Login(t.Context(), contract.Call{Operator: true}, session.Login{User: "ada", Trusted: true})
			if err != nil {
				t.Fatal(err)
			}
			ids := make([]session.ID, (test.parts-1)*fsm.MaxRevokeIDs+1) // all of one session
			for i := range ids {
				ids[i] = victim.ID
			}
			defer m.Log.LoseCommands(test.good)()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			result := make(chan error, 1)
			go func() { result <- failed(m.RevokeListed(ctx, ids)) }()
			if test.ended > 0 {
				testutil.Eventually(t, "the first one to be done", func() error {
					if m.SessionCount() > 0 {
						return errors.New("its session lives")
					}
					return nil
				})
			}
			awaitWaiting(t, m.Log, test.waiting, test.queued)
			cancel()
			if err := <-result; session.CodeOf(err) != session.CodeOutcomeUnknown {
				t.Errorf("got %v, want %s", err, session.CodeOutcomeUnknown)
			}
		})
	}
}

// A reseal also takes several commands and must report a partial outcome.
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
	go func() { result <- failed(m.Reseal(ctx, operator, "")) }()
	awaitWaiting(t, m.Log, 1, 2)
	cancel()
	if err := <-result; session.CodeOf(err) != session.CodeOutcomeUnknown {
		t.Errorf("got %v, want %s", err, session.CodeOutcomeUnknown)
	}
}

func failed[T any](_ T, err error) error { return err }

// awaitWaiting waits until the given numbers of commands are in flight and queued.
func awaitWaiting(t *testing.T, l *nodetest.Log, sent, queued int) {
	t.Helper()
	testutil.Eventually(t, "the commands to wait", func() error {
		if a, b := l.Waiting(); a != sent || b != queued {
			return errors.New(fmt.Sprint(a, " are in flight and ", b, " to be sent"))
		}
		return nil
	})
}
