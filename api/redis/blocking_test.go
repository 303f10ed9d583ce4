package redis_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// block returns a new client that is blocked in a command.
func (h *fixture) block(line string) *wire {
	h.t.Helper()
	w := h.open()
	name := "waiter" + w.line("CLIENT ID")
	w.do("CLIENT", "SETNAME", name)
	w.send(line + "\r\n")
	observer, blocked := h.open(), regexp.MustCompile("name="+name+" .*flags=b")
	testutil.Eventually(h.t, line+" blocks", func() bool { return blocked.MatchString(observer.line("CLIENT LIST")) })
	return w
}

func TestBlockingPop_WakesOnAWriteAtAnotherServer(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.peer().open()
	for _, test := range [][3]string{
		{"BLPOP a b 0", "RPUSH b 1", `["b" "1"]`},
		{"BLMOVE a b LEFT LEFT 0", "RPUSH a 1", `"1"`},
		{"BLMPOP 0 1 a LEFT COUNT 2", "RPUSH x 1 2; RENAME x a", `["a" ["1" "2"]]`},
		{"BZPOPMAX a a 0", "ZADD a 1 x 2 y", `["a" "y" "2"]`},
		{"BRPOP a 0", "ZADD a 1 x; DEL a; RPUSH a 1", `["a" "1"]`},
		{"BRPOPLPUSH a b 0", "SET b x; RPUSH a 1", "-WRONGTYPE …"},
		{"BLPOP sess:a 0", "RPUSH sess:a 1", `["sess:a" "1"]`},
	} {
		w.line("FLUSHALL")
		waiter := h.block(test[0] + "\r\nPING")
		w.play("…", strings.Split(test[1], "; ")...)
		waiter.expect(test[2], "+PONG")
	}
}

func TestBlockingPop_ServesInOrderOfArrival(t *testing.T) {
	t.Parallel()
	h := start(t)
	waiters := []*wire{h.block("BLPOP q 0"), h.block("BLPOP x q 0"), h.block("BLPOP q 0"), h.open()}
	waiters[3].send("RPUSH q 0 1 2 3\r\nBLPOP q 0\r\n")
	waiters[3].expect(":4")
	for i, w := range waiters {
		w.expect(fmt.Sprintf(`["q" "%d"]`, i))
	}
}

func TestBlockingPop_ServesInOrderOnALaggingNode(t *testing.T) {
	t.Parallel()
	h := start(t)
	follower, pusher := h.peer(), h.open()
	follower.lagging.Store(true)
	for range 10 {
		first, second := follower.block("BLPOP q 0"), follower.open()
		pusher.play(":2", "RPUSH q 1 2")
		second.play(`["q" "2"]`, "BLPOP q 0")
		first.expect(`["q" "1"]`)
	}
}

func TestBlockingPop_TimesOutWithoutWriting(t *testing.T) {
	t.Parallel()
	h := start(t)
	w, applied, begin := h.open(), h.node.Log.AppliedIndex(), time.Now()
	w.play("null array", "BLPOP q 0.05")
	if elapsed, entries := time.Since(begin), h.node.Log.AppliedIndex()-applied; elapsed < 50*time.Millisecond ||
		entries > 0 {
		t.Errorf("returned after %v and %d log entries", elapsed, entries)
	}
	w.play("[null array]", "MULTI", "BLPOP q 0", "EXEC")
	w.play("null array", "BLPOP q 1e-400")
}

// Command.Timeout is not metered. The test is not parallel, because it changes the command table.
func TestBlockingPop_ParsesTimeoutOnlyAfterChargedAttempt(t *testing.T) {
	var calls atomic.Int32
	pop := keyspace.Lookup("blpop")
	parse := pop.Timeout
	t.Cleanup(func() { pop.Timeout = parse })
	pop.Timeout = func(args []string) (time.Duration, error) {
		calls.Add(1)
		return parse(args)
	}
	w := start(t).open()
	w.play("-ERR timeout is not a float…", "BLPOP q x")
	w.play(`["q" "1"]`, "RPUSH q 1", "BLPOP q 1")
	w.play("null array", "BLPOP q 0.01")
	if got := calls.Load(); got != 1 {
		t.Errorf("the connection parsed %d timeouts, want only that of the pop that found nothing", got)
	}
}

func TestBlockingPop_SkipsDisconnectedClients(t *testing.T) {
	t.Parallel()
	h := start(t)
	gone, next, w := h.block("BLPOP q 0"), h.block("BLPOP q 0"), h.open()
	gone.send(strings.Repeat("PING\r\n", 5000))
	gone.Close()
	w.await("…blocked_clients:1…", "INFO clients")
	w.play(":1", "RPUSH q job")
	next.expect(`["q" "job"]`)
}

func TestBlockingPop_DeliversEachElementOnce(t *testing.T) {
	t.Parallel()
	const workers, each = 8, 50
	h := start(t)
	servers, producer := []*fixture{h, h.peer()}, h.open()
	var clients sync.WaitGroup
	var seen sync.Map
	for i := range workers {
		w := servers[i%2].open()
		clients.Go(func() {
			for range each {
				got := w.line("BLPOP q0 q1 0")
				if _, twice := seen.LoadOrStore(got, true); twice || got[0] != '[' {
					t.Errorf("got %s, twice: %v", got, twice)
				}
			}
		})
	}
	for i := range workers * each {
		producer.play(":…", fmt.Sprintf("RPUSH q%d %d", i%2, i))
	}
	clients.Wait()
}

func TestBlockingPop_DeliversMessagesMeanwhile(t *testing.T) {
	t.Parallel()
	h := start(t)
	waiter, w := h.block("HELLO 3\r\nSUBSCRIBE news\r\nBLPOP q 0"), h.open()
	w.play(":1", "PUBLISH news x")
	waiter.expect("{…", `>["subscribe" "news" :1]`, `>["message" "news" "x"]`)
	w.play(":1", "RPUSH q job")
	waiter.expect(`["q" "job"]`)
}

func TestBlockingPop_EndsWithTheKey(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.block("BLPOP q 0")
	h.deleteApplication()
	w.expect("-NOAUTH …")
}

func TestBlockingPop_TimeoutWakesNoOtherClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := redis.DefaultConfig()
		config.SubscriptionLease = time.Hour // its renewals wake blocked clients
		h, first := openPipe(t, config)
		second := h.openPipe()
		first.send("BLPOP q 1\r\n")
		synctest.Wait()
		second.send("BLPOP q 0\r\n")
		synctest.Wait()
		before := h.execs.Load()
		first.expect("null array")
		time.Sleep(time.Second) // simulated; a woken client first probes its socket
		if attempts := h.execs.Load() - before; attempts != 1 {
			t.Errorf("the timeout has caused %d attempts, want only that of its own client", attempts)
		}
		first.play(":1", "RPUSH q element")
		second.expect(`["q" "element"]`)
	})
}
