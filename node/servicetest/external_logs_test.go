//go:build integration

package servicetest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func TestRedis(t *testing.T) {
	t.Parallel()
	server := startRedis(t, redistest.Options{})
	runAll(t, overRedis(redis.Config{Address: server.Address()}))
}

// Each response waits for a replica.
func TestRedis_Sentinel(t *testing.T) {
	t.Parallel()
	guarded := startSentinelGroup(t, redistest.SentinelOptions{})
	runAll(t, overRedis(redis.Config{
		Sentinel: redis.Sentinel{Master: redistest.MasterName, Addresses: guarded.Addresses()}, WaitReplicas: 1,
	}))
}

// Each response waits for a replica.
func TestRedis_Cluster(t *testing.T) {
	t.Parallel()
	runAll(t, overRedis(redis.Config{Cluster: startReplicated(t).Addresses(), WaitReplicas: 1}))
}

func TestDynamoDB(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	runAll(t, func(t *testing.T, changes ...func(*node.Config)) servers {
		c, clock := server.Table(t), newClock()
		return startOver(t, clock, func() storelog.Store { return storeWithClock{dynamodbtest.Open(t, c), clock.Wall} },
			changes...)
	})
}

// overRedis gives each log its own prefix.
func overRedis(c redis.Config) starter {
	c.Timeout, c.DialTimeout = waitTimeout, waitTimeout
	var prefixes atomic.Int64
	return func(t *testing.T, changes ...func(*node.Config)) servers {
		t.Helper()
		c, clock := c, newClock()
		c.Prefix = fmt.Sprintf("log%d-%d", c.WaitReplicas, prefixes.Add(1))
		return startOver(t, clock, func() storelog.Store { return storeWithClock{openRedis(t, c), clock.Wall} }, changes...)
	}
}

func openRedis(t testing.TB, c redis.Config) *redis.Store {
	t.Helper()
	store, err := redis.Open(context.WithoutCancel(t.Context()), c)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func startRedis(t testing.TB, o redistest.Options) *redistest.Server {
	t.Helper()
	requireInstalled(t, func() error { _, err := redistest.Path(); return err })
	server, err := redistest.Start(t.Context(), t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return server
}

func startSentinelGroup(t *testing.T, o redistest.SentinelOptions) *redistest.SentinelGroup {
	t.Helper()
	requireInstalled(t, func() error { _, err := redistest.Path(); return err })
	guarded, err := redistest.StartSentinelGroup(t.Context(), filepath.Join(t.TempDir(), "guarded"), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(guarded.Stop)
	return guarded
}

func startReplicated(t *testing.T) *redistest.Cluster {
	t.Helper()
	requireInstalled(t, func() error { _, err := redistest.Path(); return err })
	cluster, err := redistest.StartReplicated(t.Context(), filepath.Join(t.TempDir(), "cluster"), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	return cluster
}

// requireInstalled skips a test if a program is missing, unless all tests must run.
func requireInstalled(t testing.TB, installed func() error) {
	t.Helper()
	testutil.RequireExternal(t, installed())
}

func TestRestore_ChecksPassphraseOnAllRedisServers(t *testing.T) {
	t.Parallel()
	server := startRedis(t, redistest.Options{})
	checkPassphraseOnAllServers(t, map[string]starter{"Redis": overRedis(redis.Config{Address: server.Address()})})
}
