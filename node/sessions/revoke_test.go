package sessions_test

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestRevokeSessions_ManyOfOneUserNeedOneEntry(t *testing.T) {
	t.Parallel()
	const stored = 10_001
	s := nodetest.New(t, nodetest.Options{})
	key := s.AddUser(t, "ada", "ada-password")
	shop, err := s.CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: "shop", Framework: "express", Realm: session.ClusterRealm})
	if err != nil {
		t.Fatal(err)
	}
	for i := range stored {
		nodetest.SaveSession(t, s, shop.Key, strconv.Itoa(i), "ada")
	}
	before := s.Log.AppliedIndex()
	got, err := s.RevokeSessions(t.Context(), contract.Call{Key: key}, session.Filter{User: "ada"})
	if err != nil || got.Count != stored+1 {
		t.Fatalf("got %d and %v, want %d revoked sessions", got.Count, err, stored+1)
	}
	if _, err := s.Check(t.Context(), contract.Call{Key: key}); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("the caller's own session: got %v, want it revoked", err)
	}
	if entries := s.Log.AppliedIndex() - before; entries != 1 {
		t.Errorf("the revocation took %d entries, want 1", entries)
	}
}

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
			go func() {
				_, err := m.RevokeListed(ctx, ids)
				result <- err
			}()
			if test.ended > 0 {
				testutil.Eventually(t, "the first one to be done", func() error {
					if m.SessionCount() > 0 {
						return errors.New("its session lives")
					}
					return nil
				})
			}
			m.Log.AwaitWaiting(t, test.waiting, test.queued)
			cancel()
			if err := <-result; session.CodeOf(err) != session.CodeOutcomeUnknown {
				t.Errorf("got %v, want %s", err, session.CodeOutcomeUnknown)
			}
		})
	}
}
