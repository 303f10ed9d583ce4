//go:build integration

package servicetest_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func sentinelConfig(g *redistest.SentinelGroup, replicas int, timeout time.Duration) redis.Config {
	return redis.Config{
		Sentinel:     redis.Sentinel{Master: redistest.MasterName, Addresses: g.Addresses()},
		WaitReplicas: replicas, Timeout: timeout, DialTimeout: callTimeout,
	}
}

// With WaitReplicas, the master is repeatedly killed under load right after a response. No acknowledged login or logout
// is undone, even if the replica was paused before.
func TestFailover_LosesNothingWithWaitReplicas(t *testing.T) {
	t.Parallel()
	g := startSentinelGroup(t, redistest.SentinelOptions{})
	l := startLedger(t, sentinelConfig(g, 1, 500*time.Millisecond))
	for _, silent := range []bool{true, false} {
		l.await(t, "load", &l.logouts, 20)
		master, replicas := g.Roles(t.Context())
		if master == nil {
			t.Fatal("the Sentinels do not agree on a master")
		}
		replica := replicas[0]
		if silent {
			do(t, replica.Pause())
			l.await(t, "calls that are not acknowledged", &l.rejected, 2)
		} else {
			l.await(t, "the last response", &l.logouts, 1)
		}
		master.Stop()
		if silent { // data that it has received but not read is lost
			replica.Stop()
			do(t, replica.Resume(t.Context()))
		}
		awaitFailover(t, g, replica)
		do(t, master.SetReplicaOf(replica))
		do(t, master.Resume(t.Context()))
		do(t, g.Await(t.Context()))
	}
	l.await(t, "load after all", &l.logouts, 20)
	l.wantConsistent(t)
}

// With one replica more than WaitReplicas, service continues without the killed master and keeps everything
// acknowledged.
func TestFailover_WithSpareReplica(t *testing.T) {
	t.Parallel()
	g := startSentinelGroup(t, redistest.SentinelOptions{Replicas: 2})
	l := startLedger(t, sentinelConfig(g, 1, 500*time.Millisecond))
	l.await(t, "load", &l.logouts, 20)
	g.Master.Stop()
	testutil.Eventually(t, "a replica takes the master's place", func() bool {
		master, _ := g.Roles(t.Context())
		return master != nil && master != g.Master
	})
	l.await(t, "load after all", &l.logouts, 20)
	l.wantConsistent(t)
}

// Without WaitReplicas, the writes that a paused replica missed are lost. Both servers reload from Redis and agree.
func TestFailover_LosesWritesWithoutWaitReplicas(t *testing.T) {
	t.Parallel()
	g := startSentinelGroup(t, redistest.SentinelOptions{})
	l := startLedger(t, sentinelConfig(g, 0, callTimeout))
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
		t.Errorf("%d of %d logins and %d of %d logouts are lost: the replica was not behind",
			logins, l.logins.Load(), logouts, l.logouts.Load())
	}
}

// The Redis Cluster member that holds the log is killed and its replica is promoted. With WaitReplicas, nothing is
// acknowledged until the killed member is back.
func TestFailover_RedisCluster(t *testing.T) {
	t.Parallel()
	c := startReplicated(t)
	do(t, c.EnableFastFailover(t.Context()))
	for _, replicas := range []int{0, 1} {
		l := startLedger(t, redis.Config{
			Cluster: c.Addresses()[:2], WaitReplicas: replicas, Timeout: time.Second, DialTimeout: time.Second,
		})
		l.await(t, "load", &l.logouts, 20)
		master, replica := logMembers(t, c)
		master.Stop()
		testutil.Eventually(t, "the replica takes the master's place",
			func() bool { return replica.HasInfoLine(t.Context(), "role:master") })
		if replicas == 0 {
			l.await(t, "load without the killed one", &l.logouts, 20)
		}
		do(t, master.Resume(t.Context()))
		do(t, c.Await(t.Context()))
		l.await(t, "load after all", &l.logouts, 20)
		if replicas > 0 {
			l.wantConsistent(t)
		}
		l.stop()
	}
}

// logMembers returns the member that holds the log and its replica.
func logMembers(t *testing.T, c *redistest.Cluster) (master, replica *redistest.Server) {
	t.Helper()
	for i, one := range c.Masters {
		if one.Keys(t.Context()) > 0 {
			if one.HasInfoLine(t.Context(), "role:master") {
				return one, c.Replicas[i]
			}
			return c.Replicas[i], one
		}
	}
	t.Fatal("no member has the log")
	return nil, nil
}

func awaitFailover(t *testing.T, g *redistest.SentinelGroup, to *redistest.Server) {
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
