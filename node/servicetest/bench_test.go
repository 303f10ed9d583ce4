//go:build integration

package servicetest_test

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

// BenchmarkRedis measures logins and checks on two servers over one Redis, with and without WaitReplicas. Both Redis
// servers use appendfsync everysec.
func BenchmarkRedis(b *testing.B) {
	lines := []string{"appendonly yes", "appendfsync everysec"}
	master := startRedis(b, redistest.Options{Lines: lines})
	startRedis(b, redistest.Options{Lines: lines, Master: master})
	for _, replicas := range []int{0, 1} {
		c := redis.Config{
			Address:      master.Address(),
			Prefix:       fmt.Sprint("bench", replicas),
			WaitReplicas: replicas,
			Timeout:      waitTimeout,
		}
		var nodes []*node.Node
		for range 2 {
			nodes = append(nodes, startNode(b, node.SystemClock(), func(n *node.Config) { n.Store = openRedis(b, c) }))
		}
		on := ready(b, nil, nodes...)
		var calls atomic.Int64
		login := func() (session.IssuedSession, error) {
			n := calls.Add(1)
			return on.services[n%2].Login(
				context.Background(),
				contract.Call{Operator: true},
				session.Login{User: fmt.Sprint("user-", n), Trusted: true},
			)
		}
		checked, err := login()
		if err != nil {
			b.Fatal(err)
		}
		for _, call := range []struct {
			name string
			do   func() error
		}{
			{"login", func() error { _, err := login(); return err }},
			{"check", func() error {
				_, err := on.services[calls.Add(1)%2].Check(context.Background(), with(checked))
				return err
			}},
		} {
			for _, clients := range []int{1, 64} {
				b.Run(fmt.Sprintf("wait_replicas=%d/%s/clients=%d", replicas, call.name, clients), func(b *testing.B) {
					measure(b, clients, call.do)
				})
			}
		}
	}
}

// measure counts the calls of one client, or of several per processor.
func measure(b *testing.B, clients int, do func() error) {
	if clients == 1 {
		for b.Loop() {
			if err := do(); err != nil {
				b.Fatal(err)
			}
		}
	} else {
		b.SetParallelism(max(1, clients/runtime.GOMAXPROCS(0)))
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				if err := do(); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
}
