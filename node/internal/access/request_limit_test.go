package access_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestRequestLimit_HoldsUpOnlyThatUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		keys := map[string]session.Key{
			"ann": s.AddUser(t, "ann", accessPassword), "bob": s.AddUser(t, "bob", accessPassword),
			"root": s.AddUser(t, "root", accessPassword, session.RoleAdmin),
		}
		// list leaves its response unwritten.
		list := func(user, kind string, want session.Code) *contract.RequestSlot {
			t.Helper()
			ctx, slot := contract.WithRequestSlot(t.Context(), kind)
			_, err := s.ListSessions(ctx, contract.Call{Key: keys[user]}, session.Filter{User: user}, session.PageRequest{})
			if session.CodeOf(err) != want {
				t.Errorf("%s of %s: got %v, want %q", kind, user, err, want)
			}
			return slot
		}
		first := list("ann", "GET", "")
		list("ann", "GET", "")
		list("ann", "GET", session.CodeOverloaded).Release()
		list("ann", "DELETE", "")
		list("bob", "GET", "")
		for range 10 {
			list("root", "GET", "")
		}
		first.Release()
		list("ann", "GET", "")
	})
}

func TestRequestLimit_OneSessionLeavesSlotToItsUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		stolen := s.AddUser(t, "ann", accessPassword)
		own, err := s.Login(t.Context(), contract.Call{}, session.Login{User: "ann", Password: accessPassword})
		if err != nil {
			t.Fatal(err)
		}
		list := func(key session.Key) error { // keeps its slot
			ctx, _ := contract.WithRequestSlot(t.Context(), "GET")
			_, err := s.ListSessions(ctx, contract.Call{Key: key}, session.Filter{User: "ann"}, session.PageRequest{})
			return err
		}
		var flood sync.WaitGroup
		defer flood.Wait()
		for range 100 {
			flood.Go(func() { _ = list(stolen) })
		}
		synctest.Wait()
		if err := list(own.Key); err != nil {
			t.Errorf("beside a flood with another session: %v", err)
		}
		if err := list(own.Key); session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("the user's fourth request: got %v, want overloaded", err)
		}
	})
}

// A login with a key and attributes waits for a request slot after its password check. Time is simulated.
func TestRequestLimit_WaitingLoginsHoldUpNoPasswordCheck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		ann := s.AddUser(t, "ann", accessPassword)
		s.AddUser(t, "bob", accessPassword)
		for range 2 { // all of her slots
			ctx, _ := contract.WithRequestSlot(t.Context(), "POST")
			_, err := s.ListSessions(ctx, contract.Call{Key: ann}, session.Filter{User: "ann"}, session.PageRequest{})
			if err != nil {
				t.Fatal(err)
			}
		}
		logIn := func(ctx context.Context, subnet byte, key session.Key, l session.Login) error {
			ctx, slot := contract.WithRequestSlot(ctx, "POST")
			defer slot.Release()
			l.Password = accessPassword
			_, err := s.Login(ctx, contract.Call{Key: key, Address: netip.AddrFrom4([4]byte{10, 0, subnet, 1})}, l)
			return err
		}
		withAttributes := session.Login{User: "ann", Attributes: session.Attributes{"a": json.RawMessage("1")}}
		for subnet := range byte(32) {
			go func() { _ = logIn(t.Context(), subnet, ann, withAttributes) }()
			synctest.Wait()
		}
		began := time.Now()
		if err := logIn(t.Context(), 200, session.Key{}, session.Login{User: "bob"}); err != nil || time.Since(began) > 0 {
			t.Errorf("another user's login: got %v after %v, want success at once", err, time.Since(began))
		}
	})
}

// The requests of a flood must not all return at once. Time is simulated.
func TestRequestLimit_PacesRejections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		ann := contract.Call{Key: s.AddUser(t, "ann", accessPassword)}
		list := func() error { // keeps its slot
			ctx, _ := contract.WithRequestSlot(t.Context(), "GET")
			_, err := s.ListSessions(ctx, ann, session.Filter{User: "ann"}, session.PageRequest{})
			return err
		}
		if err := errors.Join(list(), list()); err != nil {
			t.Fatal(err)
		}
		began, readIndexes := time.Now(), s.Log.ReadIndexes()
		waits := make([]time.Duration, 210)
		var flood sync.WaitGroup
		for i := range waits {
			flood.Go(func() {
				if err := list(); session.CodeOf(err) != session.CodeOverloaded {
					t.Errorf("got %v, want overloaded", err)
				}
				waits[i] = time.Since(began)
			})
		}
		flood.Wait()
		if got := s.Log.ReadIndexes() - readIndexes; got != 0 {
			t.Errorf("requests without a slot caused %d read indexes, want 0", got)
		}
		if got, want := slices.Max(waits)-slices.Min(waits), 50*time.Millisecond; got != want {
			t.Errorf("210 rejections were spread over %v, want %v", got, want)
		}
	})
}

func TestRequestLimit_CoversRequestsWithPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		ann := s.AddUser(t, "ann", accessPassword)
		s.AddUser(t, "bob", accessPassword)
		// list leaves its response unwritten.
		list := func(user string, c contract.Call, want session.Code) {
			t.Helper()
			ctx, _ := contract.WithRequestSlot(t.Context(), "POST")
			if _, err := s.ListSessions(ctx, c, session.Filter{User: user}, session.PageRequest{}); session.CodeOf(err) != want {
				t.Errorf("%s: got %v, want %q", user, err, want)
			}
		}
		withPassword := func(user string) contract.Call {
			return contract.Call{Credentials: &contract.Credentials{User: user, Password: accessPassword}}
		}
		for _, want := range []session.Code{"", "", "", session.CodeOverloaded} {
			list("ann", withPassword("ann"), want)
		}
		list("ann", contract.Call{Key: ann}, "")
		list("bob", withPassword("bob"), "")
	})
}
