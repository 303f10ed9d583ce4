package redis_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// failCall makes the nth call of Exec from now on return err.
func (f *faults) failCall(n int64, err error) {
	var calls atomic.Int64
	f.before.Store(new(func(context.Context) error {
		if calls.Add(1) == n {
			return err
		}
		return nil
	}))
}

func TestGoRedis_RepeatsNoWriteOfPipeline(t *testing.T) {
	t.Parallel()
	h := start(t)
	ctx, c := t.Context(), h.goRedis(3)
	must[string](t)(c.Ping(ctx).Result())
	h.failCall(1, fairqueue.ErrOverloaded("writes"))
	p := c.Pipeline()
	p.Set(ctx, "k", "v", 0)
	incr := p.Incr(ctx, "n")
	if _, err := p.Exec(ctx); err == nil || incr.Val() != 1 {
		t.Errorf("got the counter %d and %v, want 1 and the rejection of SET", incr.Val(), err)
	}
}

func TestPipeline_GetsLoadingOnlyIfReplayIsSafe(t *testing.T) {
	t.Parallel()
	const loading, rejected = "-LOADING …", "-REJECTED …"
	overloaded := fairqueue.ErrOverloaded("writes")
	for pipeline, test := range map[string]struct {
		call    int64
		err     error
		replies []string
	}{
		"INCR n; EXISTS n":              {1, overloaded, []string{loading, ":0"}},
		"EXISTS n; INCR n":              {1, overloaded, []string{rejected, ":1"}},
		"INCR n; INCR n":                {1, contract.ErrNoQuorum(), []string{loading, loading}},
		"INCR n; PING; EXISTS n":        {2, overloaded, []string{":1", "+PONG", rejected}},
		"INCR n; PING; INCR n":          {1, overloaded, []string{rejected, "+PONG", ":1"}},
		"EXISTS n; PING; INCR n":        {2, overloaded, []string{":0", "+PONG", loading}},
		"INCR n; BLPOP q 1":             {2, overloaded, []string{":1", rejected}},
		"BLPOP q 1":                     {1, overloaded, []string{loading}},
		"MULTI; INCR n; INCR n; EXEC":   {1, overloaded, []string{"+OK", "+QUEUED", "+QUEUED", loading}},
		"EXISTS n; MULTI; INCR n; EXEC": {1, overloaded, []string{rejected, "+OK", "+QUEUED", "[:1]"}},
	} {
		t.Run(pipeline, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { // in real time, a slow reply makes the node read the pipeline ahead
				h, w := openPipe(t, redis.DefaultConfig())
				w.play("+OK", "SET earlier pipeline")
				h.failCall(test.call, test.err)
				w.repeat(1, strings.ReplaceAll(pipeline, "; ", "\r\n")+"\r\n", test.replies...)
			})
		})
	}
}

func TestPipeline_ContinuesBeyondFullRead(t *testing.T) {
	t.Parallel()
	h, w := openPipe(t, redis.DefaultConfig())
	h.failCall(1, fairqueue.ErrOverloaded("writes"))
	set := "SET k " + strings.Repeat("v", resp.BufferSize-len("SET k \r\n")) + "\r\n"
	w.repeat(1, set+"INCR n\r\n", "-REJECTED …", ":1")
}

// With hiredis, redis-py sends a command of this size separately from the rest of its pipeline.
var longSet = encode("SET", "k", strings.Repeat("v", 6001))

func TestPipeline_ContinuesAroundLongPart(t *testing.T) {
	t.Parallel()
	const loading, rejected = "-LOADING …", "-REJECTED …"
	const incr, get = "INCR n\r\n", "GET n\r\n"
	longRead := encode("EXISTS", strings.Repeat("k", 6001))
	session := encode("SET", "k", strings.Repeat("v", 1100))
	for name, test := range map[string]struct {
		parts   []string
		call    int64
		replies [][]string
	}{
		"long part first":      {[]string{longSet, incr}, 1, [][]string{{rejected}, {":1"}}},
		"long part last":       {[]string{incr, longSet}, 2, [][]string{{":1"}, {rejected}}},
		"after long part":      {[]string{longSet, get}, 2, [][]string{{"+OK"}, {rejected}}},
		"after long read":      {[]string{incr, longRead, get}, 3, [][]string{{":1"}, {":0"}, {rejected}}},
		"after one TLS record": {[]string{session + incr, incr}, 2, [][]string{{"+OK", ":1"}, {rejected}}},
		"two short parts":      {[]string{longSet, incr, incr}, 3, [][]string{{"+OK"}, {":1"}, {loading}}},
		"ordinary sessions":    {[]string{session, session}, 2, [][]string{{"+OK"}, {loading}}},
		"ordinary transaction": {
			[]string{"MULTI\r\n" + session + incr + "EXEC\r\n"}, 1, [][]string{{"+OK", "+QUEUED", "+QUEUED", loading}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { // in real time, a slow reply makes the node read the next part ahead
				h, w := openPipe(t, redis.DefaultConfig())
				h.failCall(test.call, fairqueue.ErrOverloaded("writes"))
				for i, part := range test.parts {
					w.repeat(1, part, test.replies[i]...)
				}
			})
		})
	}
}

func TestPipeline_RunsNoLateWriteAfterLoading(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t, redis.DefaultConfig())
		w.play("+OK", "SET session v")
		h.failCall(1, fairqueue.ErrOverloaded("writes"))
		w.play("-LOADING …", "INCR n")
		w.repeat(1, longSet, "-REJECTED …")
		w.repeat(1, "INCR n\r\nDEL session\r\nEXISTS n k\r\n", "-REJECTED …", ":1", ":0")
		w.repeat(1, longSet, "-REJECTED …")
		time.Sleep(2 * time.Second)
		w.repeat(1, longSet, "+OK")
	})
}

func TestGoRedis_RepeatsShedSubscription(t *testing.T) {
	t.Parallel()
	h := start(t)
	h.failCall(1, fairqueue.ErrOverloaded("writes"))
	subscription := h.goRedis(3).Subscribe(t.Context(), "news")
	defer subscription.Close()
	messages := subscription.Channel()
	testutil.Eventually(t, "a second attempt", func() bool { return h.execs.Load() > 1 })
	publisher := h.open()
	testutil.Eventually(t, "a message", func() bool {
		publisher.line("PUBLISH news text")
		return len(messages) > 0
	})
}

func TestWatch_OnlyImmediateRetryReplacesShedOne(t *testing.T) {
	t.Parallel()
	for next, want := range map[string]string{
		"WATCH k": "[:1]", "WATCH other": "-EXECABORT …", "GET k; WATCH k": "-EXECABORT …",
	} {
		h := start(t)
		w := h.open()
		h.failCall(1, fairqueue.ErrOverloaded("writes"))
		w.play("-LOADING …", "WATCH k")
		w.play("+OK", strings.Split(next, "; ")...)
		w.play(want, "MULTI", "INCR k", "EXEC")
	}
}

func TestPipeline_DoesNotContinueInWrongDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // in real time, a slow reply makes the node read the last command ahead
		h, w := openPipe(t, redis.DefaultConfig())
		w.play("+OK", "SET kept v")
		h.failCall(1, fairqueue.ErrOverloaded("writes"))
		w.repeat(1, "MULTI\r\nSELECT 1\r\nSET k v\r\nEXEC\r\nFLUSHDB\r\n",
			"+OK", "+QUEUED", "+QUEUED", "-REJECTED …", "-REJECTED …")
		w.play(":1", "EXISTS kept")
	})
}

// Redis would have run each of these transactions, and so would have deleted the key of another database.
func TestPipeline_DoesNotContinueInWrongDatabaseAfterExecAbort(t *testing.T) {
	t.Parallel()
	const aborted, rejected = "-EXECABORT …", "-REJECTED an earlier SELECT …"
	for name, test := range map[string]struct {
		shed, transaction string
		replies           []string
	}{
		"late write": {"INCR n", "SELECT 1\r\n" + longSet, []string{"+OK", "+QUEUED", "+QUEUED", aborted, rejected}},
		"shed WATCH": {"WATCH n", "SELECT 1\r\n", []string{"+OK", "+QUEUED", aborted, rejected}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h, w := openPipe(t, redis.DefaultConfig())
				w.play("+OK", "SET kept v")
				h.failCall(1, fairqueue.ErrOverloaded("writes"))
				w.play("-LOADING …", test.shed)
				w.repeat(1, "MULTI\r\n"+test.transaction+"EXEC\r\nDEL kept\r\n", test.replies...)
				w.play("+OK", "SELECT 0")
				w.play(":1", "EXISTS kept")
			})
		})
	}
}

func TestPipeline_DoesNotContinueInWrongDatabaseAfterFullBuffers(t *testing.T) {
	t.Parallel()
	for name, selects := range map[string][2]string{
		"SELECT first": {"SELECT 1", "PING"}, "SELECT last": {"PING", "SELECT 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := start(t, smallBudget).open()
			w.play("+OK", "MULTI")
			w.play("+QUEUED", selects[0])
			for queued := 0; w.line(fmt.Sprintf("SET k %010000d", 0)) == "+QUEUED"; queued++ {
				if queued == 200 {
					t.Fatal("the transaction exceeds the budget")
				}
			}
			w.play("+QUEUED", selects[1])
			w.repeat(1, "EXEC\r\nDEL k\r\n", "-EXECABORT …", "-REJECTED an earlier SELECT …")
		})
	}
}

func TestPipeline_ContinuesAfterSyntaxErrorInTransactionAsInRedis(t *testing.T) {
	t.Parallel()
	w := start(t).open()
	w.play("+OK", "SET k v")
	w.repeat(1, "MULTI\r\nSELECT 1\r\nGET\r\nEXEC\r\nDEL k\r\n", "+OK", "+QUEUED", "-ERR …", "-EXECABORT …", ":1")
}

func TestPipeline_DoesNotContinueInWrongDatabaseInLaterPart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t, redis.DefaultConfig())
		h.failCall(1, fairqueue.ErrOverloaded("writes"))
		w.repeat(1, "MULTI\r\nSELECT 1\r\n"+longSet+"EXEC\r\n", "+OK", "+QUEUED", "+QUEUED", "-REJECTED …")
		w.repeat(2, longSet, "-REJECTED an earlier SELECT …")
		w.play("+OK", "AUTH "+h.secret.Reveal())
		w.repeat(1, longSet, "-REJECTED an earlier SELECT …")
		w.play("+OK", "SELECT 1")
		w.repeat(1, longSet, "+OK")
	})
}
