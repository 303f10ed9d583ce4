package e2e_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// failoverLimit is the guaranteed 95th percentile of failover time with the default heartbeat timeout of 500 ms on an
// idle machine. Time lost to other load is measured and subtracted. When other packages' tests run in parallel, the
// limit is the default request timeout: requests must outlast elections.
func failoverLimit() time.Duration {
	if testutil.Integration {
		return 2 * time.Second
	}
	return 5 * time.Second
}

// The leader is killed repeatedly under 32 clients that never retry. No acknowledged write is lost, nothing is applied
// twice, and the two surviving nodes fail no request.
func TestFailover_UnderLoad(t *testing.T) {
	timingTest(t)
	kills := testutil.CountFromEnv(t, "HYDRASTORE_E2E_KILLS", 2, 20)
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	down := newOutages(3)
	l := startLoad(
		t,
		loadOptions{service: service, targets: c.apis(), clients: 32, pause: 20 * time.Millisecond, down: down},
	)
	l.await(300)
	stolen := watchMachine(t)
	var failovers, raw []time.Duration // raw includes the stolen time
	for range kills {
		leader := c.leader(admin)
		down.begin(leader)
		before := stolen.total()
		took := c.killAndWrite(leader, service)
		raw = append(raw, took.Round(time.Millisecond))
		failovers = append(failovers, (took - min(took, stolen.total()-before)).Round(time.Millisecond))
		c.nodes[leader].awaitExit()
		c.nodes[leader].start()
		c.nodes[leader].awaitReady()
		down.end(leader)
		l.await(300)
		if t.Failed() {
			break
		}
	}
	l.report()
	l.verify(c, admin)
	slices.Sort(failovers)
	slices.Sort(raw)
	p95 := quantile(failovers, 0.95)
	t.Logf(
		"%d kills; the machine did not serve for %v in all; from the kill to the first acknowledged write begun after it, "+
			"without that: p50 %v, p95 %v, max %v; all %v; with it: p50 %v, p95 %v; all %v",
		len(
			failovers,
		),
		stolen.total().Round(time.Millisecond),
		quantile(failovers, 0.5),
		p95,
		failovers[len(failovers)-1],
		failovers,
		quantile(raw, 0.5),
		quantile(raw, 0.95),
		raw,
	)
	if limit := failoverLimit(); p95 > limit && !testutil.RaceBinary() {
		t.Errorf("the p95 of failover is %v, want at most %v", p95, limit)
	}
}

// stolenTime is the total delay that the machine imposed on a probe that periodically needs the CPU and a small disk
// write.
type stolenTime struct{ sum atomic.Int64 }

func (s *stolenTime) total() time.Duration { return time.Duration(s.sum.Load()) }

// watchMachine measures stolen time until the test ends.
func watchMachine(t *testing.T) *stolenTime {
	t.Helper()
	const pause, fair = 20 * time.Millisecond, 15 * time.Millisecond // fair is the tolerated delay per pause
	file, err := os.Create(filepath.Join(t.TempDir(), "now-and-then"))
	if err != nil {
		t.Fatal(err)
	}
	s := &stolenTime{}
	var watching sync.WaitGroup
	watching.Go(func() {
		for begin := time.Now(); t.Context().Err() == nil; begin = time.Now() {
			time.Sleep(pause)
			if _, err := file.WriteAt([]byte{1}, 0); err != nil {
				t.Error(err)
			}
			if err := file.Sync(); err != nil {
				t.Error(err)
			}
			s.sum.Add(int64(max(0, time.Since(begin)-pause-fair)))
		}
	})
	t.Cleanup(func() { watching.Wait(); file.Close() })
	return s
}

// killAndWrite kills the node and simultaneously starts a write on each of the others, which must all succeed. It
// returns the time until the first response.
func (c *cluster) killAndWrite(node int, service string) time.Duration {
	c.t.Helper()
	type result struct {
		took time.Duration
		err  error
	}
	results := make(chan result, len(c.nodes))
	c.nodes[node].sendKill()
	begin := time.Now()
	for i, s := range c.nodes {
		if i == node {
			continue
		}
		go func() {
			l := newHTTPConn(s.api)
			defer l.close()
			_, err := l.expect(http.StatusCreated, trustedLogin(service, "failover", nil))
			results <- result{time.Since(begin), err}
		}()
	}
	first := waitTimeout
	for range len(c.nodes) - 1 {
		r := <-results
		if r.err != nil {
			c.t.Errorf("a write begun right after the kill: %v", r.err)
		}
		first = min(first, r.took)
	}
	return first.Round(time.Millisecond)
}

func (c *cluster) apis() []string {
	var list []string
	for _, s := range c.nodes {
		list = append(list, s.api)
	}
	return list
}

// quantile of sorted values, by nearest rank.
func quantile(sorted []time.Duration, q float64) time.Duration {
	rank := int(q*float64(len(sorted)) + 0.999999)
	return sorted[max(rank, 1)-1]
}
