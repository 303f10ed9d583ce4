package events_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// subscribeBehindInvisibleEvents returns a service's stream whose next visible event follows several batches.
func subscribeBehindInvisibleEvents(t *testing.T) (*nodetest.Server, session.EventStream) {
	t.Helper()
	own := contract.DefaultPolicy()
	own.Name = "own"
	s := nodetest.New(t, nodetest.Options{Policies: []session.Policy{own}})
	service := session.NewUser{
		Name: "shop", Password: "correct horse battery staple", Roles: []session.Role{session.RoleService},
		Policies: []string{own.Name},
	}
	if _, err := s.CreateUser(t.Context(), contract.Call{Operator: true}, service); err != nil {
		t.Fatal(err)
	}
	logIn := func() contract.Call {
		login := session.Login{User: service.Name, Password: service.Password, Policy: own.Name}
		issued, err := s.Login(t.Context(), contract.Call{}, login)
		if err != nil {
			t.Fatal(err)
		}
		return contract.Call{Key: issued.Key}
	}
	stream, err := s.Subscribe(t.Context(), logIn(), session.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stream.Close)
	if _, err := stream.Next(t.Context()); err != nil { // the event "ready"
		t.Fatal(err)
	}
	s.Populate(t, 100)
	logIn()
	return s, stream
}

// holdDecodeSlots takes all slots of the streams. release frees one.
func holdDecodeSlots(t *testing.T, s *nodetest.Server) (release func()) {
	t.Helper()
	for range (runtime.GOMAXPROCS(0) + 1) / 2 {
		release, _ = s.DecodeSlots().Acquire(t.Context(), "streams")
	}
	return release
}

func TestStream_StopsSkippingEventsWhenCanceled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, stream := subscribeBehindInvisibleEvents(t)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if batch, err := stream.Next(canceled); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v and %v, want the error of the context", batch, err)
		}
	})
}

func TestStream_SkipsEventsOnlyWithSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, stream := subscribeBehindInvisibleEvents(t)
		release := holdDecodeSlots(t, s)
		batches := make(chan session.EventBatch, 1)
		go func() {
			batch, _ := stream.Next(t.Context())
			batches <- batch
		}()
		synctest.Wait()
		if len(batches) > 0 {
			t.Error("the stream got to its event without a slot")
		}
		release()
		if got := (<-batches).Events; len(got) != 1 || got[0].User != "shop" {
			t.Errorf("got %v, want the service's own login", got)
		}
	})
}

func TestStream_ChecksKeyAfterWaitForSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		admin := contract.Call{Key: s.AddUser(t, "root", "correct horse battery staple", session.RoleAdmin)}
		stream, err := s.Subscribe(t.Context(), admin, session.SubscribeOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		release := holdDecodeSlots(t, s)
		result := make(chan error)
		go func() {
			_, err := stream.Next(t.Context())
			result <- err
		}()
		synctest.Wait()
		if _, err := s.Logout(t.Context(), admin); err != nil {
			t.Error(err)
		}
		release()
		if err := <-result; session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("got %v, want %q", err, session.CodeUnauthenticated)
		}
	})
}
