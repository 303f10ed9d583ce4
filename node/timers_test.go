package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// advance writes the pending touches, as passing time would, and advances the clocks of all nodes.
func (c *testCluster) advance(d time.Duration) {
	c.t.Helper()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if err := n.FlushTouches(c.t.Context()); err != nil {
			c.t.Fatalf("flush the touches of node %d: %v", i+1, err)
		}
	}
	advanceTogether(c.clocks, d)
}

// freeze stops all clocks, for tests that come close to a deadline.
func (c *testCluster) freeze() { freezeTogether(c.clocks) }

// policy creates or changes a policy at node i, as the operator.
func (c *testCluster) policy(i int, name string, ch session.PolicyChange) {
	c.t.Helper()
	if _, err := c.nodes[i].PutPolicy(c.t.Context(), contract.Call{Operator: true}, name, ch); err != nil {
		c.t.Fatalf("put policy %s: %v", name, err)
	}
	c.grantPolicies(i)
}

func ptr[T any](v T) *T { return &v }

// A session that is only tickled prompts during its last minute, on every node. Any activity ends the prompt.
func TestInactivity_Prompt(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	app := c.service(0)
	c.policy(1, "desk", session.PolicyChange{
		IdleTimeout:       ptr(30 * time.Minute),
		InactivityTimeout: ptr(time.Hour), AbsoluteLifetime: ptr(time.Duration(0)), TouchWindow: ptr(time.Duration(0)),
	})
	c.freeze()
	requested, silent := c.trustedLogin(app, 0, "desk"), c.trustedLogin(app, 0, "desk")
	if want := requested.CreatedAt.Add(30 * time.Minute); requested.Prompt || !requested.ExpiresAt.Equal(want) {
		t.Errorf("at login: prompt %v, expires %v, want false, %v", requested.Prompt, requested.ExpiresAt, want)
	}
	for round := range 6 {
		c.advance(10 * time.Minute)
		for _, s := range []session.IssuedSession{requested, silent} {
			got, err := c.nodes[round%3].Touch(t.Context(), with(s.Key))
			if err != nil {
				t.Fatalf("tickle after %d minutes: %v", 10*(round+1), err)
			}
			if want := round == 5; got.Prompt != want {
				t.Errorf("after %d minutes of tickles: prompt %v, want %v", 10*(round+1), got.Prompt, want)
			}
			if end := got.ExpiresAt.Sub(s.CreatedAt).Round(time.Millisecond); round == 5 && end != 61*time.Minute {
				t.Errorf("after an hour of tickles it expires %v after login, want 61m", end)
			}
		}
	}
	c.advance(30 * time.Second)
	for i, n := range c.nodes {
		if got, err := n.Peek(t.Context(), with(silent.Key)); err != nil || !got.Prompt {
			t.Errorf("node %d in the last minute: prompt %v, %v; want true", i+1, got.Prompt, err)
		}
	}
	if got, err := c.nodes[2].Check(t.Context(), with(requested.Key)); err != nil || got.Prompt {
		t.Errorf("after activity: prompt %v, %v; want false", got.Prompt, err)
	}
	c.advance(31 * time.Second)
	for i, n := range c.nodes {
		if _, err := n.Touch(t.Context(), with(silent.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("node %d a minute after the ignored prompt: %v, want unauthenticated", i+1, err)
		}
		if _, err := n.Touch(t.Context(), with(requested.Key)); err != nil {
			t.Errorf("node %d after activity: %v", i+1, err)
		}
	}
}

// Permanent sessions are API keys: they have no timers, are listed separately, and end only by revocation or with their
// user.
func TestPermanentSessions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	ctx := t.Context()
	if _, err := c.nodes[0].CreateUser(ctx, contract.Call{Operator: true}, session.NewUser{Name: "robot",
		Password: "robot-password"}); err != nil {
		t.Fatal(err)
	}
	request := session.Login{User: "robot", Password: "robot-password", Permanent: true}
	_, err := c.nodes[0].Login(ctx, from("192.0.2.1"), request)
	if session.CodeOf(err) != session.CodeForbidden || !strings.Contains(err.Error(), "allow_permanent") {
		t.Errorf("without the policy's leave: %v, want forbidden, and what to do", err)
	}
	c.policy(2, session.DefaultPolicyName, session.PolicyChange{PermanentAllowed: ptr(true)})
	key, err := c.nodes[0].Login(ctx, from("192.0.2.1"), request)
	if err != nil || !key.Permanent || !key.ExpiresAt.IsZero() || key.IdleTimeout != 0 {
		t.Fatalf("got %+v, %v", key.Session, err)
	}
	other := c.login(1, "robot", "robot-password")
	c.advance(30 * 24 * time.Hour)
	got, err := c.nodes[1].Check(ctx, with(key.Key))
	if err != nil || !got.Permanent {
		t.Fatalf("a month later: %+v, %v", got.Session, err)
	}
	if _, err := c.nodes[1].Peek(ctx, other); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("the other session a month later: %v, want unauthenticated", err)
	}
	testutil.Eventually(t, "the last use to be recorded", func() error {
		now, err := c.nodes[2].GetSession(ctx, contract.Call{Operator: true}, key.ID)
		if err == nil && now.LastUsedAt.Sub(key.CreatedAt) < 29*24*time.Hour {
			return errors.New("not yet")
		}
		return err
	})
	operator := contract.Call{Operator: true}
	for permanent, want := range map[bool]int{false: 0, true: 1} {
		list, err := c.nodes[2].ListSessions(
			ctx,
			operator,
			session.Filter{User: "robot", Permanent: permanent},
			session.PageRequest{},
		)
		if err != nil || len(list.Items) != want {
			t.Errorf("listed with permanent=%v: %d, %v; want %d", permanent, len(list.Items), err, want)
		}
	}
	if _, err := c.nodes[0].UpdateUser(ctx, operator, "robot",
		session.UserChange{Password: ptr("another-password")}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[1].Peek(ctx, with(key.Key)); err != nil {
		t.Errorf("after another password: %v", err)
	}
	if _, err := c.nodes[0].UpdateUser(ctx, operator, "robot", session.UserChange{Disabled: ptr(true)}); err != nil {
		t.Fatal(err)
	}
	for i, n := range c.nodes {
		if _, err := n.Peek(ctx, with(key.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("node %d, its user is disabled: %v, want unauthenticated", i+1, err)
		}
	}
}
