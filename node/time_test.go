package node_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

func withPolicy(name string, idle time.Duration) func(int, *node.Config) {
	return func(_ int, c *node.Config) {
		p := contract.DefaultPolicy()
		p.Name, p.IdleTimeout, p.AbsoluteLifetime = name, idle, 0
		c.Policies = append(c.Policies, p)
	}
}

// trustedLogin logs ada in under a policy at node i.
func (c *testCluster) trustedLogin(app contract.Call, i int, policy string) session.IssuedSession {
	c.t.Helper()
	issued, err := c.nodes[i].Login(c.t.Context(), app, session.Login{User: "ada", Trusted: true, Policy: policy})
	if err != nil {
		c.t.Fatalf("login under %s: %v", policy, err)
	}
	return issued
}

// transferLeadership makes node i the leader.
func (c *testCluster) transferLeadership(i int) {
	c.t.Helper()
	testutil.Eventually(c.t, fmt.Sprintf("leadership of node %d", i+1), func() error {
		if c.leader() == i {
			return nil
		}
		_, err := c.nodes[i].TransferLeadership(c.t.Context(), contract.Call{Operator: true}, c.nodes[i].NodeID())
		return errors.Join(err, errors.New("not yet"))
	})
}

func TestExpiry_OnTimeAcrossLeaderChange(t *testing.T) {
	t.Parallel()
	const idle, step = 16 * time.Second, time.Second
	c := startCluster(t, 3, withPolicy("short", idle))
	app := c.service(0)
	c.freeze()
	latest := idle + idle/session.TouchWindowFraction + time.Second // G4
	used, unused := c.trustedLogin(app, 0, "short"), c.trustedLogin(app, 1, "short")
	for round := range int(3 * idle / step) {
		passed := time.Duration(round) * step
		if _, err := c.nodes[round%3].Check(t.Context(), with(used.Key)); err != nil {
			t.Fatalf("a session used every %v, after %v at node %d: %v", step, passed, round%3+1, err)
		}
		for i, n := range c.nodes {
			_, err := n.Peek(t.Context(), with(unused.Key))
			switch {
			case passed < idle && err != nil:
				t.Fatalf("an unused session ended early, after %v, at node %d: %v", passed, i+1, err)
			case passed > latest && session.CodeOf(err) != session.CodeUnauthenticated:
				t.Fatalf("an unused session after %v at node %d: %v, want unauthenticated", passed, i+1, err)
			}
		}
		if passed%(idle/2) == idle/4 {
			c.transferLeadership((c.leader() + 1) % 3)
		}
		c.advance(step)
	}
}

func TestExpiry_IdleTimeoutOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withPolicy("ten", 10*time.Minute))
	app := c.service(0)
	short, long := c.trustedLogin(app, 0, "ten"), c.trustedLogin(app, 0, "")
	restarted := (c.leader() + 1) % 3
	c.stop(restarted)
	c.advance(15 * time.Minute)
	c.start(restarted)
	c.awaitReady(restarted)
	for i, n := range c.nodes {
		if _, err := n.Peek(t.Context(), with(short.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("node %d: ten minutes idle, fifteen passed: %v, want unauthenticated", i+1, err)
		}
		if _, err := n.Peek(t.Context(), with(long.Key)); err != nil {
			t.Errorf("node %d: half an hour idle, fifteen minutes passed: %v", i+1, err)
		}
	}
}

func TestExpiry_IgnoresWrongWallClock(t *testing.T) {
	t.Parallel()
	for _, wrong := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(wrong.String(), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 3, withPolicy("ten", 10*time.Minute))
			app := c.service(0)
			odd := (c.leader() + 1) % 3
			before := c.trustedLogin(app, 0, "ten")
			c.clocks[odd].setWallError(wrong)

			c.transferLeadership(odd) // the node with the wrong clock leads
			during := c.trustedLogin(app, odd, "ten")
			if shift := during.CreatedAt.Sub(before.CreatedAt); shift < 0 || shift > 10*time.Minute {
				t.Errorf("under a leader whose clock is wrong by %v, time moved by %v", wrong, shift)
			}
			c.advance(9 * time.Minute)
			for i, n := range c.nodes {
				if _, err := n.Peek(t.Context(), with(before.Key)); err != nil {
					t.Errorf("node %d: ten minutes idle, nine passed: %v", i+1, err)
				}
			}
			c.transferLeadership((odd + 1) % 3) // and follows again
			c.advance(90 * time.Second)
			for i, n := range c.nodes {
				if _, err := n.Peek(t.Context(), with(before.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
					t.Errorf("node %d: ten minutes idle, ten and a half passed: %v, want unauthenticated", i+1, err)
				}
			}
		})
	}
}

// A node's clock is an hour off. The log reports that at bootstrap and again later.
func TestClockSkew_Logged(t *testing.T) {
	t.Parallel()
	log := new(logBuffer)
	c := startCluster(t, 3, func(i int, config *node.Config) {
		config.Logger = slog.New(slog.NewTextHandler(log, nil))
		if i == 2 {
			config.Clock.(*fakeClock).setWallError(time.Hour)
		}
	})
	log.await(t, "level=WARN", "clocks disagree", "check NTP on all nodes")
	// The leader compares clocks every ten seconds. It subtracts the response's transit time from the skew, so the warning
	// may report less than an hour.
	member := "member=" + c.nodes[2].NodeID()
	testutil.Eventually(t, "the node with the wrong clock is named", func() error {
		c.advance(10 * time.Second)
		return log.has("level=WARN", "the clock of a node is wrong", member, "ahead=")
	})
	if log.has(member, "ahead=-") == nil {
		t.Error("a clock that is ahead was called late")
	}
}

func TestClock_MedianAfterFullRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withPolicy("ten", 10*time.Minute))
	app := c.service(0)
	issued := c.trustedLogin(app, 0, "ten")
	for i := range c.nodes {
		c.stop(i)
	}
	c.clocks[0].setWallError(time.Hour)
	for i, clock := range c.clocks {
		clock.advance(5 * time.Minute)
		c.start(i)
	}
	for i := range c.nodes {
		c.awaitReady(i)
		if _, err := c.nodes[i].Peek(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("node %d: ten minutes idle, five passed while all were down: %v", i+1, err)
		}
	}
	c.advance(6 * time.Minute)
	for i, n := range c.nodes {
		if _, err := n.Peek(t.Context(), with(issued.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
			t.Errorf("node %d: ten minutes idle, eleven passed: %v, want unauthenticated", i+1, err)
		}
	}
}

func TestTouch_SurvivesLeaderChange(t *testing.T) {
	t.Parallel()
	const idle = time.Minute
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		p := contract.DefaultPolicy()
		p.Name, p.IdleTimeout, p.AbsoluteLifetime, p.TouchWindow = "exact", idle, 0, 0
		config.Policies = append(config.Policies, p)
	})
	c.freeze()
	issued := c.trustedLogin(c.service(0), 0, "exact")
	promised := issued.ExpiresAt
	for round := range 6 {
		c.advance(idle / 2)
		got, err := c.nodes[round%3].Check(t.Context(), with(issued.Key))
		if err != nil {
			t.Fatal(err)
		}
		if more := got.ExpiresAt.Sub(promised); more < idle/2-time.Second || more > idle/2+time.Second {
			t.Errorf("round %d: used %v after the use before, it is promised to live %v longer", round, idle/2, more)
		}
		promised = got.ExpiresAt
		c.transferLeadership((c.leader() + 1) % 3)
	}
}
