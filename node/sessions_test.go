package node_test

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

func TestSessions_LoginAndLogoutVisibleOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := t.Context()
	issued, err := c.nodes[0].Login(ctx, from("192.0.2.7"), session.Login{User: " Admin ", Password: adminPassword})
	if err != nil {
		t.Fatal(err)
	}
	if issued.Number != 1 || issued.User != "admin" || issued.ClientAddress != netip.MustParseAddr("192.0.2.7") {
		t.Errorf("issued %+v", issued.Session)
	}
	for i, n := range c.nodes {
		got, err := n.Check(ctx, with(issued.Key))
		if err != nil {
			t.Fatalf("check at node %d: %v", i+1, err)
		}
		if got.ID != issued.ID || got.User != "admin" {
			t.Errorf("node %d knows %+v, want %+v", i+1, got.Session, issued.Session)
		}
	}
	if _, err := c.nodes[1].Logout(ctx, with(issued.Key)); err != nil {
		t.Fatal(err)
	}
	for i, n := range c.nodes {
		if _, err := n.Check(ctx, with(issued.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("node %d after the logout: %v, want unauthenticated", i+1, err)
		}
	}
	if _, err := c.nodes[2].Logout(ctx, with(issued.Key)); err != nil {
		t.Errorf("a second logout: %v, want none", err)
	}
}

func TestService_ActsForUsers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := t.Context()
	app := c.service(0)
	issued, err := c.nodes[1].Login(ctx, app, session.Login{
		User: "ada", Trusted: true, Attributes: session.Attributes{"cart": []byte(`{ "b":2, "a":1 }`)}, ClientAddress: netip.MustParseAddr("198.51.100.4"),
	})
	if err != nil {
		t.Fatal(err)
	}
	call := app
	call.Subject = &session.PresentedKey{Key: issued.Key}
	got, err := c.nodes[2].Check(ctx, call)
	if err != nil {
		t.Fatal(err)
	}
	if string(got.Attributes["cart"]) != `{"a":1,"b":2}` || got.User != "ada" {
		t.Errorf("checked %+v", got)
	}
	version := got.AttributesVersion
	if _, err := c.nodes[0].PatchAttributes(ctx, call, session.AttributePatch{"seen": []byte("true")},
		&version); err != nil {
		t.Fatal(err)
	}
	_, err = c.nodes[0].PatchAttributes(ctx, call, session.AttributePatch{"seen": []byte("false")}, &version)
	if session.CodeOf(err) != session.CodeVersionMismatch {
		t.Errorf("patch with an old version: %v, want version_mismatch", err)
	}
	_, err = c.nodes[0].PatchAttributes(ctx, with(issued.Key), session.AttributePatch{"role": []byte(`"admin"`)}, nil)
	if session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("patch by the bearer: %v, want forbidden", err)
	}
	ada := with(issued.Key)
	ada.Subject = &session.PresentedKey{Key: app.Key}
	if _, err := c.nodes[0].Check(ctx, ada); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("a user presents another key: %v, want invalid_request", err)
	}
	if _, err := c.nodes[0].Login(ctx, app, session.Login{User: "admin", Trusted: true}); session.CodeOf(
		err,
	) != session.CodeForbidden {
		t.Errorf("a trusted login of an admin: %v, want forbidden", err)
	}
}

func TestSessions_ListAndRevokeByFilter(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := t.Context()
	admin, app := c.admin(0), c.service(0)
	var ada []session.IssuedSession
	for i := range 7 {
		for _, user := range []string{"ada", "bob"} {
			issued, err := c.nodes[i%3].Login(ctx, app, session.Login{User: user, Trusted: true})
			if err != nil {
				t.Fatal(err)
			}
			if user == "ada" {
				ada = append(ada, issued)
			}
		}
	}
	var seen []uint64
	page := session.PageRequest{Limit: 3}
	for {
		list, err := c.nodes[1].ListSessions(ctx, admin, session.Filter{User: "ADA"}, page)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range list.Items {
			seen = append(seen, s.Number)
		}
		if page.Cursor = list.NextCursor; page.Cursor == "" {
			break
		}
	}
	if fmt.Sprint(seen) != "[1 2 3 4 5 6 7]" {
		t.Errorf("numbers of ada's sessions: %v", seen)
	}
	if _, err := c.nodes[0].ListSessions(ctx, with(ada[0].Key), session.Filter{}, session.PageRequest{}); session.CodeOf(
		err,
	) != session.CodeForbidden {
		t.Errorf("a user lists all: %v, want forbidden", err)
	}
	kept, err := c.nodes[2].RevokeUserSessions(ctx, with(ada[3].Key), "ada",
		session.UserSessionFilter{ExceptCurrent: true})
	if err != nil || kept.Count != 6 {
		t.Fatalf("revoke all but the current one: %d, %v; want 6", kept.Count, err)
	}
	for i, s := range ada {
		_, err := c.nodes[i%3].Peek(ctx, with(s.Key))
		if alive := err == nil; alive != (i == 3) {
			t.Errorf("session %d of ada: %v", i+1, err)
		}
	}
	revoked, err := c.nodes[0].RevokeSessions(ctx, admin, session.Filter{User: "bob"})
	if err != nil || revoked.Count != 7 {
		t.Errorf("revoke by filter: %d, %v; want 7", revoked.Count, err)
	}
}

func TestReads_MinIndexAndLocal(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := t.Context()
	issued, err := c.nodes[0].Login(ctx, from("192.0.2.1"), session.Login{User: "admin", Password: adminPassword})
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range c.nodes {
		call := with(issued.Key)
		call.MinIndex = issued.Index
		got, err := n.Check(ctx, call)
		if err != nil {
			t.Errorf("min_index at node %d: %v", i+1, err)
		} else if got.Age < 0 {
			t.Errorf("min_index at node %d does not report its age", i+1)
		}
	}
	call := with(issued.Key)
	call.MinIndex = "ffffffff-1:1"
	if _, err := c.nodes[0].Check(ctx, call); session.CodeOf(err) != session.CodeHistoryMismatch {
		t.Errorf("another cluster's token: %v, want history_mismatch", err)
	}
	call.MinIndex = "nonsense"
	if _, err := c.nodes[0].Check(ctx, call); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("a bad token: %v, want invalid_request", err)
	}
}

func TestQuorumLoss_RequestsFail(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.RequestTimeout = 2 * time.Second })
	ctx := t.Context()
	admin := c.admin(0)
	lone := (c.leader() + 1) % 3
	local := admin
	local.Consistency = contract.Local
	testutil.Eventually(t, "the lone node knows the session", func() error {
		_, err := c.nodes[lone].Peek(ctx, local)
		return err
	})
	c.isolate(lone)
	started := time.Now()
	if _, err := c.nodes[lone].Check(ctx, admin); session.CodeOf(err) != session.CodeNoQuorum {
		t.Errorf("linearizable check without quorum: %v, want no_quorum", err)
	}
	if _, err := c.nodes[lone].Logout(ctx, admin); session.CodeOf(err) != session.CodeNoQuorum &&
		session.CodeOf(err) != session.CodeOutcomeUnknown {
		t.Errorf("logout without quorum: %v, want no_quorum", err)
	}
	// The callers' contexts have no deadline, so only the request timeout can end these calls.
	if took := time.Since(started); took > waitTimeout/2 {
		t.Errorf("two rejections after 2 s each took %v", took)
	}
	testutil.Eventually(t, "local reads to stop after max_stale", func() error {
		_, err := c.nodes[lone].Peek(ctx, local)
		if session.CodeOf(err) == session.CodeTooStale {
			return nil
		}
		return fmt.Errorf("local check: %v", err)
	})
	c.heal()
	testutil.Eventually(t, "the node to come back", func() error {
		_, err := c.nodes[lone].Check(ctx, admin)
		return err
	})
}

func TestLeaderLoss_NoErrorsOrDuplicates(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := t.Context()
	app := c.service(0)
	leader := c.leader()
	survivors := []int{(leader + 1) % 3, (leader + 2) % 3}
	const clients, each = 8, 25
	var wg sync.WaitGroup
	var mu sync.Mutex
	keys := map[session.ID]session.Key{}
	cut := make(chan struct{})
	for client := range clients {
		wg.Go(func() {
			for k := range each {
				if client == 0 && k == each/2 {
					close(cut)
				}
				at := c.nodes[survivors[(client+k)%2]]
				issued, err := at.Login(ctx, app, session.Login{User: fmt.Sprintf("user%d", client), Trusted: true})
				if err != nil {
					t.Errorf("client %d, login %d: %v", client, k, err)
					return
				}
				mu.Lock()
				keys[issued.ID] = issued.Key
				mu.Unlock()
			}
		})
	}
	<-cut
	c.isolate(leader)
	wg.Wait()
	for id, key := range keys {
		got, err := c.nodes[survivors[0]].Peek(ctx, with(key))
		if err != nil || got.ID != id {
			t.Errorf("session %v: %v", id, err)
		}
	}
	for client := range clients {
		list, err := c.nodes[survivors[1]].ListSessions(
			ctx,
			c.login(survivors[0], "admin", adminPassword),
			session.Filter{User: fmt.Sprintf("user%d", client)},
			session.PageRequest{Limit: 1000},
		)
		if err != nil || len(list.Items) != each {
			t.Errorf(
				"user%d has %d sessions, %v; want %d: a create was applied twice or lost",
				client,
				len(list.Items),
				err,
				each,
			)
		}
	}
	c.heal()
	testutil.Eventually(t, "the old leader to follow", func() error {
		_, err := c.nodes[leader].Peek(ctx, app)
		return err
	})
}

func TestRestart_KeepsSessions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := context.Background()
	admin := c.admin(0)
	app := c.service(0)
	issued, err := c.nodes[0].Login(ctx, app, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	gone, err := c.nodes[0].Login(ctx, app, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[1].Logout(ctx, with(gone.Key)); err != nil {
		t.Fatal(err)
	}
	for i := range c.nodes {
		c.stop(i)
	}
	for i := range c.nodes {
		c.start(i)
	}
	for i := range c.nodes {
		c.awaitReady(i)
		got, err := c.nodes[i].Peek(ctx, with(issued.Key))
		if err != nil {
			t.Errorf("node %d after a restart of all: %v", i+1, err)
		} else if !got.CreatedAt.Equal(issued.CreatedAt) || !got.ExpiresAt.Equal(issued.ExpiresAt) {
			t.Errorf("deadlines moved: %+v, want %+v", got.Session, issued.Session)
		}
		if _, err := c.nodes[i].Peek(ctx, with(gone.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("node %d: the logout is undone: %v", i+1, err)
		}
	}
	_ = admin
}
