package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Checks are served from memory until the session ends.
func TestCache_ServesUntilRevoked(t *testing.T) {
	t.Parallel()
	service, server, admin := newServer(t)
	proxy := service.AddUser(t, "proxy", password, session.RoleService)
	ada := session.PresentedKey{Key: service.AddUser(t, "ada", password)}
	requested := make(chan struct{}, 1<<16)
	service.SetHook(func(_ context.Context, method string, _ contract.Call) error {
		if method == "Check" {
			requested <- struct{}{}
		}
		return nil
	})
	cache := newClient(t, client.Config{Addresses: []string{server.URL}, Key: proxy}).NewCache()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- cache.Run(ctx) }()
	check := func() error {
		t.Helper()
		_, err := cache.Check(t.Context(), ada)
		return err
	}
	// After the first heartbeat, checks no longer reach the cluster.
	for before := -1; len(requested) != before; {
		if before = len(requested); before > 1<<15 {
			t.Fatal("every check reaches the cluster")
		}
		time.Sleep(time.Millisecond)
		if err := check(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := service.Services.RevokeUserSessions(t.Context(), contract.Call{Key: admin}, "ada",
		session.UserSessionFilter{}); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(time.Minute); session.CodeOf(check()) != session.CodeUnauthenticated; {
		if time.Now().After(end) {
			t.Fatal("the ended session is good for ever")
		}
		time.Sleep(time.Millisecond)
	}
	stop()
	if err := <-ended; err == nil {
		t.Error("the cache lost its subscription without reporting it")
	}
}
