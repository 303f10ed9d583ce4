package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// startClusterWithWrongClocks starts three nodes whose wall clocks are all wrong by the same duration.
func startClusterWithWrongClocks(t *testing.T, wrong time.Duration, setup func(int, *node.Config)) *testCluster {
	started := map[int]bool{}
	return startCluster(t, 3, func(i int, config *node.Config) {
		config.SetupPage = nodetest.SetupPage
		if !started[i] {
			config.Clock.(*fakeClock).setWallError(wrong)
		}
		started[i] = true
		setup(i, config)
	})
}

// correctClocks returns once every node tells the right time.
func (c *testCluster) correctClocks() {
	for _, clock := range c.clocks {
		clock.setWallError(0)
	}
	for _, n := range c.nodes {
		testutil.Eventually(c.t, "the corrected time", func() error {
			status, err := n.ClusterStatus(c.t.Context(), byOperator)
			if err == nil && !c.isAbout(status.Time, 0) {
				return fmt.Errorf("it is %v", status.Time)
			}
			return err
		})
	}
}

// isAbout reports whether a time is about fromNow on the nodes' wall clocks. The margin is for a slow machine.
func (c *testCluster) isAbout(at time.Time, fromNow time.Duration) bool {
	return at.Sub(c.clocks[0].Wall().Add(fromNow)).Abs() < 4*time.Minute
}

// wantWallClock checks the absolute times that the Redis commands send and receive.
func (c *testCluster) wantWallClock(exec func(line string) (int64, string)) {
	c.t.Helper()
	deadline := c.clocks[0].Wall().Add(30 * time.Minute).Unix()
	for _, key := range []string{"plain", "KEY"} {
		exec("del " + key)
		exec(fmt.Sprintf("set %s {} exat %d", key, deadline))
		ttl, _ := exec("ttl " + key)
		if got, _ := exec("expiretime " + key); got != deadline || ttl < 1500 || ttl > 1802 {
			c.t.Errorf("%s: EXPIRETIME %d and TTL %d, want %d and about 1800", key, got, ttl, deadline)
		}
	}
	for _, line := range []string{"time", "eval return(redis.call('time')) 0"} {
		_, text := exec(line)
		if seconds, _ := strconv.ParseInt(text, 10, 64); !c.isAbout(time.Unix(seconds, 0), 0) {
			c.t.Errorf("%s = %s at %d", line, text, c.clocks[0].Wall().Unix())
		}
	}
}

func TestWallClock_FollowsCorrectionAfterWrongStart(t *testing.T) {
	t.Parallel()
	for _, wrong := range []time.Duration{2 * time.Hour, -2 * time.Hour} {
		t.Run(wrong.String(), func(t *testing.T) {
			t.Parallel()
			log := new(logBuffer)
			c := startClusterWithWrongClocks(t, wrong, func(i int, config *node.Config) {
				withPolicy("ten", 10*time.Minute)(i, config)
				config.Sealing = sealingWith(firstPassphrase)
				config.Logger = slog.New(slog.NewTextHandler(log, nil))
			})
			connect := c.application(t)
			exec := func(line string) (int64, string) {
				reply := execOnSession(t, connect(1), line)
				if len(reply.Elems) > 0 {
					return 0, reply.Elems[0].Str
				}
				return reply.Int, reply.Str
			}
			issued := c.trustedLogin(c.service(0), 0, "ten")

			c.correctClocks()
			log.await(t, "level=WARN", "clocks of most nodes have jumped", "wall_offset=")
			c.wantWallClock(exec)
			got, err := c.nodes[2].Peek(t.Context(), with(issued.Key))
			if err != nil || !c.isAbout(got.ExpiresAt, 10*time.Minute) || !c.isAbout(got.At, 0) {
				t.Errorf("a session with ten minutes left expires at %v, seen at %v: %v", got.ExpiresAt, got.At, err)
			}
			c.addUser("ann", "a long enough password")
			nodetest.EnrollTOTP(t, c.nodes[0], "ann", "a long enough password") // with a code for the time in At

			for i := range c.nodes {
				c.stop(i)
			}
			for i, clock := range c.clocks {
				clock.advance(5 * time.Minute)
				c.start(i)
			}
			for i := range c.nodes {
				c.awaitReady(i)
			}
			c.wantWallClock(exec)
			got, err = c.nodes[2].Peek(t.Context(), with(issued.Key))
			if err != nil || !c.isAbout(got.ExpiresAt, 5*time.Minute) {
				t.Errorf("after five minutes of downtime, the session expires at %v: %v", got.ExpiresAt, err)
			}
		})
	}
}

func TestWallClock_BackupOfClusterThatStartedAhead(t *testing.T) {
	t.Parallel()
	old := startClusterWithWrongClocks(t, 2*time.Hour, withPolicy("ten", 10*time.Minute))
	issued := old.trustedLogin(old.service(0), 0, "ten")
	uncorrected := old.backup(0)
	old.correctClocks()
	corrected := old.backup(0)

	c := startCluster(t, 1, nil)
	restore := func(file []byte, extend bool) error {
		_, err := c.nodes[0].Restore(t.Context(), byOperator, bytes.NewReader(file),
			session.RestoreOptions{Sessions: session.KeepSessions, Extend: extend})
		if err != nil {
			return err
		}
		got, err := c.nodes[0].Peek(t.Context(), with(issued.Key))
		if err == nil && !c.isAbout(got.ExpiresAt, 10*time.Minute) {
			return fmt.Errorf("a session with ten minutes left expires at %v", got.ExpiresAt)
		}
		return err
	}
	if err := restore(corrected, false); err != nil {
		t.Errorf("taken after the correction: %v", err)
	}
	if err := restore(uncorrected, false); err == nil || !strings.Contains(err.Error(), "--extend") {
		t.Errorf("taken before the correction: %v, want the advice to extend", err)
	}
	if err := restore(uncorrected, true); err != nil {
		t.Errorf("taken before the correction, and extended: %v", err)
	}
}
