//go:build integration

package e2e_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// Workers pop at the leader while both followers are frozen for longer than the request timeout.
func TestPop_SurvivesFrozenFollowers(t *testing.T) {
	t.Parallel()
	const jobs, workers, freeze = 2000, 30, 12 * time.Second
	c := (&cluster{t: t, dir: shortDir(t), redis: true}).bootstrap(3)
	leader := c.leader(c.admin())
	options := c.addApplication("queue")
	options.PoolSize = workers
	library := c.redisClient(leader, options)
	if err := library.RPush(t.Context(), "jobs", slices.Repeat([]any{"job"}, jobs)...).Err(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), freeze+2*waitTimeout)
	defer cancel()
	var delivered atomic.Int64
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for ctx.Err() == nil {
				switch err := library.RPop(ctx, "jobs").Err(); {
				case err == nil && delivered.Add(1) == jobs/2:
					c.freezeFollowers(leader, freeze)
				case errors.Is(err, goredis.Nil):
					return
				}
			}
		})
	}
	running.Wait()
	if got := delivered.Load(); got != jobs {
		t.Errorf("%d of %d jobs were delivered", got, jobs)
	}
}

func (c *cluster) freezeFollowers(leader int, d time.Duration) {
	followers := slices.Delete(slices.Clone(c.nodes), leader, leader+1)
	for _, node := range followers {
		node.signal(syscall.SIGSTOP)
	}
	time.Sleep(d)
	for _, node := range followers {
		node.signal(syscall.SIGCONT)
	}
}
