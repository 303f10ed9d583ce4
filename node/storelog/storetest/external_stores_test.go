//go:build integration

package storetest_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// storeTimeout is longer than the defaults, because the test machine may be busy.
const storeTimeout = 30 * time.Second

func TestRedis(t *testing.T) {
	t.Parallel()
	requireInstalled(t, func() error { _, err := redistest.Path(); return err })
	one := started(t)(redistest.Start(t.Context(), t.TempDir(), redistest.Options{AppendOnly: true}))
	runRedisContract(t, redis.Config{Address: one.Address()})
}

func TestRedis_WithReplica(t *testing.T) {
	t.Parallel()
	requireInstalled(t, func() error { _, err := redistest.Path(); return err })
	master := started(t)(redistest.Start(t.Context(), t.TempDir(), redistest.Options{}))
	started(t)(redistest.Start(t.Context(), t.TempDir(), redistest.Options{Master: master}))
	runRedisContract(t, redis.Config{Address: master.Address(), WaitReplicas: 1})
}

func TestRedis_Cluster(t *testing.T) {
	t.Parallel()
	requireInstalled(t, func() error { _, err := redistest.Path(); return err })
	cluster, err := redistest.StartReplicated(t.Context(), filepath.Join(t.TempDir(), "cluster"), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	for _, replicas := range []int{0, 1} {
		t.Run(fmt.Sprint("wait_replicas=", replicas), func(t *testing.T) {
			t.Parallel()
			runRedisContract(t, redis.Config{Cluster: cluster.Addresses(), WaitReplicas: replicas})
		})
	}
}

func started(t *testing.T) func(*redistest.Server, error) *redistest.Server {
	return func(s *redistest.Server, err error) *redistest.Server {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Stop)
		return s
	}
}

// runRedisContract gives each case its own prefix.
func runRedisContract(t *testing.T, c redis.Config) {
	c.Timeout, c.DialTimeout = storeTimeout, storeTimeout
	var prefixes atomic.Int64
	runFailoverContract(t, func(*testing.T) opener {
		c := c
		c.Prefix = fmt.Sprint("case", c.WaitReplicas, "-", prefixes.Add(1))
		return func(t *testing.T) storelog.Store {
			t.Helper()
			return closeOnCleanup(t)(redis.Open(context.WithoutCancel(t.Context()), c))
		}
	})
}

// closeOnCleanup closes a store when the test ends.
func closeOnCleanup(t *testing.T) func(storelog.Store, error) storelog.Store {
	return func(s storelog.Store, err error) storelog.Store {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.(io.Closer).Close() })
		return s
	}
}

// Each case has its own table.
func TestDynamoDB(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	runContract(t, func(t *testing.T) opener {
		c := server.Table(t)
		return func(t *testing.T) storelog.Store {
			t.Helper()
			return closeOnCleanup(t)(dynamodbtest.Open(t, c), nil)
		}
	})
}

// requireInstalled skips a test if a program is missing, unless all tests must run.
func requireInstalled(t *testing.T, installed func() error) {
	t.Helper()
	testutil.RequireExternal(t, installed())
}
