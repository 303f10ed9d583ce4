package e2e_test

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	idleTimeout = 2 * time.Second
	touchWindow = idleTimeout / 32 // the default
	// maxExpiryDelay is how long a session may outlive its idle timeout.
	maxExpiryDelay = touchWindow + time.Second
	// slew allows for clocks that the cluster slows down or speeds up by at most 500 ppm, and for rounding to
	// milliseconds.
	slew = 5 * time.Millisecond
)

// Watches sessions with a 2 s idle timeout on every node. Sessions touched every second stay valid. The others expire
// between 2 s and 2 s + touch window + 1 s after their last touch, also across a leadership transfer, a leader crash
// and a node restart.
func TestIdleTimeout_RealTime(t *testing.T) {
	timingTest(t)
	c := startCluster(t, 3, func(_ int, settings fields) {
		settings["policies"] = fields{"brief": fields{"idle_timeout_s": idleTimeout.Seconds()}}
	})
	admin := c.admin()
	service := c.service(admin)
	c.must(0, http.StatusOK, allowService(admin, "brief"))
	c.watchTransfer(t, admin, service)
	c.watchLeaderCrash(t, admin, service)
}

// watchTransfer watches touched and untouched sessions during two leadership transfers. If a busy machine delays a
// touch past expiry, the session is replaced.
func (c *cluster) watchTransfer(t *testing.T, admin, service string) {
	var used, unused []*watched
	for i := range 6 {
		used = append(used, c.issueBrief(t, service, i))
		unused = append(unused, c.issueBrief(t, service, i))
	}
	var wg sync.WaitGroup
	var inTime atomic.Int64
	begin := time.Now()
	for i, s := range used {
		wg.Go(func() {
			for use := 1; use <= 6; use++ {
				time.Sleep(time.Until(begin.Add(time.Duration(use) * time.Second)))
				late, err := s.use((i + use) % 3)
				switch {
				case err == nil:
					inTime.Add(1)
				case late:
					*s = *c.issueBrief(t, service, i)
				default:
					t.Errorf("a session that is used every second: %v", err)
				}
			}
		})
	}
	for i, s := range unused {
		wg.Go(func() { s.watch(t, []int{0, 1, 2}, i) })
	}
	for range 2 {
		time.Sleep(time.Second)
		c.must(0, http.StatusNoContent, request{method: http.MethodPost, path: "/v1/cluster/leader", key: admin})
	}
	wg.Wait()
	if n := inTime.Load(); n < 12 {
		t.Errorf("%d of 36 uses came in time: the machine is too slow to show anything", n)
	}
	for i, s := range used { // no longer touched
		wg.Go(func() { s.watch(t, []int{0, 1, 2}, i) })
	}
	wg.Wait()
}

// watchLeaderCrash kills the leader so that staggered sessions expire before, during and after the election. The
// restarted node must agree.
func (c *cluster) watchLeaderCrash(t *testing.T, admin, service string) {
	leader := c.leader(admin)
	survivors := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == leader })
	var wg sync.WaitGroup
	var all []*watched
	for i := range 12 {
		s := c.issueBrief(t, service, i)
		all = append(all, s)
		wg.Go(func() { s.watch(t, survivors, i) })
		time.Sleep(idleTimeout / 12)
	}
	c.nodes[leader].kill()
	c.nodes[leader].start()
	c.nodes[leader].awaitReady()
	wg.Wait()
	for i, s := range all {
		s.watch(t, []int{leader}, i)
	}
}

// watched is a session under the policy "brief", with the time range in which its last touch was recorded.
type watched struct {
	c                 *cluster
	key, id           string
	useBegan, useDone time.Time
}

func (c *cluster) issueBrief(t *testing.T, service string, at int) *watched {
	t.Helper()
	s := &watched{c: c, useBegan: time.Now()}
	a := c.must(at%3, http.StatusCreated, trustedLogin(service, "brief", fields{"policy": "brief"}))
	s.useDone, s.key, s.id = time.Now(), a.body.Key, a.body.ID
	return s
}

// use touches the session on node i. On failure, late reports that the session may legitimately have expired.
func (s *watched) use(i int) (late bool, err error) {
	l := newHTTPConn(s.c.nodes[i].api)
	defer l.close()
	began := time.Now()
	a, err := l.expect(http.StatusOK, check(s.key))
	done := time.Now()
	if err != nil {
		return a.status == http.StatusUnauthorized && done.Sub(s.useBegan) >= idleTimeout-slew, err
	}
	s.useBegan, s.useDone = began, done
	return false, nil
}

// watch peeks at the session on the given nodes in turn until all reject it. No node may reject it before the idle
// timeout, or accept it more than maxExpiryDelay after.
func (s *watched) watch(t *testing.T, nodes []int, turn int) {
	lines := s.c.conns()
	defer closeAll(lines)
	rejected := map[int]bool{}
	giveUp := s.useDone.Add(idleTimeout + waitTimeout)
	for ; len(rejected) < len(nodes) && time.Now().Before(giveUp); turn++ {
		node := nodes[turn%len(nodes)]
		sent := time.Now()
		a, err := lines[node].do(peek(s.key))
		responded := time.Now()
		what := fmt.Sprintf("session %s at %s", s.id, s.c.nodes[node].name)
		switch {
		case err != nil:
			t.Errorf("%s: %v", what, err)
			return
		case a.status == http.StatusOK && sent.Sub(s.useDone) > idleTimeout+maxExpiryDelay:
			t.Errorf("%s is active %v after its last use, want at most %v", what, sent.Sub(s.useDone),
				idleTimeout+maxExpiryDelay)
			return
		case a.status == http.StatusUnauthorized && responded.Sub(s.useBegan) < idleTimeout-slew:
			t.Errorf("%s is dead %v after its last use, want at least %v", what, responded.Sub(s.useBegan), idleTimeout)
			return
		case a.status == http.StatusUnauthorized:
			rejected[node] = true
		case a.status != http.StatusOK:
			t.Errorf("%s: %d %s", what, a.status, a.text)
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	if len(rejected) < len(nodes) {
		t.Errorf("session %s is rejected by only %d of %d nodes", s.id, len(rejected), len(nodes))
	}
}
