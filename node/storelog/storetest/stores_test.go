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
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// patience is longer than the settings' defaults: the servers run on a machine that has much else to do.
const patience = 30 * time.Second

// hold runs the contract. empty makes an empty store for a case.
func hold(t *testing.T, empty func(t *testing.T) opener) {
	for name, run := range contract() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, empty(t))
		})
	}
}

func TestMemory(t *testing.T) {
	t.Parallel()
	hold(t, func(*testing.T) opener {
		s := memory.New(nil)
		return func(*testing.T) storelog.Store { return s }
	})
}

func TestRedis(t *testing.T) {
	t.Parallel()
	need(t, func() error { _, err := redistest.Path(); return err })
	one := started(t)(redistest.Start(t.Context(), t.TempDir(), redistest.Options{AppendOnly: true}))
	holdRedis(t, redis.Config{Address: one.Address()})
}

func TestRedisWithAReplica(t *testing.T) {
	t.Parallel()
	need(t, func() error { _, err := redistest.Path(); return err })
	master := started(t)(redistest.Start(t.Context(), t.TempDir(), redistest.Options{}))
	started(t)(redistest.Start(t.Context(), t.TempDir(), redistest.Options{Master: master}))
	holdRedis(t, redis.Config{Address: master.Address(), WaitReplicas: 1})
}

func TestRedisCluster(t *testing.T) {
	t.Parallel()
	need(t, func() error { _, err := redistest.Path(); return err })
	cluster, err := redistest.StartReplicated(t.Context(), filepath.Join(t.TempDir(), "cluster"), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	for _, replicas := range []int{0, 1} {
		t.Run(fmt.Sprint("wait_replicas=", replicas), func(t *testing.T) {
			t.Parallel()
			holdRedis(t, redis.Config{Cluster: cluster.Addresses(), WaitReplicas: replicas})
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

// holdRedis gives each case a prefix of its own.
func holdRedis(t *testing.T, c redis.Config) {
	c.Timeout, c.DialTimeout = patience, patience
	var prefixes atomic.Int64
	hold(t, func(*testing.T) opener {
		c := c
		c.Prefix = fmt.Sprint("case", c.WaitReplicas, "-", prefixes.Add(1))
		return func(t *testing.T) storelog.Store {
			t.Helper()
			return closed(t)(redis.Open(context.WithoutCancel(t.Context()), c))
		}
	})
}

// closed closes a store with the test.
func closed(t *testing.T) func(storelog.Store, error) storelog.Store {
	return func(s storelog.Store, err error) storelog.Store {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.(io.Closer).Close() })
		return s
	}
}

// TestDynamoDB gives each case a table of its own.
func TestDynamoDB(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	hold(t, func(t *testing.T) opener {
		c := server.Table(t)
		return func(t *testing.T) storelog.Store {
			t.Helper()
			return closed(t)(dynamodbtest.Open(t, c), nil)
		}
	})
}

// need skips a test where a program is not installed, unless all must run.
func need(t *testing.T, installed func() error) {
	t.Helper()
	testutil.RequireExternal(t, installed())
}
