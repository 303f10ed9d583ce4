package redis_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestOutput_TakesTurnsByItsSize(t *testing.T) {
	t.Parallel()
	h := start(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	c, value := h.open(), strings.Repeat("x", 1<<20)
	c.do("SET", "large", value)
	if got := turns.Load(); got != 0 {
		t.Errorf("short replies took %d turns", got)
	}
	c.do("GET", "large")
	if got := turns.Load(); got != 8 {
		t.Errorf("1 MiB took %d turns, want 8", got)
	}
}

func TestConnectionCommands_TakeTurnsByTheirNumber(t *testing.T) {
	t.Parallel()
	h := start(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	c := h.open()
	for range 640 {
		c.do("PING")
	}
	if got := turns.Load(); got < 9 || got > 11 {
		t.Errorf("640 commands took %d turns, want one for every 64", got)
	}
}

func TestUnsubscribe_TakesTurnsByItsNames(t *testing.T) {
	t.Parallel()
	const names = 2500 // their replies alone are too short for a turn
	h := start(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	c := h.open()
	c.do(append([]string{"UNSUBSCRIBE"}, make([]string, names)...)...)
	for range names - 1 {
		c.expect(`["unsubscribe" "" :0]`)
	}
	if got := turns.Load(); got < 2 {
		t.Errorf("%d names took %d turns, want at least 2", names, got)
	}
}

// The keyspace executes a script apart from its neighbours, as it does a command that it rejects.
func TestPipeline_TakesTurnForEachFurtherPart(t *testing.T) {
	t.Parallel()
	h := start(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	c := h.open()
	c.send("GET k\r\nEVAL return 0\r\nGET k\r\n")
	for range 3 {
		c.expect("null")
	}
	if got := turns.Load(); got != 2 {
		t.Errorf("three parts took %d turns, want 2", got)
	}
}

func TestInput_OfCrowdTakesTurns(t *testing.T) {
	t.Parallel()
	h := start(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	other, first := h.otherApplication().open(), h.open()
	for range 127 {
		h.open()
	}
	first.do("PING")
	if got := turns.Load(); got != 0 {
		t.Errorf("128 connections took %d turns", got)
	}
	h.open()
	turns.Store(0)
	first.do("PING")
	other.do("PING")
	if got := turns.Load(); got != 1 {
		t.Errorf("got %d turns, want one for the crowd and none for the other application", got)
	}
}

func TestReset_KeepsTakingTurnsOfApplication(t *testing.T) {
	t.Parallel()
	h := start(t)
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	c := h.open()
	const logins = 5
	c.send(strings.Repeat("RESET\r\nAUTH "+h.secret.Reveal()+"\r\n", logins) + "RESET\r\n")
	for range logins {
		c.expect("+RESET", "+OK")
	}
	c.expect("+RESET")
	if got := turns.Swap(0); got < logins {
		t.Errorf("%d further logins took %d turns", logins, got)
	}
	c.play("-NOAUTH …", "PING")
	if got := turns.Load(); got != 1 {
		t.Errorf("a command after RESET took %d turns, want 1", got)
	}
	c.send("DEL" + strings.Repeat(" k", 16) + "\r\n")
	c.expect("-ERR Protocol error: unauthenticated multibulk length", closed)
}

// startWithCrowd opens as many connections as need no turns, and counts the server's turns.
func startWithCrowd(t *testing.T) (*fixture, *atomic.Int64) {
	t.Helper()
	h := start(t, func(c *redis.Config) { c.SubscriptionLease = time.Hour }) // its renewals wake blocked clients
	var turns atomic.Int64
	h.server.SetYield(func() { turns.Add(1) })
	for range 128 {
		h.open()
	}
	return h, &turns
}

func TestBlocking_WakeUpInCrowdTakesTurn(t *testing.T) {
	t.Parallel()
	h, turns := startWithCrowd(t)
	c := h.open()
	for _, command := range []string{"BLPOP jobs 0.5", "XREAD BLOCK 500 STREAMS log $"} {
		turns.Store(0)
		c.play("null array", command)
		if got := turns.Load(); got < 2 {
			t.Errorf("%s: got %d turns, want one for the input and one for the timeout", command, got)
		}
	}
}

func TestBlocking_InputAndDisconnectInCrowdTakeTurns(t *testing.T) {
	t.Parallel()
	h, turns := startWithCrowd(t)
	observer, c := h.open(), h.open()
	c.send("BLPOP jobs 0\r\n")
	testutil.Eventually(t, "the pop to block", func() bool {
		return strings.Contains(observer.line("INFO clients"), "blocked_clients:1")
	})
	turns.Store(0)
	c.send("P")
	testutil.Eventually(t, "the turn of the input", func() bool { return turns.Load() == 1 })
	_ = c.Close()
	testutil.Eventually(t, "that of the disconnect", func() bool { return turns.Load() == 2 })
}

func TestDisconnect_OfCrowdTakesTurn(t *testing.T) {
	t.Parallel()
	h, turns := startWithCrowd(t)
	last := h.open()
	turns.Store(0)
	_ = last.Close()
	testutil.Eventually(t, "the disconnect takes a turn", func() bool { return turns.Load() == 1 })
}

// The node is so busy that no turn ends. Another application still gets a turn.
func TestOutput_SubscribersWaitOutsideTheRunQueue(t *testing.T) {
	t.Parallel()
	h := start(t)
	var runnable atomic.Int64
	busy := make(chan struct{})
	resume := sync.OnceFunc(func() { close(busy) })
	defer resume()
	share := (runtime.GOMAXPROCS(0) + 1) / 2
	h.server.SetYield(func() {
		runnable.Add(1)
		<-busy
	})
	publish := func(f *fixture, count, wantRunnable int) (subscribers []*wire) {
		for range count {
			subscriber := f.open()
			subscriber.line("SUBSCRIBE news")
			subscribers = append(subscribers, subscriber)
		}
		f.open().do("PUBLISH", "news", "hello")
		testutil.Eventually(t, "the subscribers to take turns", func() error {
			if got := runnable.Load(); got != int64(wantRunnable) {
				return fmt.Errorf("%d are runnable, want %d", got, wantRunnable)
			}
			return nil
		})
		return subscribers
	}
	shop := publish(h, share+10, share)
	blog := publish(h.otherApplication(), 1, share+1)
	resume()
	for _, subscriber := range append(shop, blog...) {
		subscriber.expect(`["message" "news" "hello"]`)
	}
}
