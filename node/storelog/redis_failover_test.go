//go:build integration

package storelog_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func startRedis(t *testing.T, o redistest.Options) *redistest.Server {
	t.Helper()
	testutil.RequireProgram(t, "redis-server")
	s, err := redistest.Start(t.Context(), t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

func openRedis(t *testing.T, c redis.Config) *redis.Store {
	t.Helper()
	c.Timeout, c.DialTimeout, c.HealthInterval = testutil.Timeout, testutil.Timeout, 20*time.Millisecond
	s, err := redis.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// forwardTo returns an address that forwards each connection to the current master, like a managed Redis's endpoint.
func forwardTo(t *testing.T, master *atomic.Pointer[redistest.Server]) string {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); work.Wait() })
	relay := func(to, from net.Conn) { _, _ = io.Copy(to, from); _ = to.Close() }
	work.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := (&net.Dialer{}).Dial("tcp", master.Load().Address())
			if err != nil {
				_ = client.Close()
				continue
			}
			work.Go(func() { relay(client, server) })
			work.Go(func() { relay(server, client) })
		}
	})
	return listener.Addr().String()
}

// replicaOf sends REPLICAOF to a server.
func replicaOf(t *testing.T, s *redistest.Server, host, port string) {
	t.Helper()
	client := goredis.NewClient(&goredis.Options{Addr: s.Address()})
	defer client.Close()
	testutil.Eventually(t, "REPLICAOF", func() error { return client.Do(t.Context(), "replicaof", host, port).Err() })
}

// Under load and frequent snapshots, the replica is promoted at a random moment and the master is killed. Writes may
// be lost, but after each failover every server serves again, a new server can read the log, and no record was missing.
// HYDRASTORE_REDIS_FAILOVERS sets the number of failovers.
func TestRedisFailover_EveryServerServesAgain(t *testing.T) {
	t.Parallel()
	var master atomic.Pointer[redistest.Server]
	options := redistest.Options{Lines: []string{"hz 100"}} // Redis completes a synchronization on its timer
	master.Store(startRedis(t, options))
	replica := startRedis(t, options)
	endpoint := redis.Config{Address: forwardTo(t, &master)}
	var servers []*serverRecord
	for range 3 {
		servers = append(servers, start(t, openRedis(t, endpoint), frequentSnapshots))
	}
	servers[0].submit(t, policyWithLimits("short", time.Second, 0))

	var acknowledged atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for client := range 2 * len(servers) {
		load.Go(func() {
			for ctx.Err() == nil {
				if _, _, err := servers[client%len(servers)].Submit(ctx, login(named("user", client), "short")); err == nil {
					acknowledged.Add(1)
				}
				time.Sleep(rand.N(20 * time.Millisecond)) // limits the rate
			}
		})
	}

	failovers, spare := testutil.CountFromEnv(t, "HYDRASTORE_REDIS_FAILOVERS", 3, 3), openRedis(t, endpoint)
	for n := range failovers {
		old := master.Load()
		replicaOf(t, replica, "127.0.0.1", old.Port())
		testutil.Eventually(t, "the replica", func() bool { return replica.HasInfoLine(ctx, "master_link_status:up") })
		goal := acknowledged.Load() + 1 + rand.Int64N(50)
		testutil.Eventually(t, "load", func() bool { return acknowledged.Load() >= goal })
		replicaOf(t, replica, "no", "one")
		time.Sleep(rand.N(5 * time.Millisecond)) // the old master's writes of this time are lost
		master.Store(replica)
		old.Stop()

		fresh := launch(t, spare, nil)
		for i, s := range append(servers[:len(servers):len(servers)], fresh) {
			limit := uint32(1_000_000 + 10*n + i)
			testutil.Eventually(t, fmt.Sprintf("a write of server %d after failover %d", i, n), func() error {
				_, _, err := s.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutLimits{
					PutLimits: &fsmpb.PutLimits{MaxSessions: &limit, Caller: &fsmpb.Caller{System: true}},
				}})
				return errors.Join(err, s.Ready())
			})
			fresh.awaitServing(t)
			if fresh.machine.Limits().MaxSessions != int(limit) {
				t.Fatalf("after failover %d a new server does not see the write of server %d", n, i)
			}
			if s.metric(t, "store_gaps_total") > 0 {
				t.Fatalf("after failover %d server %d has found a record missing", n, i)
			}
		}
		if err := errors.Join(fresh.Close(ctx), old.Resume(ctx)); err != nil {
			t.Fatal(err)
		}
		replica = old
	}
	var losses, snapshots float64
	for _, s := range servers {
		losses, snapshots = losses+s.metric(t, "store_losses_total"), snapshots+s.metric(t, "store_snapshots_total")
	}
	t.Logf("every server served again after each of %d failovers; %d logins, %v snapshots, %v reloads after lost writes",
		failovers, acknowledged.Load(), snapshots, losses)
}
