package redis_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// smallBudget gives an application 1 MiB.
func smallBudget(c *redis.Config) { c.MaxCommandBytes, c.MaxHeldBytes = 1<<20, 2<<20 }

func noWriteTimeout(c *redis.Config) { c.WriteTimeout = time.Hour }

func TestBudget_BoundsEachKindOfState(t *testing.T) {
	t.Parallel()
	for command, test := range map[string]struct{ first, last, want string }{
		"SET k":     {"MULTI", "EXEC", "-EXECABORT …"},
		"WATCH":     {"PING", "MULTI; SET k v; EXEC", "-EXECABORT …"},
		"SUBSCRIBE": {"PING", "RESET", "+RESET"},
	} {
		w, accepted := start(t, smallBudget).open(), 0
		w.line(test.first)
		for accepted < 200 && !strings.HasPrefix(w.line(fmt.Sprintf("%s %010000d", command, accepted)), "-OOM ") {
			accepted++
		}
		if accepted < 90 || accepted > 105 {
			t.Errorf("%s: accepted %d times 10 kB, want about 1 MiB", command, accepted)
		}
		w.play(test.want, strings.Split(test.last, "; ")...)
	}
}

// A key of a few bytes costs a blocked client a queue entry of hundreds.
func TestBudget_ChargesEachKeyOfBlockedClients(t *testing.T) {
	t.Parallel()
	const (
		keys      = 200
		uncharged = 8 << 10 // of each connection
	)
	var names strings.Builder
	for i := range keys {
		fmt.Fprintf(&names, " k%d", i)
	}
	for name, test := range map[string]struct {
		command     string
		bytesPerKey float64
	}{
		"BLPOP": {"BLPOP" + names.String() + " 0", 192},
		"XREAD": {"XREAD BLOCK 0 STREAMS" + names.String() + strings.Repeat(" $", keys), 512},
	} {
		h := start(t)
		blocked := h.block(test.command)
		if got, want := h.held(), keys*test.bytesPerKey-uncharged; got < want {
			t.Errorf("%s: charged %v bytes, want at least %v", name, got, want)
		}
		blocked.Close()
		testutil.Eventually(t, name+" releases its bytes", func() bool { return h.held() == 0 })
	}
}

// A pipelined command of a few bytes takes about a kilobyte until its reply.
func TestBudget_ShortensBatchesOfPipelines(t *testing.T) {
	t.Parallel()
	const connections, commands, freeCommands, budgetCommands = 40, 400, 9, 1024
	h := start(t, smallBudget)
	var wires []*wire
	for range connections {
		wires = append(wires, h.open())
	}
	execs, executed := h.execs.Load(), h.commands.Load()
	_, release := h.hold()
	for _, w := range wires {
		w.send(strings.Repeat("DBSIZE\r\n", commands))
	}
	testutil.Eventually(t, "all connections wait", func() bool { return h.execs.Load()-execs >= connections })
	if got, limit := h.commands.Load()-executed, int64(budgetCommands+connections*freeCommands); got > limit {
		t.Errorf("%d commands wait in batches, want at most %d", got, limit)
	}
	close(release)
	for _, w := range wires {
		w.expect(slices.Repeat([]string{":0"}, commands)...)
	}
}

func TestBudget_IsolatesApplications(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget)
	hog, w, large := h.open(), h.open(), "SET k "+strings.Repeat("x", 900<<10)
	hog.play("+QUEUED", "MULTI", large)
	w.play("-OOM …", large)
	h.awaitIncident(session.IncidentBuffersFull, "")
	if log := h.log.String(); !strings.Contains(log, `connection buffers is full" application=shop`) {
		t.Errorf("the log does not name the application:\n%s", log)
	}
	w.play("+OK", "SET k small")
	h.otherApplication().open().play("+OK", "SET k "+strings.Repeat("x", 500<<10))
	h.wantExceeded("shop", "buffers", 1)
	hog.Close()
	w.await("+OK", large)
}

func TestBudget_LeavesMemoryForOneMoreApplication(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget)
	for _, name := range []string{"a", "b", "c"} {
		hog := h.withApplication(session.Application{Name: name}).open()
		for n := 0; hog.line(fmt.Sprintf("WATCH %010000d", n)) == "+OK"; {
			n++
		}
	}
	h.open().play("+OK", "SET k "+strings.Repeat("x", 100<<10))
}

func TestOversizedCommand_IsSkippedAndReported(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget)
	w := h.open()
	w.play("-TOOLARGE …", "SET k v", "MULTI", "DEL k", "SET k "+strings.Repeat("x", 3<<20)+" EX 10")
	w.play("-EXECABORT …", "EXEC")
	w.play("-TOOLARGE …", "DEL"+strings.Repeat(" k", 100_000))
	w.play(`"v"`, "GET k")
	h.awaitIncident(session.IncidentTooLarge, "SET")
}

// requestHugeReply requests 20 MB, more than the socket buffers take, and waits for the first byte.
func (w *wire) requestHugeReply() (want string) {
	read, want := w.hugeRead()
	w.send(read + "\r\n")
	w.replies.Peek(1)
	return want
}

func TestSlowReader_DelaysNoOtherClient(t *testing.T) {
	t.Parallel()
	h := start(t, noWriteTimeout)
	slow, w := h.open(), h.open()
	want := slow.requestHugeReply()
	w.play(`"v"`, "SET k v", "GET k")
	w.play(":0", "HSET h f "+strings.Repeat("y", 1<<20))
	if held := h.held(); held < 19e6 {
		t.Errorf("the unsent reply is charged with %v bytes", held)
	}
	slow.expect(want)
}

func TestSlowReader_IsClosedEarlyOverBudget(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget, func(c *redis.Config) { c.WriteTimeout = waitLimit + 5*time.Second })
	h.open().requestHugeReply()
	h.open().await("…connected_clients:1…", "INFO clients")
	if log := h.log.String(); !strings.Contains(log, `does not read the replies in time" application=shop`) {
		t.Errorf("the log does not name the application:\n%s", log)
	}
}

func TestSlowReaders_AreClosedAtOnceFarOverBudget(t *testing.T) {
	t.Parallel()
	// One reply of 20 MB exceeds the application's share and half of the budget, but not all of it.
	h := start(t, smallBudget, noWriteTimeout, func(c *redis.Config) { c.MaxHeldBytes = 32 << 20 })
	first := h.open()
	want := first.requestHugeReply()
	h.open().requestHugeReply()
	h.open().await("…connected_clients:2…", "INFO clients")
	h.wantExceeded("shop", "replies", 1)
	first.expect(want)
}

// hugeRead stores a value, and returns a command whose reply exceeds smallBudget.
func (w *wire) hugeRead() (command, want string) {
	value := strings.Repeat("x", 20_000)
	w.do("HSET", "h", "f", value)
	return "HMGET h" + strings.Repeat(" f", 1000), "[" + strings.Repeat(` "`+value+`"`, 1000)[1:] + "]"
}

func noRequestTimeout(c *redis.Config) { c.RequestTimeout = time.Hour }

func TestReports_DoNotWaitWithRepliesOverBudget(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget, noWriteTimeout, noRequestTimeout)
	w := h.open()
	read, want := w.hugeRead()
	wantReport := func(prefix string) {
		t.Helper()
		w.play("+QUEUED", "MULTI", "INFO", read)
		if got := w.line("EXEC"); !strings.HasPrefix(got, "["+prefix) || !strings.HasSuffix(got, want+"]") {
			t.Errorf("got %.100s, want %s and the values", got, prefix)
		}
	}
	wantReport(`"# Server`)
	h.server.HoldReportSlot(t, "shop")
	wantReport("-REJECTED") // the transaction has run, so the client must not repeat it
}

func TestTransaction_SkipsConnectionCommandsAfterWriteDeadline(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget, noWriteTimeout)
	h.open().requestHugeReply()
	w, observer := h.open(), h.open()
	read, _ := w.hugeRead()
	w.play("+QUEUED", "MULTI", read, "ECHO unread")
	w.send("EXEC\r\n")
	observer.await("…connected_clients:2…", "INFO clients")
	if stats := observer.line("INFO commandstats"); strings.Contains(stats, "cmdstat_echo") {
		t.Errorf("ECHO has run for a closed connection: %s", stats)
	}
}

func TestSlowSubscriber_IsClosedAlone(t *testing.T) {
	t.Parallel()
	h := start(t, smallBudget, noWriteTimeout)
	slow, fast, publisher := h.open(), h.open(), h.open()
	slow.line("SUBSCRIBE news")
	fast.line("SUBSCRIBE news")
	for i, receivers := 0, ""; receivers != ":1" && !t.Failed(); i++ {
		if i == 2000 {
			t.Fatal("the slow subscriber is 100 MB behind")
		}
		message := fmt.Sprintf("%050000d", i)
		receivers = publisher.do("PUBLISH", "news", message)
		fast.expect(`["message" "news" "` + message + `"]`)
	}
	fast.play(`["pong" ""]`, "PING")
}
