package node_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// pastGrace advances the clocks past the default grace period.
func (c *testCluster) pastGrace() {
	c.advance(policyfield.DefaultRotateGrace + time.Second)
}

// wantDead checks that every node rejects a key.
func (c *testCluster) wantDead(what string, k session.Key) {
	c.t.Helper()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if _, err := n.Peek(c.t.Context(), with(k)); session.CodeOf(err) != session.CodeUnauthenticated {
			c.t.Errorf("%s at node %d: %v, want unauthenticated", what, i+1, err)
		}
	}
}

// Twenty clients rotate one key concurrently on all nodes during a leader change, while twenty more use it. All
// succeed, and all rotations return the same key.
func TestRotate_ConcurrentRotationsShareSuccessor(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.freeze() // the grace period is 30 seconds
	old := c.trustedLogin(c.service(0), 0, "").Key
	lead := c.leader()
	var mu sync.Mutex
	var work sync.WaitGroup
	keys := map[session.Key]int{}
	for i := range 20 {
		at := c.nodes[i%3]
		work.Go(func() {
			issued, err := at.Rotate(t.Context(), with(old))
			if err != nil {
				t.Errorf("rotation at node %d: %v", i%3+1, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			keys[issued.Key]++
		})
		work.Go(func() {
			if _, err := at.Check(t.Context(), with(old)); err != nil {
				t.Errorf("check at node %d: %v", i%3+1, err)
			}
		})
		if i == 10 {
			work.Go(func() {
				next := c.nodes[(lead+1)%3].NodeID()
				_, _ = c.nodes[lead].TransferLeadership(t.Context(), contract.Call{Operator: true}, next)
			})
		}
	}
	work.Wait()
	if len(keys) != 1 {
		t.Fatalf("%d different successors", len(keys))
	}
	for next := range keys {
		if next == old {
			t.Error("the successor is the old key")
		}
		for i, n := range c.nodes {
			if got, err := n.Check(t.Context(), with(next)); err != nil || got.Rotate {
				t.Errorf("the successor at node %d: %+v, %v", i+1, got, err)
			}
			if got, err := n.Peek(t.Context(), with(old)); err != nil || !got.Rotate {
				t.Errorf("the old key at node %d: %+v, %v", i+1, got, err)
			}
		}
	}
}

// Any use of a rotated key after its grace period revokes the session and fails like an unknown key.
func TestKeyReuse_RevokesSession(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	app := c.service(0)
	local := func(k session.Key) contract.Call {
		call := with(k)
		call.Consistency = contract.Local
		return call
	}
	subject := func(k session.Key) contract.Call {
		call := app
		call.Subject = &session.PresentedKey{Key: k}
		return call
	}
	uses := map[string]func(ctx context.Context, n *node.Node, k session.Key) error{
		"check": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Check(ctx, with(k))
			return err
		},
		"look": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Peek(ctx, with(k))
			return err
		},
		"local look": func(ctx context.Context, n *node.Node, k session.Key) error {
			for { // until the node has had leader contact since its clock was advanced
				if _, err := n.Peek(ctx, local(k)); session.CodeOf(err) != session.CodeTooStale {
					return err
				}
			}
		},
		"touch": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Touch(ctx, with(k))
			return err
		},
		"patch": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.PatchAttributes(ctx, with(k), session.AttributePatch{"a": []byte("1")}, nil)
			return err
		},
		"list": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.ListSessions(ctx, with(k), session.Filter{User: "ada"}, session.PageRequest{})
			return err
		},
		"seal by a service": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.SealAttributes(ctx, subject(k), session.AttributePatch{"a": []byte("1")}, nil)
			return err
		},
		"rotate": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Rotate(ctx, with(k))
			return err
		},
		"re-authenticate": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Reauthenticate(ctx, with(k), session.ReauthCredentials{Password: "whatever"})
			return err
		},
		"by a service": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Peek(ctx, subject(k))
			return err
		},
		"status page": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.ClusterStatus(ctx, with(k))
			return err
		},
		"logout": func(ctx context.Context, n *node.Node, k session.Key) error {
			_, err := n.Logout(ctx, with(k))
			return err
		},
	}
	old, next := map[string]session.Key{}, map[string]session.Key{}
	for name := range uses {
		old[name] = c.trustedLogin(app, len(old)%3, "").Key
		issued, err := c.nodes[len(old)%3].Rotate(t.Context(), with(old[name]))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		next[name] = issued.Key
	}
	c.pastGrace()
	unknown, err := session.NewKey(randomness{})
	if err != nil {
		t.Fatal(err)
	}
	at := 0
	for name, use := range uses {
		n := c.nodes[at%3]
		at++
		if _, err := n.Peek(t.Context(), with(next[name])); err != nil {
			t.Fatalf("%s: the new key does not work: %v", name, err)
		}
		got, want := use(t.Context(), n, old[name]), use(t.Context(), n, unknown)
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, but %v for an unknown key", name, got, want)
		}
		if name == "local look" || name == "status page" { // these do not wait for a quorum
			testutil.Eventually(t, name+" to end the session", func() error {
				if _, err := c.nodes[at%3].Peek(t.Context(), with(next[name])); err == nil {
					return errors.New("it lives")
				}
				return nil
			})
		}
		c.wantDead(name+": the new key", next[name])
	}
}

// randomness is a fixed source for an unknown key.
type randomness struct{}

func (randomness) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 7
	}
	return len(p), nil
}

// The session is revoked even if the caller disconnects.
func TestKeyReuse_RevokesAfterCallerDisconnects(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	old := c.trustedLogin(c.service(0), 0, "").Key
	issued, err := c.nodes[1].Rotate(t.Context(), with(old))
	if err != nil {
		t.Fatal(err)
	}
	c.pastGrace()
	gone, cancel := context.WithCancel(t.Context())
	local := with(old)
	local.Consistency = contract.Local
	testutil.Eventually(t, "the key to be rejected", func() error {
		if _, err := c.nodes[2].Peek(gone, local); session.CodeOf(err) == session.CodeUnauthenticated {
			cancel()
			return nil
		}
		return errors.New("it works still")
	})
	testutil.Eventually(t, "the session to end", func() error {
		if _, err := c.nodes[0].Peek(t.Context(), with(issued.Key)); err == nil {
			return errors.New("it lives")
		}
		return nil
	})
}

// After a restart of all nodes, the old key still leads to its successor.
func TestRotate_SuccessorSurvivesRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.freeze() // the grace period is 30 seconds
	old := c.trustedLogin(c.service(0), 0, "").Key
	issued, err := c.nodes[0].Rotate(t.Context(), with(old))
	if err != nil {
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
		again, err := c.nodes[i].Rotate(t.Context(), with(old))
		if err != nil || again.Key != issued.Key {
			t.Errorf("node %d leads to another key, or %v", i+1, err)
		}
	}
}

func TestReauthentication(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx, admin := t.Context(), c.admin(0)
	recent := func(call contract.Call) error {
		call.MaxAuthAge = time.Minute
		_, err := c.nodes[2].Check(ctx, call)
		return err
	}
	if err := recent(admin); err != nil {
		t.Fatal(err)
	}
	c.advance(2 * time.Minute)
	if err := recent(admin); session.CodeOf(err) != session.CodeReauthenticate {
		t.Errorf("after two minutes: %v, want reauthenticate", err)
	}
	if _, err := c.nodes[0].Reauthenticate(ctx, admin, session.ReauthCredentials{Password: "wrong"}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("with a wrong password: %v", err)
	}
	if _, err := c.nodes[0].Reauthenticate(ctx, admin, session.ReauthCredentials{Trusted: true}); session.CodeOf(
		err,
	) != session.CodeInvalid {
		t.Errorf("a trusted reauthentication by the bearer: %v", err)
	}
	issued, err := c.nodes[1].Reauthenticate(ctx, admin, session.ReauthCredentials{Password: adminPassword})
	if err != nil {
		t.Fatal(err)
	}
	if err := recent(with(issued.Key)); err != nil {
		t.Errorf("after the password: %v", err)
	}
	c.wantDead("the key before", admin.Key)

	// A service may assert its user's identity, but never an admin's.
	app := c.login(0, "admin", adminPassword)
	if _, err := c.nodes[0].CreateUser(ctx, app, session.NewUser{Name: "app", Password: "service-password",
		Roles: []session.Role{session.RoleService}}); err != nil {
		t.Fatal(err)
	}
	service, ada := c.login(0, "app", "service-password"), session.PresentedKey{}
	ada.Key = c.trustedLogin(service, 1, "").Key
	for user, want := range map[session.Key]session.Code{ada.Key: "", app.Key: session.CodeForbidden} {
		service.Subject = &session.PresentedKey{Key: user}
		got, err := c.nodes[2].Reauthenticate(ctx, service, session.ReauthCredentials{Trusted: true})
		if session.CodeOf(err) != want || (want == "" && fmt.Sprint(got.Methods) != "[service]") {
			t.Errorf("trusted: %+v, %v, want %q", got.Session, err, want)
		}
	}
}

func TestLogin_ReplacesPreviousSession(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx, app := t.Context(), c.service(0)
	for _, user := range []string{"ann", "bob"} {
		if _, err := c.nodes[0].CreateUser(ctx, c.admin(0), session.NewUser{Name: user, Password: "a-password"}); err != nil {
			t.Fatal(err)
		}
	}
	logIn := func(i int, call contract.Call, l session.Login) session.IssuedSession {
		t.Helper()
		issued, err := c.nodes[i].Login(ctx, call, l)
		if err != nil {
			t.Fatal(err)
		}
		return issued
	}
	first := logIn(
		0,
		app,
		session.Login{User: "ann", Trusted: true, Attributes: session.Attributes{"cart": []byte("[1]")}},
	)
	second := logIn(1, with(first.Key), session.Login{User: "ann", Password: "a-password"})
	if string(second.Attributes["cart"]) != "[1]" || second.Number != 2 {
		t.Errorf("second: %+v", second)
	}
	c.wantDead("the first key", first.Key)
	third := logIn(2, with(second.Key), session.Login{User: "bob", Password: "a-password"})
	if len(third.Attributes) != 0 {
		t.Errorf("bob has %v of ann", third.Attributes)
	}
	c.wantDead("the second key", second.Key)
	call := app
	call.Subject = &session.PresentedKey{Key: third.Key}
	fourth := logIn(0, call, session.Login{User: "bob", Trusted: true})
	c.wantDead("the third key", third.Key)
	// A service's own key only authenticates the service.
	logIn(1, app, session.Login{User: "ann", Password: "a-password"})
	for i, k := range []session.Key{app.Key, fourth.Key} {
		if _, err := c.nodes[2].Peek(ctx, with(k)); err != nil {
			t.Errorf("key %d: %v", i, err)
		}
	}
	call = with(fourth.Key)
	call.Subject = &session.PresentedKey{Key: app.Key}
	if _, err := c.nodes[0].Login(ctx, call, session.Login{User: "ann", Password: "a-password"}); session.CodeOf(
		err,
	) != session.CodeInvalid {
		t.Errorf("a user presents a service's key: %v", err)
	}
}

// An asynchronous touch is not key reuse. After its response the client may rotate on another node, even without a
// grace period, and keeps the session.
func TestKeyReuse_LateTouchIsNotReuse(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		// Some touches must still be queued when the checks return.
		config.Limits.BatchesInFlight, config.Limits.BatchCommands = 1, 2
	})
	app, none := c.service(0), time.Duration(0)
	if _, err := c.nodes[0].PatchPolicy(t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{RotateGrace: &none}); err != nil {
		t.Fatal(err)
	}
	lead := c.leader()
	away := c.nodes[(lead+1)%3]
	var keys []session.Key
	for range 60 {
		keys = append(keys, c.trustedLogin(app, lead, "").Key)
	}
	var checks, rotations sync.WaitGroup
	for round := 0; away.TouchesWaiting() == 0; round++ {
		c.heal()
		if round == 20 {
			t.Fatal("every touch was written at once, again and again: nothing is late")
		}
		c.advance(policyfield.DefaultIdleTimeout / session.TouchWindowFraction * 3 / 4) // past half of the touch window
		for _, old := range keys {
			checks.Go(func() {
				if _, err := away.Check(t.Context(), with(old)); err != nil {
					t.Errorf("check: %v", err)
				}
			})
		}
		checks.Wait()
		c.isolate((lead + 1) % 3)
	}
	for i := range keys {
		rotations.Go(func() {
			issued, err := c.nodes[lead].Rotate(t.Context(), with(keys[i]))
			if err != nil {
				t.Errorf("rotate: %v", err)
			}
			keys[i] = issued.Key
		})
	}
	rotations.Wait()
	c.heal()
	testutil.Eventually(t, "the touches to be written", func() error {
		if n := away.TouchesWaiting(); n > 0 {
			return fmt.Errorf("%d are on their way", n)
		}
		return nil
	})
	for _, next := range keys {
		if _, err := c.nodes[lead].Peek(t.Context(), with(next)); err != nil {
			t.Errorf("after the rotation: %v", err)
		}
	}
}

// Requests in flight during a reauthentication are rejected but are not key reuse: the session continues under the new
// key. Presenting the old key later revokes it.
func TestReauthenticate_InFlightRequestsAreNotReuse(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		config.RequestTimeout = waitTimeout
		config.Limits.BatchesInFlight, config.Limits.BatchCommands = 8, 1 // so that all are visible in flight
	})
	app := c.service(0)
	lead := c.leader()
	away := (lead + 1) % 3
	user := c.trustedLogin(app, lead, "")
	if _, err := c.nodes[away].Peek(t.Context(), app); err != nil { // it knows the key
		t.Fatal(err)
	}
	c.isolate(away)
	served := app
	served.Subject = &session.PresentedKey{Key: user.Key}
	idle := time.Hour
	requests := map[string]func() error{
		"patch": func() error {
			_, err := c.nodes[away].PatchAttributes(t.Context(), app, session.AttributePatch{"a": []byte("1")}, nil)
			return err
		},
		"patch of a user's session": func() error {
			_, err := c.nodes[away].PatchAttributes(t.Context(), served, session.AttributePatch{"a": []byte("1")}, nil)
			return err
		},
		"own idle timeout": func() error {
			_, err := c.nodes[away].Alter(t.Context(), app, contract.SessionChange{IdleTimeout: &idle})
			return err
		},
		"login of a user": func() error {
			_, err := c.nodes[away].Login(t.Context(), app, session.Login{User: "bob", Trusted: true})
			return err
		},
	}
	var underWay sync.WaitGroup
	for name, request := range requests {
		underWay.Go(func() {
			if err := request(); session.CodeOf(err) != session.CodeUnauthenticated {
				t.Errorf("%s: %v, want %s", name, err, session.CodeUnauthenticated)
			}
		})
	}
	testutil.Eventually(t, "the requests to be written", func() error {
		if n := c.nodes[away].WritesWaiting(); n < len(requests) {
			return fmt.Errorf("%d wait, want %d", n, len(requests))
		}
		return nil
	})
	proved, err := c.nodes[lead].Reauthenticate(t.Context(), app, session.ReauthCredentials{Password: "service-password"})
	if err != nil {
		t.Fatal(err)
	}
	c.heal()
	underWay.Wait()
	if _, err := c.nodes[lead].Peek(t.Context(), with(proved.Key)); err != nil {
		t.Fatalf("the key that the proof gave: %v", err)
	}
	c.wantDead("the key before", app.Key)
	c.wantDead("the key after its use", proved.Key)
}
