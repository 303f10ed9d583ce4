package node_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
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

// logLines collects log output.
type logLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Under a strict policy, a key at another address fails like an unknown key on every route and does not keep the
// session alive. Under log it is only recorded. Both are counted, and logged without the key.
func TestAddressBinding(t *testing.T) {
	t.Parallel()
	registry, lines := prometheus.NewRegistry(), &logLines{}
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Registerer, config.Logger = registry, slog.New(slog.NewTextHandler(lines, nil))
	})
	c.freeze() // each second allows one more line
	ctx, n, app := t.Context(), c.nodes[0], c.service(0)
	off, zero := session.BindLog, time.Duration(0)
	c.policy(0, "noted", session.PolicyChange{BindAddress: &off})
	c.policy(0, "bound", session.PolicyChange{BindAddress: ptr(session.BindStrict), TouchWindow: &zero})
	home, away := netip.MustParseAddr("198.51.100.4"), netip.MustParseAddr("203.0.113.9")
	login := func(policy string, from netip.Addr) (session.IssuedSession, error) {
		return n.Login(ctx, app, session.Login{User: "ada", Trusted: true, Policy: policy, ClientAddress: from})
	}
	for _, none := range []netip.Addr{{}, netip.IPv6Unspecified(), netip.IPv4Unspecified()} {
		if _, err := login("bound", none); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("a login without an address (%v) under a strict policy: %v, want invalid_request", none, err)
		}
	}
	bound, err := login("bound", home)
	if err != nil {
		t.Fatal(err)
	}
	noted, err := login("noted", home)
	if err != nil {
		t.Fatal(err)
	}
	unknown, err := session.NewKey(zeros{})
	if err != nil {
		t.Fatal(err)
	}
	c.advance(time.Minute)
	app = c.service(0)
	for _, address := range []netip.Addr{away, {}, home} {
		for what, request := range map[string]func(contract.Call) error{
			"check": func(call contract.Call) error { _, err := n.Peek(ctx, call); return err },
			"touch": func(call contract.Call) error { _, err := n.Touch(ctx, call); return err },
			"patch": func(call contract.Call) error {
				_, err := n.PatchAttributes(ctx, call, session.AttributePatch{}, nil)
				return err
			},
			"list": func(call contract.Call) error {
				call.Subject = nil
				_, err := n.ListSessions(ctx, call, session.Filter{User: "ada"}, session.PageRequest{})
				return err
			},
			"revoke": func(call contract.Call) error {
				call.Subject = nil
				_, err := n.RevokeUserSessions(ctx, call, "ada", session.UserSessionFilter{Permanent: true})
				return err
			},
		} {
			for _, byService := range []bool{false, true} {
				call := func(key session.Key) contract.Call {
					if !byService {
						return contract.Call{Key: key, Address: address}
					}
					c := app
					c.Subject = &session.PresentedKey{Key: key, Address: address}
					return c
				}
				if (byService && (what == "list" || what == "revoke")) || (!byService && what == "patch") {
					continue
				}
				got, other := request(call(bound.Key)), request(call(unknown))
				sameAsUnknownKey := func() bool { return got != nil && got.Error() == other.Error() }
				if (address == home && got != nil) || (address != home && !sameAsUnknownKey()) {
					t.Errorf("%s at %v, by service %v: %v; of an unknown key: %v", what, address, byService, got, other)
				}
				if err := request(call(noted.Key)); err != nil {
					t.Errorf("%s at %v under log: %v", what, address, err)
				}
			}
		}
	}
	wantMismatches(t, registry)
	text := lines.String()
	if !strings.Contains(text, "another address") || !strings.Contains(text, "address=203.0.113.9") {
		t.Errorf("the mismatch was not logged:\n%s", text)
	}
	if strings.Contains(text, bound.Key.Reveal()) || strings.Contains(text, noted.Key.Reveal()) {
		t.Error("the log has a key")
	}
	if count := strings.Count(text, "another address"); count > 5 {
		t.Errorf("%d lines in a short time: a key holder can flood the log", count)
	}
	// A client owns its whole IPv6 /64 and changes its address within it hourly.
	mobile, err := login("bound", netip.MustParseAddr("2001:db8::1"))
	if err != nil {
		t.Fatal(err)
	}
	for text, code := range map[string]session.Code{"2001:db8::2": "", "2001:db8:0:1::1": session.CodeUnauthenticated} {
		if _, err := n.Peek(ctx, contract.Call{Key: mobile.Key, Address: netip.MustParseAddr(text)}); session.CodeOf(
			err,
		) != code {
			t.Errorf("a check at %s: %v, want %q", text, err, code)
		}
	}
	// A logout is reported as successful, so it must take effect from any address.
	if _, err := n.Logout(ctx, contract.Call{Key: bound.Key, Address: away}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Peek(ctx, contract.Call{Key: bound.Key, Address: home}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("after a logout from elsewhere: %v, want unauthenticated", err)
	}
}

// zeros is a fixed source for an unknown key.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func wantMismatches(t *testing.T, registry *prometheus.Registry) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]float64{}
	for _, f := range families {
		if f.GetName() != "hydrastore_address_mismatches_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			counts[m.GetLabel()[0].GetValue()] += m.GetCounter().GetValue()
		}
	}
	if counts["log"] == 0 || counts["strict"] == 0 {
		t.Errorf("counted %v, want some of each", counts)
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

const touchedIdle, touchedAfter = 20 * time.Minute, 5 * time.Minute

// startWithIdleSession starts a cluster with frozen clocks and a session that was last used touchedAfter ago.
func startWithIdleSession(t *testing.T, nodes int, setup func(*node.Config)) (*testCluster, session.IssuedSession) {
	t.Helper()
	c := startCluster(t, nodes, func(i int, config *node.Config) {
		withPolicy("web", touchedIdle)(i, config)
		setup(config)
	})
	app := c.service(0)
	c.freeze()
	issued := c.trustedLogin(app, 0, "web")
	c.advance(touchedAfter)
	return c, issued
}

func holdTouches(config *node.Config) { config.Limits.TouchInterval = time.Hour }

// use checks a session at node i and returns the expiry that the response promises.
func (c *testCluster) use(i int, s session.IssuedSession) time.Time {
	c.t.Helper()
	checked, err := c.nodes[i].Check(c.t.Context(), with(s.Key))
	if err != nil {
		c.t.Fatalf("check at node %d: %v", i+1, err)
	}
	return checked.ExpiresAt
}

// wantExpiry checks the recorded expiry of a session at node i.
func (c *testCluster) wantExpiry(i int, s session.IssuedSession, want time.Time) {
	c.t.Helper()
	if got, err := c.nodes[i].Peek(c.t.Context(), with(s.Key)); err != nil || !got.ExpiresAt.Equal(want) {
		c.t.Fatalf("node %d: expires at %v, %v; want %v", i+1, got.ExpiresAt, err, want)
	}
}

func TestPendingTouch_KilledNodeLeavesPreviousUse(t *testing.T) {
	t.Parallel()
	c, s := startWithIdleSession(t, 3, holdTouches)
	lead := c.leader()
	victim := (lead + 1) % 3
	c.use(victim, s)
	if n := c.nodes[victim].TouchesWaiting(); n != 1 {
		t.Fatalf("%d touches are pending, want 1", n)
	}
	killed, cancel := context.WithCancel(t.Context())
	cancel()
	c.stopWithin(killed, victim)
	c.advance(touchedIdle - touchedAfter - time.Second)
	c.wantExpiry(lead, s, s.ExpiresAt)
	c.advance(time.Minute)
	if _, err := c.nodes[lead].Peek(t.Context(), with(s.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("after the recorded deadline: %v, want unauthenticated", err)
	}
}

func TestPendingTouch_FlushedAtShutdown(t *testing.T) {
	t.Parallel()
	c, s := startWithIdleSession(t, 3, holdTouches)
	lead := c.leader()
	other := (lead + 1) % 3
	promised := c.use(lead, s)
	c.wantExpiry(other, s, s.ExpiresAt)
	c.stop(lead)
	c.wantExpiry(other, s, promised)
}

func TestPendingTouch_SynchronousAfterFlush(t *testing.T) {
	t.Parallel()
	c, s := startWithIdleSession(t, 1, holdTouches)
	c.nodes[0].Flush(t.Context())
	c.wantExpiry(0, s, c.use(0, s))
}

func TestPendingTouch_SynchronousWhenQueueIsFull(t *testing.T) {
	t.Parallel()
	c, queued := startWithIdleSession(t, 1, func(config *node.Config) {
		holdTouches(config)
		config.Limits.PendingTouches = 1
	})
	written := c.trustedLogin(c.service(0), 0, "web")
	c.advance(time.Minute)
	c.use(0, queued)
	c.wantExpiry(0, written, c.use(0, written))
	c.wantExpiry(0, queued, queued.ExpiresAt)
}

func TestPendingTouch_FlushedBeforeMigration(t *testing.T) {
	t.Parallel()
	c, s := startWithIdleSession(t, 1, holdTouches)
	promised := c.use(0, s)
	for _, step := range []session.MigrationStep{{Kind: session.MigrationClose}, {Kind: session.MigrationReopen}} {
		if _, err := c.nodes[0].Migrate(t.Context(), operator, step); err != nil {
			t.Fatal(err)
		}
	}
	c.wantExpiry(0, s, promised)
}

// The leader is cut off with a touch pending. It writes the touch after it has rejoined under the next leader.
func TestPendingTouch_SurvivesLeaderChange(t *testing.T) {
	t.Parallel()
	c, s := startWithIdleSession(t, 3, func(config *node.Config) { config.Limits.TouchInterval = time.Second })
	var old int
	var promised time.Time
	testutil.Eventually(t, "a touch pending at an isolated leader", func() bool {
		c.heal()
		c.advance(time.Minute)
		old = c.leader()
		promised = c.use(old, s)
		c.isolate(old)
		return c.nodes[old].TouchesWaiting() > 0
	})
	other := (old + 1) % 3
	if _, err := c.nodes[other].Peek(t.Context(), with(s.Key)); err != nil { // waits for the election
		t.Fatal(err)
	}
	// The election takes no time on frozen clocks, and apply caps a use at the new leader's time.
	advanceTogether(c.clocks, time.Second)
	c.heal()
	testutil.Eventually(t, "the touch to be written", func() bool { return c.nodes[old].TouchesWaiting() == 0 })
	c.wantExpiry(other, s, promised)
}
