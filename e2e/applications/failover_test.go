//go:build integration

package applications_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The leader, and later another node, is killed while users browse an Express shop behind HAProxy. No user is logged
// out or sees another's session.
func TestFailover_ExpressShop(t *testing.T) {
	for _, c := range []struct {
		appDir string
		// lost is how many requests each user may lose per killed node: the one in flight.
		lost int
	}{
		{"node/express-ioredis", 0}, // ioredis retries unanswered commands
		{"node/express", 1},         // node-redis does not
	} {
		t.Run(c.appDir, func(t *testing.T) {
			nodes := startClusterWith(t, 3, 500*time.Millisecond)
			address := behindHAProxy(t, nodes, nodes.add(t, "shop")[0])
			shop := clientOf(t, c.appDir).start(t, []string{address, address})
			crowd := startUsers(t, shop, 200)
			crowd.awaitClicks(3)
			var kills []time.Time
			for range 2 {
				node := nodes.leader()
				kills = append(kills, time.Now())
				node.process.kill()
				crowd.awaitClicks(3)
				node.start(t)
				node.awaitReady(t)
				crowd.awaitClicks(1)
			}
			crowd.stop()
			crowd.verify(c.lost*len(kills), kills)
		})
	}
}

// leader waits until the cluster has a leader, and returns it.
func (c *cluster) leader() (leader *server) {
	c.t.Helper()
	testutil.Eventually(c.t, "a leader", func() bool {
		var cluster struct {
			Members []struct {
				Role    string
				Address string `json:"api_address"`
			}
		}
		if err := json.Unmarshal([]byte(c.operate(c.t, "cluster", "members", "-o", "json")), &cluster); err != nil {
			c.t.Fatal(err)
		}
		for _, member := range cluster.Members {
			i := slices.IndexFunc(c.nodes, func(n server) bool { return n.api == member.Address })
			if member.Role == "leader" && i >= 0 {
				leader = &c.nodes[i]
			}
		}
		return leader != nil
	})
	return leader
}

// behindHAProxy starts HAProxy with the shipped configuration in front of three nodes, and returns an application's URL
// there.
func behindHAProxy(t *testing.T, c *cluster, application string) string {
	t.Helper()
	path, err := exec.LookPath("haproxy")
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/haproxy")
	}
	testutil.RequireExternal(t, err)
	config, err := filepath.Abs("../../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	balancer := server{api: testutil.ReserveAddress(t), redis: testutil.ReserveAddress(t)}
	command := exec.Command(path, "-db", "-f", config)
	command.Env = append(os.Environ(), "LB_LISTEN="+balancer.api, "REDIS_LISTEN="+balancer.redis)
	for i, node := range c.nodes {
		command.Env = append(command.Env,
			fmt.Sprintf("NODE%d=%s", i+1, node.api), fmt.Sprintf("REDIS%d=%s", i+1, node.redis))
	}
	startProgram(t, command)
	balancer.awaitReady(t)
	address, err := url.Parse(application)
	if err != nil {
		t.Fatal(err)
	}
	address.Host = balancer.redis
	return address.String()
}

// userGroup is a set of users who click until stopped.
type userGroup struct {
	t       *testing.T
	users   []*user
	left    chan struct{}
	working sync.WaitGroup
}

// user is logged in to the shop and clicks about once a second.
type user struct {
	*browser
	want   session
	clicks atomic.Int64
	took   []click
	lost   []string // failed requests and lost changes
	wrong  []string // invariant violations
}

type click struct {
	begun time.Time
	took  time.Duration
}

// startUsers logs n users in.
func startUsers(t *testing.T, shop *site, n int) *userGroup {
	t.Helper()
	c := &userGroup{t: t, left: make(chan struct{})}
	for i := range n {
		u := &user{browser: shop.browser(t), want: session{User: fmt.Sprintf("user-%d", i)}}
		u.last = i // half of them start at the other process
		u.logIn(u.want.User)
		c.users = append(c.users, u)
	}
	for _, u := range c.users {
		c.working.Go(func() {
			for {
				select {
				case <-c.left:
					return
				case <-time.After(time.Duration(500+rand.IntN(1000)) * time.Millisecond):
					u.click()
				}
			}
		})
	}
	t.Cleanup(c.stop)
	return c
}

// stop returns when the last request has completed.
func (c *userGroup) stop() {
	select {
	case <-c.left:
	default:
		close(c.left)
	}
	c.working.Wait()
}

// awaitClicks waits until each user has received n more responses.
func (c *userGroup) awaitClicks(n int64) {
	c.t.Helper()
	deadline := time.Now().Add(waitTimeout)
	before := make([]int64, len(c.users))
	for i, u := range c.users {
		before[i] = u.clicks.Load()
	}
	for i, u := range c.users {
		for u.clicks.Load() < before[i]+n {
			if time.Now().After(deadline) {
				c.t.Fatalf("%s got fewer than %d responses within %v", u.want.User, n, waitTimeout)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
}

// click views a page or makes a change, and checks the response.
func (u *user) click() {
	method, path := http.MethodGet, "/"
	changes := u.clicks.Load()%3 == 0
	if changes {
		method, path = http.MethodPost, "/change"
	}
	begun := time.Now()
	status, body, err := u.request(method, u.next(path))
	u.took = append(u.took, click{begun, time.Since(begun)})
	defer u.clicks.Add(1)
	if err != nil || status != http.StatusOK {
		u.lost = append(u.lost, fmt.Sprintf("%s %s: status %d, %v", method, path, status, err))
		return
	}
	var got session
	if err := json.Unmarshal(body, &got); err != nil {
		u.wrong = append(u.wrong, fmt.Sprintf("%v: %s", err, body))
		return
	}
	want := u.want
	if changes {
		want.N++
	}
	switch {
	case got == want:
	case got.User == want.User && got.N == want.N-1:
		// express-session responds before it learns that a save failed.
		u.lost = append(u.lost, fmt.Sprintf("a change: got %v, want %v", got, want))
	default:
		u.wrong = append(u.wrong, fmt.Sprintf("%s %s: got %v, want %v", method, path, got, want))
	}
	u.want.N = got.N
}

// verify allows each user some lost requests, but no wrong response. It logs the latencies.
func (c *userGroup) verify(lost int, kills []time.Time) {
	c.t.Helper()
	const outage = 3 * time.Second // requests this soon after a kill are reported separately
	var quiet, failing []time.Duration
	allLost := 0
	for _, u := range c.users {
		for _, wrong := range u.wrong {
			c.t.Errorf("%s: %s", u.want.User, wrong)
		}
		allLost += len(u.lost)
		if len(u.lost) > lost {
			c.t.Errorf("%s has lost %d requests, want at most %d: %q", u.want.User, len(u.lost), lost, u.lost)
		}
		for _, click := range u.took {
			if slices.ContainsFunc(kills, func(kill time.Time) bool {
				return click.begun.Add(click.took).After(kill) && click.begun.Before(kill.Add(outage))
			}) {
				failing = append(failing, click.took)
			} else {
				quiet = append(quiet, click.took)
			}
		}
	}
	c.t.Logf("%d users, %d nodes killed, %d requests lost", len(c.users), len(kills), allLost)
	c.t.Logf("requests within %v after a kill: %s", outage, spread(failing))
	c.t.Logf("all others: %s", spread(quiet))
}

func spread(times []time.Duration) string {
	if len(times) == 0 {
		return "none"
	}
	slices.Sort(times)
	at := func(part float64) time.Duration {
		return times[int(part*float64(len(times)-1))].Round(time.Millisecond)
	}
	return fmt.Sprintf("%d, p50 %v, p99 %v, longest %v", len(times), at(0.5), at(0.99), at(1))
}
