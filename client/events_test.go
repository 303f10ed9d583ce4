package client_test

import (
	"net/http/httptest"
	"testing"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Connections break repeatedly, and every event is delivered once, in order.
func TestSubscribe_ResumesOnAnotherNode(t *testing.T) {
	t.Parallel()
	service, one, admin := newServer(t)
	other := httptest.NewServer(handler(t, service, false))
	t.Cleanup(other.Close)
	c := newClient(t, client.Config{Addresses: []string{one.URL, other.URL}, Key: admin})
	s := c.Subscribe(session.SubscribeOptions{State: true})
	defer s.Close()
	next := func() session.Event {
		t.Helper()
		for {
			batch, err := s.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if len(batch.Events) > 0 {
				return batch.Events[0]
			}
		}
	}
	want := func(kind session.EventKind, id session.ID, cause string) {
		t.Helper()
		e := next()
		for e.Kind == session.EventReady { // each new stream starts with it
			e = next()
		}
		if e.Kind != kind || e.Session != id || e.Cause != cause {
			t.Fatalf("got %+v, want %s of %s, cause %q", e, kind, id, cause)
		}
	}
	want(session.EventReset, session.ID{}, "")
	if e := next(); e.Kind != session.EventSession || e.User != "root" {
		t.Fatalf("got %+v, want the admin's session", e)
	}
	if e := next(); e.Kind != session.EventReady {
		t.Fatalf("got %+v, want ready", e)
	}
	for i := range 10 {
		issued, err := service.Services.Login(t.Context(), contract.Call{Key: admin},
			session.Login{User: "ada", Trusted: true})
		if err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 {
			one.CloseClientConnections()
			other.CloseClientConnections()
		}
		want(session.EventLogin, issued.ID, "")
		if _, err := service.Services.Logout(t.Context(), contract.Call{Key: issued.Key}); err != nil {
			t.Fatal(err)
		}
		want(session.EventSessionEnded, issued.ID, "logout")
	}
	if _, err := service.Services.Logout(t.Context(), contract.Call{Key: admin}); err != nil {
		t.Fatal(err)
	}
	for {
		batch, err := s.Next(t.Context())
		if err == nil {
			if len(batch.Events) > 0 && batch.Events[0].Kind == session.EventLogin {
				t.Fatalf("got %+v", batch)
			}
			continue // the end of the caller's session may be delivered
		}
		if session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("the key has ended: got %v", err)
		}
		return
	}
}
