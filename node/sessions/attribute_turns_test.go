package sessions_test

import (
	"encoding/json"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestCheck_TakesTurnsBySizeOfAttributes(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shop := contract.Call{Key: s.AddUser(t, "shop", "a password of the shop", session.RoleService)}
	s.AddUser(t, "ada", "a password of a user")
	var turns int
	s.SetYield(func() { turns++ })
	for size, want := range map[int]int{100: 0, 2000: 1, 4000: 2} {
		value := json.RawMessage(strconv.Quote(strings.Repeat("x", size)))
		login := session.Login{User: "ada", Password: "a password of a user", Attributes: session.Attributes{"a": value}}
		issued, err := s.Login(t.Context(), shop, login)
		if err != nil {
			t.Fatal(err)
		}
		turns = 0
		if _, err := s.Check(t.Context(), contract.Call{Key: issued.Key}); err != nil || turns != want {
			t.Errorf("%d bytes: got %d turns and %v, want %d", size, turns, err, want)
		}
	}
}

func TestPeek_TakesNoTurnWithoutAttributes(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shop := contract.Call{Key: s.AddUser(t, "shop", "a password of the shop", session.RoleService)}
	s.AddUser(t, "ada", "a password of a user")
	large := session.Attributes{"a": json.RawMessage(strconv.Quote(strings.Repeat("x", 4000)))}
	issued, err := s.Login(t.Context(), shop,
		session.Login{User: "ada", Password: "a password of a user", Attributes: large})
	if err != nil {
		t.Fatal(err)
	}
	s.SetYield(func() { t.Error("the lookup has taken a turn") })
	got, err := s.Peek(t.Context(), contract.Call{Key: issued.Key, NoAttributes: true})
	if err != nil || got.User != "ada" || len(got.Attributes) != 0 {
		t.Errorf("got the user %q, %d attributes and %v; want ada without attributes", got.User, len(got.Attributes), err)
	}
}

func TestCheck_TakesTurnsForSealedAttributes(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: "a passphrase for sealing"})
	shop := contract.Call{Key: s.AddUser(t, "shop", "a password of the shop", session.RoleService)}
	login := session.Login{User: "ada", Trusted: true, Sealed: session.Attributes{}}
	for i := range 8 {
		login.Sealed["a"+strconv.Itoa(i)] = json.RawMessage("1")
	}
	issued, err := s.Login(t.Context(), shop, login)
	if err != nil {
		t.Fatal(err)
	}
	var turns int
	s.SetYield(func() { turns++ })
	shop.Subject = &session.PresentedKey{Key: issued.Key}
	if _, err := s.Check(t.Context(), shop); err != nil || turns != 2 {
		t.Errorf("got %d turns and %v, want 2", turns, err)
	}
}

// The node is so busy that no turn ends.
func TestWrites_TakeTurnsForStoredAttributesBeforeAndAfter(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shop := contract.Call{Key: s.AddUser(t, "shop", "a password of the shop", session.RoleService)}
	ctx, idle := t.Context(), time.Minute
	small := session.AttributePatch{"b": json.RawMessage("1")}
	bearer := func(k session.Key) contract.Call { return contract.Call{Key: k} }
	presented := func(k session.Key) contract.Call {
		return contract.Call{Key: shop.Key, Subject: &session.PresentedKey{Key: k}}
	}
	writes := map[string]func(session.Key) (any, error){
		"patch":       func(k session.Key) (any, error) { return s.PatchAttributes(ctx, presented(k), small, nil) },
		"preferences": func(k session.Key) (any, error) { return s.PatchPreferences(ctx, bearer(k), small) },
		"rotation":    func(k session.Key) (any, error) { return s.Rotate(ctx, bearer(k)) },
		"delegation": func(k session.Key) (any, error) {
			return s.Delegate(ctx, bearer(k), session.DelegationRequest{Label: "a program"})
		},
		"idle timeout": func(k session.Key) (any, error) {
			return s.Alter(ctx, bearer(k), contract.SessionChange{IdleTimeout: &idle})
		},
		"login": func(k session.Key) (any, error) {
			return s.Login(ctx, presented(k), session.Login{User: "ada", Trusted: true})
		},
	}
	large := session.Attributes{"a": json.RawMessage(strconv.Quote(strings.Repeat("x", 2000)))}
	for name, write := range writes {
		issued, err := s.Login(ctx, shop, session.Login{User: "ada", Trusted: true, Attributes: large})
		if err != nil {
			t.Fatal(err)
		}
		var appliedAtTurn []uint64
		s.SetYield(func() { appliedAtTurn = append(appliedAtTurn, s.Log.AppliedIndex()) })
		if _, err := write(issued.Key); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if len(appliedAtTurn) != 2 || appliedAtTurn[0] >= appliedAtTurn[1] {
			t.Errorf("%s: took turns at the indexes %v, want one before the write and one after it", name, appliedAtTurn)
		}
	}
}

func TestResponses_TakeTurnsForRetriesAndLocalAttributes(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	operator := contract.Call{Operator: true}
	local := session.PolicyChange{Attributes: new(session.AttributesLocal)}
	if _, err := s.PutPolicy(t.Context(), operator, "desk", local); err != nil {
		t.Fatal(err)
	}
	var turns int
	s.SetYield(func() { turns++ })
	large := session.Attributes{"a": json.RawMessage(strconv.Quote(strings.Repeat("x", 2000)))}
	for _, policy := range []string{session.DefaultPolicyName, "desk"} {
		login := session.Login{User: "ada", Trusted: true, Policy: policy, Attributes: large}
		login.IdempotencyKey = "a random key for the policy " + policy
		var issued session.IssuedSession
		turns = 0
		for range 2 {
			var err error
			if issued, err = s.Login(t.Context(), operator, login); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.Check(t.Context(), contract.Call{Key: issued.Key}); err != nil || turns != 2 {
			t.Errorf("%s: got %d turns and %v, want one for the retry and one for the check", policy, turns, err)
		}
	}
}

func TestCheck_UsersOfOneServiceShareTheirTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		shop := contract.Call{Key: s.AddUser(t, "shop", "a password of the shop", session.RoleService)}
		share := (runtime.GOMAXPROCS(0) + 1) / 2
		var runnable atomic.Int64
		idle := make(chan struct{})
		s.SetYield(func() {
			runnable.Add(1)
			<-idle
		})
		var checks sync.WaitGroup
		large := session.Attributes{"a": json.RawMessage(strconv.Quote(strings.Repeat("x", 2000)))}
		for i := range 2 * share {
			login := session.Login{User: "u" + strconv.Itoa(i), Trusted: true, Attributes: large}
			issued, err := s.Login(t.Context(), shop, login)
			if err != nil {
				t.Fatal(err)
			}
			checks.Go(func() { _, _ = s.Check(t.Context(), contract.Call{Key: issued.Key}) })
		}
		synctest.Wait()
		if got := runnable.Load(); got != int64(share) {
			t.Errorf("%d checks are runnable, want %d", got, share)
		}
		close(idle)
		checks.Wait()
	})
}

func TestLogin_RetryWithoutTurnHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
		large := session.Attributes{"a": json.RawMessage(strconv.Quote(strings.Repeat("x", 2000)))}
		login := session.Login{User: "ada", Trusted: true, Attributes: large, IdempotencyKey: "a random key for this login"}
		issued, err := s.Login(t.Context(), operator, login)
		if err != nil {
			t.Fatal(err)
		}
		s.SetYield(func() { <-t.Context().Done() })
		for range 1000 { // more than there are turns
			go func() { _, _ = s.Check(t.Context(), contract.Call{Key: issued.Key}) }()
		}
		synctest.Wait()
		if _, err := s.Login(t.Context(), operator, login); session.CodeOf(err) != session.CodeOutcomeUnknown {
			t.Errorf("got %v, want an unknown outcome, because the first key is replaced", err)
		}
	})
}
