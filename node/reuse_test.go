package node_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// withoutGrace removes the rotation grace period from the policy "default".
func (c *testCluster) withoutGrace() {
	c.t.Helper()
	none, yes := time.Duration(0), true
	if _, err := c.nodes[0].PatchPolicy(c.t.Context(), operator, session.DefaultPolicyName,
		session.PolicyChange{RotateGrace: &none, PermanentAllowed: &yes}); err != nil {
		c.t.Fatal(err)
	}
}

// A client that sends parallel requests and rotates its key with one of them stays logged in. The node with the other
// requests is partitioned meanwhile, as during a leader change, so the rotation is applied seconds before they are
// validated.
func TestRotate_InFlightRequestsAreNotReuse(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.Limits.BatchesInFlight = 32 })
	c.withoutGrace()
	app, lead := c.service(0), c.leader()
	if _, err := c.nodes[0].CreateUser(t.Context(), operator, session.NewUser{Name: "ada",
		Password: "ada-password"}); err != nil {
		t.Fatal(err)
	}
	away := c.nodes[(lead+1)%3]
	var later session.LogPosition // an index that the node has not reached
	requests := map[string]func(ctx context.Context, own, presented contract.Call) error{
		"check": func(ctx context.Context, own, _ contract.Call) error { return failed(away.Check(ctx, own)) },
		"look":  func(ctx context.Context, own, _ contract.Call) error { return failed(away.Peek(ctx, own)) },
		"look at an index": func(ctx context.Context, own, _ contract.Call) error {
			own.MinIndex = later
			return failed(away.Peek(ctx, own))
		},
		"touch":  func(ctx context.Context, own, _ contract.Call) error { return failed(away.Touch(ctx, own)) },
		"rotate": func(ctx context.Context, own, _ contract.Call) error { return failed(away.Rotate(ctx, own)) },
		"check by a service": func(ctx context.Context, _, presented contract.Call) error {
			return failed(away.Check(ctx, presented))
		},
		"patch by a service": func(ctx context.Context, _, p contract.Call) error {
			return failed(away.PatchAttributes(ctx, p, session.AttributePatch{"a": []byte("1")}, nil))
		},
		"list of own sessions": func(ctx context.Context, own, _ contract.Call) error {
			return failed(away.ListSessions(ctx, own, session.Filter{User: "ada"}, session.PageRequest{}))
		},
		"login for an API key": func(ctx context.Context, own, _ contract.Call) error {
			return failed(away.Login(ctx, own, session.Login{User: "ada", Password: "ada-password", Permanent: true}))
		},
	}
	keys := map[string]session.Key{}
	for name := range requests {
		keys[name] = c.trustedLogin(app, lead, "").Key
		if _, err := away.Peek(t.Context(), with(keys[name])); err != nil { // it knows the key
			t.Fatal(err)
		}
	}
	c.isolate((lead + 1) % 3)
	c.advance(3 * time.Second)
	later = c.trustedLogin(app, lead, "").ResponseMeta.Index
	var all []*pendingRequest
	for name, request := range requests {
		served := app
		served.Subject = &session.PresentedKey{Key: keys[name]}
		h := sendAsync(t.Context(), name, func(ctx context.Context) error { return request(ctx, with(keys[name]), served) })
		h.awaitIn(t, "raftlog.(*readGate).wait", "core.(*Core).readMinIndex", "batching.(*CommandOutbox).Submit")
		all = append(all, h)
	}
	next := map[string]session.Key{}
	for name, old := range keys {
		issued, err := c.nodes[lead].Rotate(t.Context(), with(old))
		if err != nil {
			t.Fatalf("%s: rotate: %v", name, err)
		}
		next[name] = issued.Key
	}
	c.heal()
	for _, h := range all {
		want := session.CodeUnauthenticated
		if h.name == "login for an API key" {
			want = ""
		}
		if err := <-h.done; session.CodeOf(err) != want {
			t.Errorf("%s: %v, want %q", h.name, err, want)
		}
		if _, err := c.nodes[lead].Peek(t.Context(), with(next[h.name])); err != nil {
			t.Errorf("%s has ended the session: %v", h.name, err)
		}
	}
	// A key that arrives after its grace period still indicates theft.
	c.wantDead("the old key", keys["check"])
	c.wantDead("the key after its use", next["check"])
}

func failed[T any](_ T, err error) error { return err }

// Using a superseded key must revoke the session. If there is no quorum to write that, the error says so.
func TestKeyReuse_ReportsFailedRevocation(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	c.withoutGrace()
	app, lead := c.service(0), c.leader()
	away := c.nodes[(lead+1)%3]
	old := c.trustedLogin(app, lead, "").Key
	issued, err := c.nodes[lead].Rotate(t.Context(), with(old))
	if err != nil {
		t.Fatal(err)
	}
	// This read needs no quorum while the node's data is fresh, and the clock is frozen.
	read := func(k session.Key) contract.Call {
		call := with(k)
		call.MinIndex = issued.ResponseMeta.Index
		return call
	}
	c.freeze()
	if _, err := away.Peek(t.Context(), read(issued.Key)); err != nil {
		t.Fatal(err)
	}
	c.isolate((lead + 1) % 3)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h := sendAsync(
		ctx,
		"use of a superseded key",
		func(ctx context.Context) error { return failed(away.Peek(ctx, read(old))) },
	)
	h.awaitIn(t, "access.(*Keys).resolve")
	cancel()
	if err := <-h.done; session.CodeOf(err) != session.CodeOutcomeUnknown {
		t.Errorf("got %v, want %s", err, session.CodeOutcomeUnknown)
	}
	c.heal()
	testutil.Eventually(t, "the session to end", func() error {
		if _, err := c.nodes[lead].Peek(t.Context(), with(issued.Key)); session.CodeOf(
			err,
		) != session.CodeUnauthenticated {
			return errors.New("it lives")
		}
		return nil
	})
}

// A request is authenticated before its body arrives and executed afterwards. A rotation in between revokes neither the
// user's session nor the service's.
func TestKeyReuse_SlowBodyIsNotReuse(t *testing.T) {
	t.Parallel()
	// A follower can respond to the rotation before it has applied it, and then seals the values for the old key.
	for name, offset := range map[string]int{"at the leader": 0, "at a follower": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testSlowBodyIsNotReuse(t, offset)
		})
	}
}

// testSlowBodyIsNotReuse sends the requests to the node that is offset places after the leader.
func testSlowBodyIsNotReuse(t *testing.T, offset int) {
	c := startCluster(t, 3, withSealing(sealingWith(firstPassphrase)))
	c.withoutGrace()
	app, at := c.service(0), (c.leader()+offset)%3
	n := c.nodes[at]
	if _, err := n.CreateUser(t.Context(), operator, session.NewUser{Name: "ada", Password: "ada-password"}); err != nil {
		t.Fatal(err)
	}
	patch := func(ctx context.Context, call contract.Call) error {
		return failed(n.PatchAttributes(ctx, call, session.AttributePatch{"a": []byte("1")}, nil))
	}
	seal := func(ctx context.Context, call contract.Call) error {
		return failed(n.SealAttributes(ctx, call, session.AttributePatch{"a": []byte("1")}, nil))
	}
	logIn := func(ctx context.Context, call contract.Call) error {
		l := session.Login{User: "ada", Password: "ada-password", Attributes: session.Attributes{"a": []byte("1")}}
		return failed(n.Login(ctx, call, l))
	}
	for _, test := range []struct {
		name      string
		presented bool
		request   func(context.Context, contract.Call) error
		want      session.Code
	}{
		{"patch", false, patch, session.CodeUnauthenticated},
		{"patch by a service", true, patch, session.CodeUnauthenticated},
		{"seal", false, seal, session.CodeUnauthenticated},
		{"seal by a service", true, seal, session.CodeUnauthenticated},
		{"login with attributes", false, logIn, session.CodeCallerUnauthenticated},
	} {
		old := c.trustedLogin(app, at, "").Key
		call := with(old)
		if test.presented {
			call = app
			call.Subject = &session.PresentedKey{Key: old}
		}
		request := contract.WithSupersededKeyCache(t.Context())
		if _, err := n.Identify(request, call); err != nil {
			t.Fatal(err)
		}
		issued, err := n.Rotate(t.Context(), with(old))
		if err != nil {
			t.Fatal(err)
		}
		if err := test.request(request, call); session.CodeOf(err) != test.want {
			t.Errorf("%s: %v, want %s", test.name, err, test.want)
		}
		if _, err := n.Peek(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("%s: the late body has ended the session: %v", test.name, err)
		}
	}
}
