package servicetest_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func behind(g *redistest.Guarded, replicas int, timeout time.Duration) redis.Config {
	return redis.Config{
		Sentinel:     redis.Sentinel{Master: redistest.MasterName, Addresses: g.Addresses()},
		WaitReplicas: replicas, Timeout: timeout, DialTimeout: callTimeout,
	}
}

// TestFailoversLoseNothing: with a replica that is waited for, the master is killed right after an answer again and
// again, under load. No log-in and no log-out that was acknowledged comes undone, not even when the replica was silent
// before.
func TestFailoversLoseNothing(t *testing.T) {
	t.Parallel()
	g := startGuarded(t, redistest.GuardedOptions{})
	l := startLedger(t, behind(g, 1, 500*time.Millisecond))
	for _, silent := range []bool{true, false} {
		l.await(t, "load", &l.logouts, 20)
		master, replicas := g.Roles(t.Context())
		if master == nil {
			t.Fatal("the Sentinels do not agree on a master")
		}
		replica := replicas[0]
		if silent {
			do(t, replica.Pause())
			l.await(t, "calls that are not acknowledged", &l.refused, 2)
		} else {
			l.await(t, "the last answer", &l.logouts, 1)
		}
		master.Stop()
		if silent { // what has reached it and was not read is gone
			replica.Stop()
			do(t, replica.Resume(t.Context()))
		}
		awaitFailover(t, g, replica)
		do(t, master.Follow(replica))
		do(t, master.Resume(t.Context()))
		do(t, g.Await(t.Context()))
	}
	l.await(t, "load after all", &l.logouts, 20)
	l.wantOrder(t)
}

// TestFailoverWithAReplicaToSpare: where there is one replica more than is waited for, service goes on when the master
// is killed, with all that was acknowledged and without the killed one.
func TestFailoverWithAReplicaToSpare(t *testing.T) {
	t.Parallel()
	g := startGuarded(t, redistest.GuardedOptions{Replicas: 2})
	l := startLedger(t, behind(g, 1, 500*time.Millisecond))
	l.await(t, "load", &l.logouts, 20)
	g.Master.Stop()
	testutil.Eventually(t, "a replica takes the master's place", func() bool {
		master, _ := g.Roles(t.Context())
		return master != nil && master != g.Master
	})
	l.await(t, "load after all", &l.logouts, 20)
	l.wantOrder(t)
}

// TestFailoverLosesWithoutWaiting: what a silent replica did not have is lost when nobody waits for it. Both servers go
// on from what Redis has, and so agree.
func TestFailoverLosesWithoutWaiting(t *testing.T) {
	t.Parallel()
	g := startGuarded(t, redistest.GuardedOptions{})
	l := startLedger(t, behind(g, 0, callTimeout))
	l.await(t, "load", &l.logouts, 20)
	replica := g.Replicas[0]
	do(t, replica.Pause())
	l.await(t, "acknowledged without the replica", &l.logouts, 20)
	g.Master.Stop()
	replica.Stop()
	do(t, replica.Resume(t.Context()))
	awaitFailover(t, g, replica)
	l.await(t, "load after all", &l.logouts, 20)
	l.stop()
	if logins, logouts := l.lost(t); logins == 0 || logouts == 0 {
		t.Errorf("%d of %d log-ins and %d of %d log-outs are lost: the replica was not behind",
			logins, l.logins.Load(), logouts, l.logouts.Load())
	}
}

// TestClusterFailover kills the member of a Redis Cluster that has the log. Its replica takes its place, and alone
// acknowledges nothing where it is waited for, until the killed one is back.
func TestClusterFailover(t *testing.T) {
	t.Parallel()
	c := startReplicated(t)
	for _, replicas := range []int{0, 1} {
		l := startLedger(t, redis.Config{
			Cluster: c.Addresses()[:2], WaitReplicas: replicas, Timeout: time.Second, DialTimeout: time.Second,
		})
		l.await(t, "load", &l.logouts, 20)
		master, replica := logMembers(t, c)
		master.Stop()
		testutil.Eventually(t, "the replica takes the master's place", func() bool { return replica.Says(t.Context(), "role:master") })
		if replicas == 0 {
			l.await(t, "load without the killed one", &l.logouts, 20)
		}
		do(t, master.Resume(t.Context()))
		do(t, c.Await(t.Context()))
		l.await(t, "load after all", &l.logouts, 20)
		if replicas > 0 {
			l.wantOrder(t)
		}
		l.stop()
	}
}

// logMembers returns the member that has the log, and the one that replicates it.
func logMembers(t *testing.T, c *redistest.Cluster) (master, replica *redistest.Server) {
	t.Helper()
	for i, one := range c.Masters {
		if one.Keys(t.Context()) > 0 {
			if one.Says(t.Context(), "role:master") {
				return one, c.Replicas[i]
			}
			return c.Replicas[i], one
		}
	}
	t.Fatal("no member has the log")
	return nil, nil
}

func awaitFailover(t *testing.T, g *redistest.Guarded, to *redistest.Server) {
	t.Helper()
	testutil.Eventually(
		t,
		"the replica takes the master's place",
		func() bool { master, _ := g.Roles(t.Context()); return master == to },
	)
}

func do(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
