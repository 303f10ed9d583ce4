//go:build integration

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// appBehindBalancer starts three nodes behind HAProxy and returns an application's connection options.
func appBehindBalancer(t *testing.T, changes func(int, fields)) (*cluster, *goredis.Options) {
	t.Helper()
	c := (&cluster{t: t, dir: shortDir(t), redis: true, changes: changes}).bootstrap(3)
	_, balancer := startBalancer(t, c)
	options := c.addApplication("shop")
	options.Addr = balancer
	return c, options
}

// shopper is an application user whose requests each increment a number in the session.
type shopper struct {
	name           string
	rounds         atomic.Int64
	n              int
	outcomeUnknown bool // the last write got no response
	failed         []error
	worst          time.Duration
}

func (s *shopper) request(ctx context.Context, library *goredis.Client) error {
	begun := time.Now()
	defer func() { s.worst = max(s.worst, time.Since(begun)) }()
	held, err := library.Get(ctx, s.name).Result()
	if err != nil && !errors.Is(err, goredis.Nil) {
		return err
	}
	if s.outcomeUnknown && held == strconv.Itoa(s.n+1) {
		s.n++
	}
	if want := strconv.Itoa(s.n); held != want && s.n > 0 {
		return fmt.Errorf("the session has %q, want %s", held, want)
	}
	err = library.Set(ctx, s.name, s.n+1, time.Hour).Err()
	s.outcomeUnknown = err != nil
	if err == nil {
		s.n++
	}
	return err
}

// runShoppers runs users during and shortly after meanwhile, and returns them.
func runShoppers(t *testing.T, library *goredis.Client, users int, meanwhile func()) []*shopper {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	all := make([]*shopper, users)
	var working sync.WaitGroup
	for i := range all {
		s := &shopper{name: sessionPrefix + strconv.Itoa(i)}
		all[i] = s
		working.Go(func() {
			for ctx.Err() == nil {
				if err := s.request(ctx, library); err != nil && ctx.Err() == nil {
					s.failed = append(s.failed, err)
				}
				s.rounds.Add(1)
			}
		})
	}
	await := func() {
		var from []int64
		for _, s := range all {
			from = append(from, s.rounds.Load())
		}
		for i, s := range all {
			testutil.Eventually(t, s.name+" to go on", func() error {
				if n := s.rounds.Load() - from[i]; n < 20 {
					return fmt.Errorf("%d requests", n)
				}
				return nil
			})
		}
	}
	await()
	meanwhile()
	await()
	cancel()
	working.Wait()
	return all
}

// Behind HAProxy, with a library that retries, users see a delay but no failed request.
func TestApplication_LeaderKilled(t *testing.T) {
	t.Parallel()
	c, options := appBehindBalancer(t, nil)
	options.PoolSize = 30
	library := goredis.NewClient(options)
	defer library.Close()
	admin := c.admin()
	worst := time.Duration(0)
	for _, s := range runShoppers(t, library, 30, func() { c.nodes[c.leader(admin)].kill() }) {
		worst = max(worst, s.worst)
		for _, err := range s.failed {
			t.Errorf("%s: %v", s.name, err)
		}
	}
	t.Logf("the longest request took %v", worst)
}

// HAProxy closes the node's connections, so each client loses only its in-flight request.
func TestApplication_NodeHangs(t *testing.T) {
	t.Parallel()
	c, options := appBehindBalancer(t, nil)
	options.PoolSize, options.MaxRetries = 30, -1
	library := goredis.NewClient(options)
	defer library.Close()
	lost := 0
	for _, s := range runShoppers(t, library, 30, func() { c.nodes[0].freeze() }) {
		lost += len(s.failed)
		if len(s.failed) > 1 {
			t.Errorf("%s has lost %d requests: %v", s.name, len(s.failed), s.failed)
		}
	}
	if lost == 0 {
		t.Error("no request was lost: did the node have no connections?")
	}
}

// freeze suspends the process. It is killed when the test ends.
func (s *server) freeze() {
	s.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		s.t.Fatal(err)
	}
}

// HAProxy keeps the connections of a draining node open. The node closes them between commands.
func TestApplication_NodeDrains(t *testing.T) {
	t.Parallel()
	const drain = 4 * time.Second // HAProxy notices within a second
	c, options := appBehindBalancer(t, func(_ int, settings fields) {
		settings["api"].(fields)["drain_delay"] = drain.String()
	})
	options.MaxRetries = -1
	var open [3]*goredis.Conn // one per node: HAProxy picks the least loaded
	for i := range open {
		library := goredis.NewClient(options)
		defer library.Close()
		open[i] = library.Conn()
		defer open[i].Close()
		if err := open[i].Ping(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
	begun := time.Now()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		c.nodes[0].terminate()
	}()
	closed := 0
	testutil.Eventually(t, "the node to close its connection", func() error {
		for i, conn := range open {
			if conn == nil || conn.Ping(t.Context()).Err() == nil {
				continue
			}
			if after := time.Since(begun); after < drain {
				t.Errorf("a connection was closed after %v, want at least %v", after, drain)
			}
			open[i], closed = nil, closed+1
		}
		if closed == 0 {
			return errors.New("all are open")
		}
		return nil
	})
	<-stopped
	if closed != 1 {
		t.Errorf("%d connections were closed, want that of the node", closed)
	}
}
