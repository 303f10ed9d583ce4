package sessions_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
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

func TestRevokeSessions_ProgressesIfListingTimesOut(t *testing.T) {
	t.Parallel()
	const stored = 25_000
	s := nodetest.New(t, nodetest.Options{})
	s.Populate(t, stored)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	listed := 0
	_, err := s.RevokeMatching(ctx, func(session.ID, uint64) bool {
		listed++
		if listed == stored/2 {
			cancel()
		}
		return true
	})
	left := s.SessionCount()
	if session.CodeOf(err) != session.CodeOutcomeUnknown || left == stored {
		t.Fatalf("got %v and %d sessions, want a partial revocation", err, left)
	}
	got, err := s.RevokeSessions(t.Context(), contract.Call{Operator: true}, session.Filter{})
	if err != nil || got.Count != left || s.SessionCount() != 0 {
		t.Errorf("the retry has revoked %d of %d sessions: %v", got.Count, left, err)
	}
}

func TestRevokeSessions_OnlyLongScanNeedsSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		s.Populate(t, 2*fsm.MaxScan)
		slots := fairqueue.NewSemaphore(1, "scans")
		s.SetScanSlots(slots)
		release, err := slots.Acquire(t.Context(), "another caller")
		if err != nil {
			t.Fatal(err)
		}
		revoke := func(user string, want session.Code) {
			t.Helper()
			matchesNone := session.Filter{User: user, IdleLongerThan: time.Hour}
			if _, err := s.RevokeSessions(t.Context(), contract.Call{Operator: true}, matchesNone); session.CodeOf(err) != want {
				t.Errorf("%+v: got %v, want %q", matchesNone, err, want)
			}
		}
		revoke("user-1", "")
		revoke("", session.CodeOverloaded)
		release()
		revoke("", "")
	})
}

// The test does not run in parallel, because it counts the allocations of the process.
func TestRevokeByNumber_CopiesNoOtherSession(t *testing.T) {
	const stored = 3000
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	shop, err := s.CreateApplication(t.Context(), operator,
		session.Application{Name: "shop", Framework: "express", Realm: session.ClusterRealm})
	if err != nil {
		t.Fatal(err)
	}
	for i := range stored {
		nodetest.SaveSession(t, s, shop.Key, strconv.Itoa(i), "ada")
	}
	allocations := testing.AllocsPerRun(3, func() {
		unknown := session.UserSessionFilter{Numbers: []uint64{1 << 40}}
		if _, err := s.RevokeUserSessions(t.Context(), operator, "ada", unknown); err != nil {
			t.Error(err)
		}
	})
	if allocations > stored/10 {
		t.Errorf("a scan of %d sessions made %.0f allocations", stored, allocations)
	}
}

// loginsWithDelegations creates n sessions of one user and identity, each with all the delegated sessions it may have.
func loginsWithDelegations(t *testing.T, s *nodetest.Server, n int, id session.ProviderIdentity) (ids []session.ID) {
	t.Helper()
	for range n {
		login := session.Login{User: "ada", Trusted: true, Identity: &id}
		parent, err := s.Login(t.Context(), contract.Call{Operator: true}, login)
		if err != nil {
			t.Fatal(err)
		}
		for range contract.MaxDelegatedSessions {
			_, err := s.Delegate(t.Context(), contract.Call{Key: parent.Key}, session.DelegationRequest{Label: "job"})
			if err != nil {
				t.Fatal(err)
			}
		}
		ids = append(ids, parent.ID)
	}
	return ids
}

func TestRevokeIdentity_DeclaresItsWork(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	identity := session.ProviderIdentity{Issuer: "https://id.example.org", Subject: "ada"}
	loginsWithDelegations(t, s, 2, identity)
	logout := contract.ProviderLogout{ProviderIdentity: identity}
	if _, err := s.RevokeIdentity(t.Context(), contract.Call{Operator: true}, logout); err != nil {
		t.Fatal(err)
	}
	if s.Log.DeclaredWork() == 0 {
		t.Error("the revocation of 130 sessions declared no work")
	}
}

func TestRevokeIdentity_ReplayDoesNotReachLog(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	logout := contract.ProviderLogout{
		ProviderIdentity: session.ProviderIdentity{Issuer: "https://id.example.org", Subject: "ada"},
		Token:            contract.ProviderIdentityHash{1}, TokenExpiry: s.Now().Add(time.Minute),
	}
	before := s.Log.AppliedIndex()
	for _, want := range []session.Code{"", session.CodeExists} {
		if _, err := s.RevokeIdentity(t.Context(), contract.Call{Operator: true}, logout); session.CodeOf(err) != want {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if entries := s.Log.AppliedIndex() - before; entries != 1 {
		t.Errorf("a logout and its replay took %d entries, want 1", entries)
	}
}

func TestRevokeSessions_HelpDeskRevokesAllOrNone(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	s.Populate(t, 11_000)
	helpDesk := s.AddUser(t, "desk", "ada-password", session.RoleHelpDesk)
	s.AddUser(t, "root", "ada-password", session.RoleAdmin)
	before := s.SessionCount()
	_, err := s.RevokeSessions(t.Context(), contract.Call{Key: helpDesk}, session.Filter{})
	if session.CodeOf(err) != session.CodeForbidden || s.SessionCount() != before {
		t.Errorf("got %v and %d of %d sessions, want a rejection without effect", err, s.SessionCount(), before)
	}
}

func TestRevokeSessions_BatchesCountDelegatedSessions(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	ids := loginsWithDelegations(t, s, 10, session.ProviderIdentity{Issuer: "https://id.example.org", Subject: "ada"})
	before := s.Log.AppliedIndex()
	got, err := s.RevokeListed(t.Context(), ids)
	if entries := s.Log.AppliedIndex() - before; err != nil || got.Count != 650 || entries != 2 {
		t.Errorf("got %d revoked sessions in %d entries and %v, want 650 in 2", got.Count, entries, err)
	}
}

// A delegated key ends with its parent, after which its holder could not retry.
func TestRevokeSessions_EndsParentOfCallerLast(t *testing.T) {
	t.Parallel()
	for _, others := range []int{0, 10} { // with their delegated sessions, 10 need two entries
		s := nodetest.New(t, nodetest.Options{})
		parent := contract.Call{Key: s.AddUser(t, "ada", "ada-password")}
		script, err := s.Delegate(t.Context(), parent, session.DelegationRequest{Label: "script"})
		if err != nil {
			t.Fatal(err)
		}
		loginsWithDelegations(t, s, others, session.ProviderIdentity{Issuer: "https://id.example.org", Subject: "ada"})
		want := s.SessionCount()
		filter := session.Filter{User: "ada", Policy: "default"}
		got, err := s.RevokeSessions(t.Context(), contract.Call{Key: script.Key}, filter)
		if err != nil || got.Count != want || s.SessionCount() != 0 {
			t.Errorf("got %d of %d sessions and %v; %d are left", got.Count, want, err, s.SessionCount())
		}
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

func TestUpdateUser_RenameRequiresRevocationOfApplicationSessions(t *testing.T) {
	t.Parallel()
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	s.AddUser(t, "ada", "ada-password")
	shop, err := s.CreateApplication(t.Context(), operator,
		session.Application{Name: "shop", Framework: "express", Realm: session.ClusterRealm})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.SaveSession(t, s, shop.Key, "1", "ada")
	rename := session.UserChange{Name: new("lovelace")}
	if _, err := s.UpdateUser(t.Context(), operator, "ada", rename); session.CodeOf(err) != session.CodeConflict {
		t.Fatalf("got %v, want a conflict", err)
	}
	if _, err := s.RevokeSessions(t.Context(), operator, session.Filter{User: "ada"}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.UpdateUser(t.Context(), operator, "ada", rename); err != nil {
		t.Fatal(err)
	}
}

func TestRevoke_SucceedsIfTouchIsShed(t *testing.T) {
	t.Parallel()
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	exact := session.PolicyChange{TouchWindow: new(time.Duration(0))}
	if _, err := s.PutPolicy(t.Context(), operator, session.DefaultPolicyName, exact); err != nil {
		t.Fatal(err)
	}
	ada := contract.Call{Key: s.AddUser(t, "ada", "ada-password")}
	other, err := s.Login(t.Context(), contract.Call{}, session.Login{User: "ada", Password: "ada-password"})
	if err != nil {
		t.Fatal(err)
	}
	s.Log.ShedCommands(func(c *fsmpb.Command) bool { return c.GetTouchSession() != nil })
	s.Log.Stall(time.Second)
	if _, err := s.RevokeSession(t.Context(), ada, other.ID); err != nil {
		t.Errorf("by id: %v", err)
	}
	s.Log.Stall(time.Second)
	others := session.UserSessionFilter{ExceptCurrent: true}
	if _, err := s.RevokeUserSessions(t.Context(), ada, "ada", others); err != nil {
		t.Errorf("by user: %v", err)
	}
	s.Log.Stall(time.Second)
	if _, err := s.RevokeSessions(t.Context(), ada, session.Filter{User: "ada"}); err != nil {
		t.Errorf("by filter: %v", err)
	}
}
