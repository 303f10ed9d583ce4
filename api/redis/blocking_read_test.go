package redis_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestBlockingRead_WakesAllReaders(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.peer().open()
	for _, key := range []string{"s", "sess:s"} {
		w.play(`"1-0"`, "XADD "+key+" 1 old entry")
		later := h.block("XREAD BLOCK 0 STREAMS " + key + " 3")
		readers := []*wire{
			h.block("XREAD BLOCK 0 STREAMS " + key + " $"), h.block("XREAD BLOCK 0 STREAMS other " + key + " $ 1"),
		}
		w.play("…", "MULTI", "XADD "+key+" 2 a b", "XADD "+key+" 3 c d", "EXEC")
		for _, r := range readers {
			r.expect(`[["` + key + `" [["2-0" ["a" "b"]] ["3-0" ["c" "d"]]]]]`)
		}
		w.play(`"4-0"`, "XADD "+key+" 4 e f")
		later.expect(`[["` + key + `" [["4-0" ["e" "f"]]]]]`)
	}
}

func TestBlockingRead_WaitsForAnIDAfterTheLastOneAtArrival(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	w.play("…", "XADD s 1 a b", "XADD s 5 a b", "XDEL s 5")
	reader := h.block("XREAD BLOCK 0 STREAMS s $")
	w.play("…", "DEL s", "XADD s 4 a b", "SET s text")
	execs := h.execs.Load()
	h.inject(contract.KeyspaceEvent{Kind: contract.KeyspaceGap})
	testutil.Eventually(t, "the reader finds a string", func() bool { return h.execs.Load() >= execs+2 })
	w.play("…", "XADD t 5 a b", "XADD t 6 c d", "RENAME t s")
	reader.expect(`[["s" [["6-0" ["c" "d"]]]]]`)
}

// failAttempts makes calls of the service fail for lack of a quorum, and returns a function that waits for two.
func (h *fixture) failAttempts() (await func()) {
	failures := make(chan struct{}, 2)
	h.before.Store(new(func(context.Context) error {
		select {
		case failures <- struct{}{}:
		default:
		}
		return contract.ErrNoQuorum()
	}))
	return func() {
		testutil.Eventually(h.t, "the reader tries again", func() bool { return len(failures) == cap(failures) })
	}
}

func TestBlockingRead_OutlastsAnElection(t *testing.T) {
	t.Parallel()
	h := start(t)
	reader, late, w := h.block("XREAD BLOCK 0 STREAMS s $"), h.open(), h.peer().open()
	await := h.failAttempts()
	w.play(`"1-0"`, "XADD s 1 a b")
	await()
	h.fail(nil)
	reader.expect(`[["s" [["1-0" ["a" "b"]]]]]`)

	await = h.failAttempts()
	late.send("XREAD BLOCK 1 STREAMS s 0\r\n")
	await()
	h.fail(nil)
	late.expect(`[["s" [["1-0" ["a" "b"]]]]]`)
}

func TestBlockingRead_TimesOutWithoutAQuorum(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.RequestTimeout = time.Hour })
	w := h.open()
	var attempts atomic.Int32
	h.before.Store(new(func(ctx context.Context) error {
		if attempts.Add(1) == 1 {
			return nil
		}
		<-ctx.Done()
		return contract.ErrNoQuorum()
	}))
	w.play("null array", "XREAD BLOCK 300 STREAMS s $")
}

func TestBlockingRead_ReportsThatItNeverSawTheStream(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.RequestTimeout = 300 * time.Millisecond })
	w := h.open()
	h.fail(contract.ErrNoQuorum())
	w.play("-LOADING …", "XREAD BLOCK 1 STREAMS s 0")
}

func TestBlockingRead_TimesOutWithoutWriting(t *testing.T) {
	t.Parallel()
	h := start(t)
	w, applied := h.open(), h.node.Log.AppliedIndex()
	w.play("null array", "XREAD BLOCK 20 STREAMS s $", "XREAD STREAMS s $")
	if entries := h.node.Log.AppliedIndex() - applied; entries > 0 {
		t.Errorf("wrote %d log entries", entries)
	}
	w.play("[null array]", "MULTI", "XREAD BLOCK 0 STREAMS s $", "EXEC")
}

func TestBlockingRead_DeliversMessagesMeanwhile(t *testing.T) {
	t.Parallel()
	h := start(t)
	reader, w := h.block("HELLO 3\r\nSUBSCRIBE news\r\nXREAD BLOCK 0 STREAMS s $"), h.open()
	w.play(":1", "PUBLISH news x")
	reader.expect("{…", `>["subscribe" "news" :1]`, `>["message" "news" "x"]`)
	w.play(`"1-0"`, "XADD s 1 a b")
	reader.expect(`{"s" [["1-0" ["a" "b"]]]}`)
}

func TestBlockingRead_EndsWithTheConnectionOrTheKey(t *testing.T) {
	t.Parallel()
	h := start(t)
	gone, stays := h.block("XREAD BLOCK 0 STREAMS s $"), h.block("XREAD BLOCK 0 STREAMS s $")
	gone.Close()
	h.open().await("…blocked_clients:1…", "INFO clients")
	h.deleteApplication()
	stays.expect("-NOAUTH …")
}
