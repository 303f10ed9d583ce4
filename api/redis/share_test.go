package redis_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// fourteenConnections leaves room for two more connections before AUTH. All clients are in one subnet.
func fourteenConnections(c *redis.Config) { c.MaxConnections, c.MaxConnectionsPerNetwork = 16, 8 }

// wantExceeded checks an application's count in hydrastore_redis_quota_exceeded_total.
func (h *fixture) wantExceeded(application, quota string, want float64) {
	h.t.Helper()
	if got := h.metric("hydrastore_redis_quota_exceeded_total", application, quota); got != want {
		h.t.Errorf("%s exceeded its %s %v times, want %v", application, quota, got, want)
	}
}

func TestConnections_LargestApplicationMakesRoom(t *testing.T) {
	t.Parallel()
	h := start(t, fourteenConnections)
	blog := h.otherApplication()
	oldest := blog.open()
	var hogs []*wire
	for range 13 {
		hogs = append(hogs, h.open())
	}
	hogs[0].play("+PONG", "PING")
	for _, idlest := range hogs[1:5] {
		blog.open().play("+OK", "SET k v")
		idlest.expect(closed)
	}
	h.open().play("+PONG", "PING") // the largest application replaces its own
	hogs[5].expect(closed)
	for _, w := range append(hogs[6:], hogs[0], oldest) {
		w.play("+PONG", "PING")
	}
	h.wantExceeded("shop", "connections", 5)
	h.wantExceeded("blog", "connections", 0)
	if log := h.log.String(); !strings.Contains(log, "application=shop connections=13") {
		t.Errorf("the log does not name the application:\n%s", log)
	}
}

func TestConnections_EvictedOneIsClosedAlthoughItDoesNotRead(t *testing.T) {
	t.Parallel()
	h := start(t, fourteenConnections, noWriteTimeout)
	h.open().requestHugeReply()
	for range 14 {
		h.open()
	}
	testutil.Eventually(t, "the release of its reply", func() bool { return h.held() < 1e6 })
}

func TestConnections_ClientWithoutKeyClosesNoApplication(t *testing.T) {
	t.Parallel()
	h := start(t, fourteenConnections)
	var pool []*wire
	for range 14 {
		pool = append(pool, h.open())
	}
	for range 20 {
		h.dial().play("-NOAUTH …", "PING")
	}
	for _, w := range pool {
		w.play("+PONG", "PING")
	}
}

func TestConnections_EvictionCancelsWaitingCommand(t *testing.T) {
	t.Parallel()
	h := start(t, fourteenConnections, func(c *redis.Config) { c.RequestTimeout = time.Hour })
	var began, waiting atomic.Int64
	stop := make(chan struct{})
	defer close(stop)
	h.before.Store(new(func(ctx context.Context) error {
		waiting.Add(1)
		defer waiting.Add(-1)
		began.Add(1)
		select {
		case <-ctx.Done():
		case <-stop:
		}
		return contract.ErrNoQuorum()
	}))
	for i := range int64(20) {
		h.open().send("GET k\r\n")
		testutil.Eventually(t, "the command to wait", func() bool { return began.Load() > i })
	}
	testutil.Eventually(t, "no more waiting commands than connections", func() bool { return waiting.Load() <= 16 })
}

func TestReports_WaitForTheirApplicationsSlot(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.RequestTimeout = 200 * time.Millisecond })
	h.server.HoldReportSlot(t, "shop")
	shop, blog := h.open(), h.otherApplication().open()
	for _, report := range []string{
		"INFO", "COMMAND", "COMMAND INFO get", "COMMAND LIST", "COMMAND GETKEYS get k", "CLIENT LIST", "CONFIG GET x",
	} {
		shop.play("-LOADING …", report)
		if reply := blog.line(report); strings.HasPrefix(reply, "-") {
			t.Errorf("%s of another application: got %s", report, reply)
		}
	}
}

func TestReports_WaitForTheirApplicationsProcessors(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.RequestTimeout = 200 * time.Millisecond })
	k, err := h.node.OpenKeyspace(t.Context(), contract.Call{Key: h.secret}, "")
	if err != nil {
		t.Fatal(err)
	}
	done, cancel := context.WithCancel(t.Context())
	cancel()
	for release, err := k.AcquireProcessor(done); err == nil; release, err = k.AcquireProcessor(done) {
		t.Cleanup(release)
	}
	h.open().play("-LOADING …", "INFO")
	if reply := h.otherApplication().open().line("INFO"); strings.HasPrefix(reply, "-") {
		t.Errorf("INFO of another application: got %s", reply)
	}
}

func TestUnauthenticated_IsClosedAfterFewCommands(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.LoginTimeout = time.Hour })
	blank := h.dial()
	blank.send(strings.Repeat("\n", 16<<10))
	blank.expect(closed)
	w := h.dial()
	w.send(strings.Repeat("a\n", 100))
	for range 32 {
		w.expect("-NOAUTH …")
	}
	w.expect(closed)
}

func TestPipeline_LongOneWaitsForItsApplicationsTurn(t *testing.T) {
	t.Parallel()
	h := start(t)
	release := h.server.HoldParseSlots("shop")
	long, short, blog := h.open(), h.open(), h.otherApplication().open()
	pipeline := strings.Repeat("INCR n\r\n", 100)
	long.send(pipeline)
	blog.send(pipeline)
	for range 100 {
		blog.expect(":…")
	}
	short.play(":0", "EXISTS n")
	release()
	for range 100 {
		long.expect(":…")
	}
}

func TestConnections_EvictedOneStopsWaitingForItsTurn(t *testing.T) {
	t.Parallel()
	h := start(t, fourteenConnections)
	release := h.server.HoldParseSlots("shop")
	defer release()
	for range 24 {
		h.open().send(strings.Repeat("PING\r\n", 100))
	}
	testutil.Eventually(t, "evicted connections to end", func() bool { return h.server.CountServedConnections() <= 16 })
}

func TestBlocking_ManyKeysWaitForTheirApplicationsTurn(t *testing.T) {
	t.Parallel()
	keys := strings.Repeat(" 1", 100) // also valid as IDs and as a timeout
	for _, command := range []string{"BLPOP", "XREAD BLOCK 1 STREAMS"} {
		synctest.Test(t, func(t *testing.T) {
			h, w := openPipe(t, redis.DefaultConfig())
			release := h.server.HoldParseSlots("shop")
			w.play("null array", command+" 1 1")
			before := h.execs.Load()
			w.send(command + keys + "\r\n")
			synctest.Wait()
			if h.execs.Load() != before {
				t.Errorf("%s of many keys ran without a turn", command)
			}
			release()
			w.expect("null array")
		})
	}
}
