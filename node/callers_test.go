package node_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

var operator = contract.Call{Operator: true}

// A service that only logs users in keeps its own session alive by doing so.
func TestLogin_TouchesServiceSession(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	app := c.service(0)
	for round := range 6 {
		c.advance(9 * time.Minute) // idle is 30 minutes
		if _, err := c.nodes[round%3].Login(t.Context(), app, session.Login{User: "bob", Trusted: true}); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		testutil.Eventually(t, "the replicated clock to follow", func() error {
			_, err := c.nodes[0].Peek(t.Context(), app)
			return err
		})
	}
}

// Revoking everything also revokes the caller's session, last.
func TestRevokeSessions_RevokesCallerLast(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	admin := c.admin(0) // its session is older than all others
	const sessions = 1_500
	var work sync.WaitGroup
	for i := range 30 {
		work.Go(func() {
			for range sessions / 30 {
				if _, err := c.nodes[0].Login(t.Context(), operator, session.Login{User: fmt.Sprint("u", i),
					Trusted: true}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	work.Wait()
	revoked, err := c.nodes[0].RevokeSessions(t.Context(), admin, session.Filter{})
	if err != nil || revoked.Count != sessions+1 {
		t.Errorf("revoked %d, %v; want %d", revoked.Count, err, sessions+1)
	}
	list, err := c.nodes[0].ListSessions(t.Context(), operator, session.Filter{}, session.PageRequest{})
	if err != nil || len(list.Items) != 0 {
		t.Errorf("%d sessions live on, %v", len(list.Items), err)
	}
	if _, err := c.nodes[0].Peek(t.Context(), admin); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("the caller's own session: %v", err)
	}
}

func TestListUsers_Pagination(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	const users = 1_005
	var work sync.WaitGroup
	for i := range 15 {
		work.Go(func() {
			for j := range users / 15 {
				if _, err := c.nodes[0].CreateUser(t.Context(), operator, session.NewUser{Name: fmt.Sprintf("u%02d-%03d", i,
					j)}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	work.Wait()
	for _, limit := range []int{1000, 999, 100} {
		seen := 0
		for page := (session.PageRequest{Limit: limit}); ; {
			list, err := c.nodes[0].ListUsers(t.Context(), operator, page)
			if err != nil {
				t.Fatal(err)
			}
			seen += len(list.Items)
			if page.Cursor = list.NextCursor; page.Cursor == "" {
				break
			}
		}
		if seen != users+1 { // and the first admin
			t.Errorf("pages of %d show %d users, want %d", limit, seen, users+1)
		}
	}
}

// A service with an expired session logs a user in with a password and attributes. It learns that its own key is
// invalid, so that it logs in again. A user without a service learns that only services may set attributes.
func TestLogin_ReportsExpiredServiceKey(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	n, ctx := c.nodes[0], t.Context()
	for name, role := range map[string]session.Role{"ada": session.RoleUser, "shop": session.RoleService} {
		if _, err := n.CreateUser(ctx, operator, session.NewUser{Name: name, Password: name + "-password",
			Roles: []session.Role{role}}); err != nil {
			t.Fatal(err)
		}
	}
	shop, err := n.Login(ctx, from("192.0.2.1"), session.Login{User: "shop", Password: "shop-password"})
	if err != nil {
		t.Fatal(err)
	}
	l := session.Login{User: "ada", Password: "ada-password", Attributes: session.Attributes{"plan": []byte("1")}}
	with := from("192.0.2.1")
	with.Key = shop.Key
	if _, err := n.Login(ctx, with, l); err != nil {
		t.Errorf("by a service with a valid key: %v", err)
	}
	if _, err := n.Logout(ctx, with); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Login(ctx, with, l); session.CodeOf(err) != session.CodeCallerUnauthenticated {
		t.Errorf("by a service whose session has ended: %v, want %s", err, session.CodeCallerUnauthenticated)
	}
	if _, err := n.Login(ctx, from("192.0.2.1"), l); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("by the user alone: %v, want %s", err, session.CodeForbidden)
	}
}

// A node that never found a leader stops in time, and its waiting caller gets a definite error.
func TestShutdown_WithoutLeader(t *testing.T) {
	t.Parallel()
	config := node.DefaultConfig()
	config.Cluster.Dir = t.TempDir()
	config.Cluster.PeerListen, config.Cluster.GossipListen = testutil.ReserveAddress(t), "127.0.0.1:0"
	config.Cluster.Join = []string{config.Cluster.PeerListen, testutil.ReserveAddress(t)}
	config.Cluster.BootstrapExpect = 2
	config.Cluster.GossipKeys = gossipKeys()
	config.Hashing, config.Logger = cheapHashing, testLogger(t, "lonely")
	config.Fatal = func(err error) { t.Error(err) }
	n, err := node.New(config)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	response := make(chan error, 1)
	go func() {
		_, err := n.Login(t.Context(), operator, session.Login{User: "ada", Trusted: true})
		response <- err
	}()
	testutil.Eventually(t, "the write to wait", func() error {
		if n.WritesWaiting() == 0 {
			return fmt.Errorf("it has not come yet")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := n.Shutdown(ctx); err != nil {
		t.Logf("shutdown: %v", err)
	}
	if err := <-response; session.CodeOf(err) != session.CodeUnavailable && session.CodeOf(err) != session.CodeNoQuorum {
		t.Errorf("the waiting write: %v, want unavailable or no_quorum", err)
	}
}

// After an hour without a quorum, even the first read rejects a session that expired meanwhile.
func TestCheck_RejectsExpiredSessionAfterOutage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withPolicy("minute", time.Minute))
	issued := c.trustedLogin(c.service(0), 0, "minute")
	for i := range c.nodes {
		c.isolate(i)
	}
	for i, n := range c.nodes {
		testutil.Eventually(t, "every node to have lost the majority", func() error {
			local := with(issued.Key)
			local.Consistency = contract.Local
			if _, err := n.Peek(t.Context(), local); session.CodeOf(err) != session.CodeTooStale {
				return fmt.Errorf("node %d: %v", i+1, err)
			}
			return nil
		})
	}
	c.advance(time.Hour)
	c.heal()
	var readers sync.WaitGroup
	for i, n := range c.nodes {
		for _, index := range []session.LogPosition{"", issued.Index} {
			readers.Go(func() {
				call := with(issued.Key)
				call.MinIndex = index
				for requested := time.Now(); time.Since(requested) < waitTimeout; {
					_, err := n.Peek(t.Context(), call)
					switch session.CodeOf(err) {
					case "":
						t.Errorf("node %d accepts the key (min_index %q)", i+1, index)
						return
					case session.CodeUnauthenticated:
						return
					}
				}
				t.Errorf("node %d never responded", i+1)
			})
		}
	}
	readers.Wait()
}
