//go:build integration

package redis_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

// While a member is down, calls fail with a definite error. They succeed again when it is back.
func TestCluster_MemberDown(t *testing.T) {
	t.Parallel()
	requireRedis(t)
	c, err := redistest.StartCluster(t.Context(), filepath.Join(t.TempDir(), "cluster"), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	s := open(t, withFastHealthChecks(redis.Config{Cluster: c.Addresses()[:1], Timeout: 5 * time.Second}))
	awaitReady(t, s)
	versions := map[string]string{}
	for i := range 100 {
		id := fmt.Sprint("user ", i)
		versions[id] = put(t, s, id, "v", "")
	}
	master := logMaster(t, c)
	master.Stop()
	testutil.Eventually(t, "not ready", func() bool { return s.Ready() != nil })
	wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
	if err := master.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := c.Await(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, s)
	for id, version := range versions {
		put(t, s, id, "w", version)
	}
}

// logMaster finds the member that holds the log.
func logMaster(t *testing.T, c *redistest.Cluster) *redistest.Server {
	t.Helper()
	for _, server := range c.Masters {
		if server.Keys(t.Context()) > 0 {
			return server
		}
	}
	t.Fatal("no member has any record")
	return nil
}

// The documented permissions are sufficient in a cluster.
func TestCluster_DocumentedPermissions(t *testing.T) {
	t.Parallel()
	requireRedis(t)
	c, err := redistest.StartCluster(t.Context(), filepath.Join(t.TempDir(), "cluster"), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	s := open(t, redis.Config{Cluster: c.Addresses(), User: redistest.User, Password: redistest.Password})
	awaitReady(t, s)
	for i := range 20 {
		id := fmt.Sprint("user ", i)
		version := put(t, s, id, "v", "")
		if i%2 == 0 {
			if err := s.Delete(t.Context(), id, version); err != nil {
				t.Fatal(err)
			}
		}
	}
	if page, _, err := s.Scan(t.Context(), "", 100); err != nil || len(page) != 10 {
		t.Errorf("scan: %d records, %v", len(page), err)
	}
}

func startReplicated(t *testing.T) *redistest.Cluster {
	t.Helper()
	requireRedis(t)
	c, err := redistest.StartReplicated(t.Context(), filepath.Join(t.TempDir(), "cluster"), 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	return c
}

// After a slot migration, records are found on the new member at once, with or without WaitReplicas.
func TestCluster_SlotMigration(t *testing.T) {
	t.Parallel()
	c := startReplicated(t)
	s := open(t, redis.Config{Cluster: c.Addresses()})
	waiting := open(t, redis.Config{Cluster: c.Addresses(), WaitReplicas: 1})
	awaitReady(t, s)
	awaitReady(t, waiting)
	for _, store := range []*redis.Store{s, waiting} {
		version := put(t, store, "ada", "one", get(t, store, "ada").Version)
		moveSlot(t, c, "hydrastore:{log}:ada")
		if r := get(t, store, "ada"); r.Version != version {
			t.Errorf("after the move: %+v, want version %q", r, version)
		}
		version = put(t, store, "ada", "two", version)
		moveSlot(t, c, "hydrastore:{log}:ada")
		if err := store.Delete(t.Context(), "ada", version); err != nil {
			t.Errorf("delete after another move: %v", err)
		}
	}
}

// moveSlot migrates the slot of the one key that matches a pattern to another master.
func moveSlot(t *testing.T, c *redistest.Cluster, pattern string) {
	t.Helper()
	var clients []*goredis.Client
	from, to := -1, 0
	var key string
	for i, server := range c.Masters {
		client := rawClient(t, &goredis.Options{Addr: server.Address()})
		clients = append(clients, client)
		keys, err := client.Keys(t.Context(), pattern).Result()
		if err != nil {
			t.Fatal(err)
		}
		if len(keys) == 1 {
			from, to, key = i, (i+1)%len(c.Masters), keys[0]
		}
	}
	if from < 0 {
		t.Fatalf("no key fits %s", pattern)
	}
	do := func(i int, words ...any) any {
		t.Helper()
		reply, err := clients[i].Do(t.Context(), words...).Result()
		if err != nil {
			t.Fatalf("%v: %v", words, err)
		}
		return reply
	}
	slot, source, target := do(from, "cluster", "keyslot", key), do(from, "cluster", "myid"), do(to, "cluster", "myid")
	do(to, "cluster", "setslot", slot, "importing", source)
	do(from, "cluster", "setslot", slot, "migrating", target)
	for _, moved := range do(from, "cluster", "getkeysinslot", slot, 1000).([]any) {
		do(from, "migrate", "127.0.0.1", c.Masters[to].Port(), moved, 0, 10_000)
	}
	do(to, "cluster", "setslot", slot, "node", target)
	do(from, "cluster", "setslot", slot, "node", target)
}
