package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// withNodeLocalSessions makes sessions node-local and adds the policies of all protocols.
func withNodeLocalSessions(_ int, c *node.Config) {
	c.SessionsAtNode = true
	c.Sealing = sealingWith(firstPassphrase)
	c.Policies = append(c.Policies, contract.Presets()...)
}

func (c *testCluster) loginAt(i int, l session.Login) session.IssuedSession {
	c.t.Helper()
	l.Trusted, l.ClientAddress = true, from("192.0.2.1").Address
	issued, err := c.nodes[i].Login(c.t.Context(), operator, l)
	if err != nil {
		c.t.Fatalf("trusted login of %s at node %d: %v", l.User, i+1, err)
	}
	return issued
}

// wantValidAt checks that a key is valid on the given nodes and unknown on the others.
func (c *testCluster) wantValidAt(what string, k session.Key, good ...int) {
	c.t.Helper()
	c.wantCallValidAt(what, with(k), good...)
}

// wantCallValidAt is wantValidAt for a call with any audience.
func (c *testCluster) wantCallValidAt(what string, call contract.Call, good ...int) {
	c.t.Helper()
	var at []int
	for i, n := range c.nodes {
		switch _, err := n.Check(c.t.Context(), call); session.CodeOf(err) {
		case "":
			at = append(at, i)
		case session.CodeUnauthenticated:
		default:
			c.t.Errorf("%s, node %d: %v", what, i+1, err)
		}
	}
	if fmt.Sprint(at) != fmt.Sprint(good) {
		c.t.Errorf("%s: good at the nodes %v, want %v", what, at, good)
	}
}

// A key is valid only on its own node. Lists and counts cover the queried node and say so. Changes to a user affect the
// sessions on all nodes.
func TestNodeLocalSessions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withNodeLocalSessions)
	here, there := c.loginAt(0, session.Login{User: "ann"}), c.loginAt(1, session.Login{User: "ann"})
	c.wantValidAt("a login", here.Key, 0)
	for i, want := range []int{1, 1, 0} {
		n := c.nodes[i]
		list, err := n.ListSessions(t.Context(), operator, session.Filter{User: "ann"}, session.PageRequest{})
		if err != nil || len(list.Items) != want || list.Node != n.NodeID() {
			t.Errorf("node %d lists %d sessions of %q, %v; want %d", i+1, len(list.Items), list.Node, err, want)
		}
		status, err := n.ClusterStatus(t.Context(), operator)
		if err != nil || status.Sessions != want || status.SessionsOf != n.NodeID() {
			t.Errorf("node %d counts %d sessions of %q, %v; want %d", i+1, status.Sessions, status.SessionsOf, err, want)
		}
	}
	if _, err := c.nodes[1].GetSession(t.Context(), operator, here.ID); session.CodeOf(err) != session.CodeNotFound {
		t.Errorf("look at another node's session: %v", err)
	}
	if _, err := c.nodes[1].Logout(t.Context(), with(here.Key)); err != nil {
		t.Errorf("log out at another node: %v", err)
	}
	c.wantValidAt("after a logout at another node", here.Key, 0)
	revoked, err := c.nodes[1].RevokeSessions(t.Context(), operator, session.Filter{})
	if err != nil || revoked.Count != 1 || revoked.Node != c.nodes[1].NodeID() {
		t.Errorf("ended %+v, %v; want the one session of node 2", revoked, err)
	}
	c.wantValidAt("ended with all of its node", there.Key)
	c.wantValidAt("of another node", here.Key, 0)
	revoked, err = c.nodes[2].RevokeUserSessions(t.Context(), operator, "ann", session.UserSessionFilter{})
	if err != nil || revoked.Count != 1 || revoked.Node != "" {
		t.Errorf("logged the user out everywhere: %+v, %v; want 1 session", revoked, err)
	}
	c.wantValidAt("after the user was logged out at a third node", here.Key)
}

// An account change on one node revokes sessions on the others. A password change spares the caller's session.
func TestNodeLocalSessions_AccountChangesReachAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withNodeLocalSessions)
	ann := session.NewUser{Name: "ann", Password: "password one"}
	if _, err := c.nodes[0].CreateUser(t.Context(), operator, ann); err != nil {
		t.Fatal(err)
	}
	here, there := c.login(0, "ann", "password one"), c.login(1, "ann", "password one")
	change := session.UserChange{Password: ptr("password two"), CurrentPassword: ptr("password one")}
	if _, err := c.nodes[0].UpdateUser(t.Context(), here, "ann", change); err != nil {
		t.Fatal(err)
	}
	c.wantValidAt("which changed the password", here.Key, 0)
	c.wantValidAt("at another node", there.Key)
	user, err := c.nodes[0].GetUser(t.Context(), operator, "ann")
	if err != nil || user.Sessions != 1 || user.Node != c.nodes[0].NodeID() {
		t.Errorf("the user has %d sessions at %q, %v", user.Sessions, user.Node, err)
	}
	if user, err = c.nodes[1].GetUser(t.Context(), operator, "ann"); err != nil || user.Sessions != 0 {
		t.Errorf("the user has %d sessions at node 2, %v; want none", user.Sessions, err)
	}
	if _, err := c.nodes[2].UpdateUser(t.Context(), operator, "ann", session.UserChange{Disabled: ptr(true)}); err != nil {
		t.Fatal(err)
	}
	c.wantValidAt("of a disabled user", here.Key)
}

// Concurrent logins on all nodes create exactly as many sessions as the policy allows.
func TestNodeLocalSessions_LimitsAreClusterWide(t *testing.T) {
	t.Parallel()
	const limit, each = 5, 6
	c := startCluster(t, 3, withNodeLocalSessions)
	c.policy(0, "few", session.PolicyChange{LimitsChange: session.LimitsChange{MaxSessions: ptr(limit)}})
	var work sync.WaitGroup
	for i, n := range c.nodes {
		for j := range each {
			work.Go(func() {
				l := session.Login{User: fmt.Sprintf("user-%d-%d", i, j), Trusted: true, Policy: "few"}
				if _, err := n.Login(t.Context(), operator, l); err != nil && session.CodeOf(err) != session.CodeSessionLimit {
					t.Errorf("log in at node %d: %v", i+1, err)
				}
			})
		}
	}
	work.Wait()
	made := 0
	for _, n := range c.nodes {
		list, err := n.ListSessions(t.Context(), operator, session.Filter{Policy: "few"}, session.PageRequest{})
		if err != nil {
			t.Fatal(err)
		}
		made += len(list.Items)
	}
	if made != limit {
		t.Errorf("%d sessions were made, want %d", made, limit)
	}
}

// Rotated keys, keys of repeated logins and keys of every protocol's policy are node-local too.
func TestNodeLocalSessions_AllKeyKinds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withNodeLocalSessions)
	for _, name := range contract.PresetNames() {
		if name == contract.PresetApplication { // it has no timeout, so it admits no login
			continue
		}
		call := with(c.loginAt(1, session.Login{User: "ann", Policy: name}).Key)
		call.Audience = contract.PolicyAudience(name)
		c.wantCallValidAt("a key of the policy "+name, call, 1)
	}
	first := c.loginAt(0, session.Login{User: "bob"})
	if _, err := c.nodes[1].Rotate(t.Context(), with(first.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("rotate at another node: %v", err)
	}
	second, err := c.nodes[0].Rotate(t.Context(), with(first.Key))
	if err != nil {
		t.Fatal(err)
	}
	c.wantValidAt("a rotated key", second.Key, 0)
	request := session.Login{User: "cid", IdempotencyKey: "the same request"}
	made, again := c.loginAt(0, request), c.loginAt(2, request)
	if again.ID != made.ID {
		t.Error("a repeated login created a second session")
	}
	c.wantValidAt("the first key of a repeated login", made.Key)
	c.wantValidAt("its second key, from another node", again.Key, 2)
}

// A list must continue on the same node, because another one has other sessions.
func TestNodeLocalSessions_CursorIsBoundToNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withNodeLocalSessions)
	for i := range 3 {
		c.loginAt(0, session.Login{User: fmt.Sprint("user-", i)})
	}
	page, err := c.nodes[0].ListSessions(t.Context(), operator, session.Filter{}, session.PageRequest{Limit: 2})
	if err != nil || len(page.Items) != 2 || page.NextCursor == "" {
		t.Fatalf("first page %+v, %v", page, err)
	}
	next := session.PageRequest{Cursor: page.NextCursor}
	_, err = c.nodes[1].ListSessions(t.Context(), operator, session.Filter{}, next)
	if session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("gone on at another node: %v", err)
	}
	rest, err := c.nodes[0].ListSessions(t.Context(), operator, session.Filter{}, next)
	if err != nil || len(rest.Items) != 1 || rest.NextCursor != "" {
		t.Errorf("last page %+v, %v", rest, err)
	}
}

// Reseal must cover all nodes, or an old passphrase could never be retired.
func TestNodeLocalSessions_ResealCoversAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withNodeLocalSessions)
	issued := c.loginAt(0, session.Login{User: "ann", Sealed: values("token", `"one"`)})
	for i := range c.nodes {
		c.stop(i)
		c.setup = func(i int, config *node.Config) {
			withNodeLocalSessions(i, config)
			config.Sealing = sealingWith(secondPassphrase, firstPassphrase)
		}
		c.start(i)
		c.awaitReady(i)
	}
	testutil.Eventually(t, "every node to hold the new key", func() error {
		resealed, err := c.nodes[1].Reseal(t.Context(), operator, "")
		if err == nil && (resealed.Count != 1 || resealed.Left != 0) {
			err = fmt.Errorf("resealed %+v, want the value of node 1's session", resealed)
		}
		return err
	})
	c.wantSealed(0, with(issued.Key), values("token", `"one"`))
}

// A restored session belongs to its original node if that is a member, and otherwise to the restoring node.
func TestNodeLocalSessions_OwnerAfterRestore(t *testing.T) {
	t.Parallel()
	c, other := startCluster(t, 3, withNodeLocalSessions), startCluster(t, 1, withNodeLocalSessions)
	issued := c.loginAt(1, session.Login{User: "ann"})
	saved, err := c.nodes[0].Backup(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	err = saved.WriteBackup(&file)
	saved.Release()
	if err != nil {
		t.Fatal(err)
	}
	keep := session.RestoreOptions{Sessions: session.KeepSessions}
	for _, at := range []*testCluster{c, other} {
		done, err := at.nodes[0].Restore(t.Context(), operator, bytes.NewReader(file.Bytes()), keep)
		if err != nil || done.Sessions != 1 {
			t.Fatalf("restored %+v, %v", done, err)
		}
	}
	c.wantValidAt("restored in its own cluster", issued.Key, 1)
	other.wantValidAt("restored in another cluster", issued.Key, 0)
}

// Each session keeps the setting that it was created with, and nodes warn while their settings differ.
func TestNodeLocalSessions_RollingChange(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	shared := c.loginAt(0, session.Login{User: "ann"})
	warned := &logLines{}
	c.setup = func(i int, config *node.Config) {
		withNodeLocalSessions(i, config)
		config.Sealing = node.Sealing{}
		config.Logger = slog.New(slog.NewTextHandler(warned, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	c.stop(2)
	c.start(2)
	c.awaitReady(2)
	owned := c.loginAt(2, session.Login{User: "ann"})
	c.wantValidAt("made before the change", shared.Key, 0, 1, 2)
	c.wantValidAt("made after the change", owned.Key, 2)
	testutil.Eventually(t, "a warning that names the other nodes", func() error {
		text := warned.String()
		if !strings.Contains(text, "storage.shared_sessions: false") || !strings.Contains(text, "n1") {
			return fmt.Errorf("the log has %q", text)
		}
		return nil
	})
	c.stop(2)
	c.setup = nil
	c.start(2)
	c.awaitReady(2)
	c.wantValidAt("after the change was taken back", owned.Key, 2)
}

// Protocol tokens are valid on their own node and unknown on the others.
func TestNodeLocalSessions_Protocols(t *testing.T) {
	t.Parallel()
	c := &protocolCluster{testCluster: startCluster(t, 3, withNodeLocalSessions), apis: make([]*api.Server, 3)}
	c.serve()
	policies := []string{contract.PresetFairCom, contract.PresetNetX}
	user := session.NewUser{Name: "ann", Password: "ann-password", Policies: policies}
	if _, err := c.nodes[0].CreateUser(t.Context(), operator, user); err != nil {
		t.Fatal(err)
	}
	token, _ := c.create(0, "ann", nil)
	key := c.authenticate(0)
	for i, want := range []struct {
		ping  int
		valid bool
	}{{0, true}, {12031, false}, {12031, false}} {
		if code, response := c.faircom(i, "pingSession", token, nil); code != want.ping {
			t.Errorf("FairCom's token at node %d: got %v, want %d", i+1, response, want.ping)
		}
		if valid := c.rpc(i, "validateSession", key); valid != want.valid {
			t.Errorf("NetX's key at node %d: valid %v, want %v", i+1, valid, want.valid)
		}
	}
}
