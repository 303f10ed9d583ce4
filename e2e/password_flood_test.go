//go:build integration

package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	floodNetworks = 300
	floodUsers    = 16 // logging in concurrently, each from its own network
)

// 300 networks send wrong passwords as fast as they can. Meanwhile, users log in from networks that they have used
// before. Their latency is logged, not asserted: see docs/performance.md.
func TestPasswordFlood_KnownUsersCanLogIn(t *testing.T) {
	testutil.RequireIntegration(t)
	t.Parallel()
	const rounds = 4
	for name, network := range map[string]string{
		"one subnet":   "2001:db8:0:%x::1",
		"many subnets": "2001:db8:%x::1",
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1, func(_ int, settings fields) {
				defaultHashing(settings) // as described in docs/performance.md
			})
			admin := c.admin()
			for i := range floodUsers {
				c.must(0, http.StatusCreated, newUser(admin, fmt.Sprint("known-", i), userPassword, "user"))
				c.must(0, http.StatusCreated, newUser(admin, fmt.Sprint("new-", i), userPassword, "user"))
				c.must(0, http.StatusCreated, logInFrom(fmt.Sprintf("198.18.%d.7", i), fmt.Sprint("known-", i), userPassword))
			}
			quiet := logInTogether(c.nodes[0].api, "198.18.%d.7", "known-", rounds)
			f := startFlood(c.nodes[0].api, network)
			defer f.stop()
			testutil.Eventually(t, "the flood to come from all its networks", f.allStarted)
			// Logins from new networks have no reserved capacity during a distributed flood, so they may be rejected.
			unknown := logInTogether(c.nodes[0].api, "198.19.%d.7", "new-", 1)
			known := logInTogether(c.nodes[0].api, "198.18.%d.7", "known-", rounds)
			f.stop()
			t.Logf(
				"%s: known networks: %v (before the flood: %v); new networks: %v; the flood: %v",
				name,
				known,
				quiet,
				unknown,
				f,
			)
			if len(known.rejected) > 0 {
				t.Errorf("users of known networks were rejected: %v", known.rejected)
			}
		})
	}
}

func logInFrom(address, user, password string) request {
	r := logIn(user, password)
	r.headers = map[string]string{"X-Forwarded-For": address}
	return r
}

// loginResults are the results of logins with correct passwords.
type loginResults struct {
	times    []time.Duration // of successful logins
	rejected []string
}

func (l loginResults) String() string {
	if len(l.times) == 0 {
		return fmt.Sprintf("none of %d succeeded", len(l.rejected))
	}
	slices.Sort(l.times)
	at := func(percent int) time.Duration { return l.times[(len(l.times)-1)*percent/100].Round(time.Millisecond) }
	return fmt.Sprintf("%d of %d succeeded, p50 %v, p95 %v", len(l.times), len(l.times)+len(l.rejected), at(50), at(95))
}

// logInTogether logs all users in concurrently, rounds times.
func logInTogether(server, network, user string, rounds int) (l loginResults) {
	var mu sync.Mutex
	for range rounds {
		var all sync.WaitGroup
		for i := range floodUsers {
			all.Go(func() {
				line := newHTTPConn(server)
				defer line.close()
				begin := time.Now()
				a, err := line.do(logInFrom(fmt.Sprintf(network, i), fmt.Sprint(user, i), userPassword))
				took := time.Since(begin)
				mu.Lock()
				defer mu.Unlock()
				if err != nil || a.status != http.StatusCreated {
					l.rejected = append(l.rejected, fmt.Sprintf("%d %s %v", a.status, a.body.Code, err))
					return
				}
				l.times = append(l.times, took)
			})
		}
		all.Wait()
	}
	return l
}

// flood is a set of clients, one per network, that send wrong passwords in a closed loop.
type flood struct {
	begin     time.Time
	stop      func() // waits for the clients
	took      time.Duration
	responses [floodNetworks]atomic.Int64
	statuses  sync.Map // status → *atomic.Int64
}

// allStarted returns an error until every network has received a response.
func (f *flood) allStarted() error {
	for i := range f.responses {
		if f.responses[i].Load() == 0 {
			return fmt.Errorf("network %d has no response yet", i)
		}
	}
	return nil
}

func (f *flood) String() string {
	var parts []string
	f.statuses.Range(func(status, count any) bool {
		parts = append(parts, fmt.Sprintf("%d × %d", count.(*atomic.Int64).Load(), status))
		return true
	})
	slices.Sort(parts)
	return fmt.Sprintf("%s in %v", strings.Join(parts, ", "), f.took.Round(time.Second))
}

func startFlood(server, network string) *flood {
	ctx, cancel := context.WithCancel(context.Background())
	f := &flood{begin: time.Now()}
	var clients sync.WaitGroup
	for i := range floodNetworks {
		clients.Go(func() {
			line := newHTTPConn(server)
			defer line.close()
			for n := 0; ctx.Err() == nil; n++ {
				a, err := line.do(logInFrom(fmt.Sprintf(network, i+16), fmt.Sprintf("guess-%d-%d", i, n), "not-this-password"))
				if err != nil {
					a.status = 0
				}
				count, _ := f.statuses.LoadOrStore(a.status, new(atomic.Int64))
				count.(*atomic.Int64).Add(1)
				f.responses[i].Add(1)
			}
		})
	}
	f.stop = sync.OnceFunc(func() {
		cancel()
		clients.Wait()
		f.took = time.Since(f.begin)
	})
	return f
}
