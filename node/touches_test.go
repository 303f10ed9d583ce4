package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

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

// expressSession is the only session of an application with express-session.
type expressSession struct {
	t     testing.TB
	conn  contract.Keyspace
	cart  string
	saves int
}

// expressSession creates an application, and saves a session with a cart of that many bytes at node i.
func (c *testCluster) expressSession(i int, application string, cartBytes int) *expressSession {
	c.t.Helper()
	settings := session.Application{Name: application, Framework: "express"}
	app, err := c.nodes[i].CreateApplication(c.t.Context(), operator, settings)
	if err != nil {
		c.t.Fatal(err)
	}
	conn, err := c.nodes[i].OpenKeyspace(c.t.Context(), with(app.Key), "")
	if err != nil {
		c.t.Fatal(err)
	}
	s := &expressSession{t: c.t, conn: conn, cart: strings.Repeat("x", cartBytes)}
	if err := s.saveTimestamp(); err != nil {
		c.t.Fatal(err)
	}
	return s
}

const expressKey = "sess:0123456789abcdef0123456789abcdef"

// value returns the latest saved value.
func (s *expressSession) value() string {
	expires := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(s.saves) * time.Millisecond)
	return fmt.Sprintf(`{"cookie":{"expires":%q},"cart":%q}`, expires.Format("2006-01-02T15:04:05.000Z"), s.cart)
}

// saveTimestamp saves the session with a later cookie.expires.
func (s *expressSession) saveTimestamp() error {
	s.saves++
	return execOne(s.t, s.conn, "set", expressKey, s.value(), "EX", "1800")
}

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

// The saves are few enough for one command, but their values are large.
func TestPendingTouch_LargeSessionsTakeSeveralEntries(t *testing.T) {
	t.Parallel()
	const saves = 120
	c := startCluster(t, 1, func(_ int, config *node.Config) { holdTouches(config) })
	n, s := c.nodes[0], c.expressSession(0, "shop", 8000)
	for range saves {
		if err := s.saveTimestamp(); err != nil {
			t.Fatal(err)
		}
	}
	if got := n.TouchesWaiting(); got != saves {
		t.Fatalf("%d saves are pending, want %d", got, saves)
	}
	before := n.StateIndex()
	if err := n.FlushTouches(t.Context()); err != nil {
		t.Fatal(err)
	}
	if entries := n.StateIndex() - before; entries < 3 {
		t.Errorf("the saves took %d entries, want at least 3", entries)
	}
	if got := execOnSession(t, s.conn, "get "+expressKey).Str; got != s.value() {
		t.Errorf("the session is %.50s, want %.50s", got, s.value())
	}
}
