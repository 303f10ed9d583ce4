package redis_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestHeapGaps_CloseConnectionsThatCanRetainThem(t *testing.T) {
	t.Parallel()
	const gapBytes = 8 << 20 // about 1,000 spans
	var names []string
	for i := range 600 {
		names = append(names, fmt.Sprint("name", i))
	}
	with := func(command string) []string { return append([]string{command}, names...) }
	for name, hold := range map[string]func(*wire){
		"queued commands": func(w *wire) { w.play("+QUEUED", "MULTI", strings.Join(with("DEL"), " ")) },
		"watches":         func(w *wire) { w.play("+OK", strings.Join(with("WATCH"), " ")) },
		"subscriptions": func(w *wire) {
			w.send(encode(with("SUBSCRIBE")...))
			for range names {
				w.expect("…subscribe…")
			}
		},
		"subscriptions before a blocking command": func(w *wire) {
			w.play("…server…", "HELLO 3")
			w.send(encode(with("SUBSCRIBE")...) + encode("BLPOP", "list", "0"))
			for range names {
				w.expect("…subscribe…")
			}
		},
		"keys of a blocking pop": func(w *wire) { w.send(encode(append(with("BLPOP"), "0")...)) },
		"keys of a blocking read": func(w *wire) {
			ids := slices.Repeat([]string{"$"}, len(names)/2)
			w.send(encode(slices.Concat([]string{"XREAD", "BLOCK", "0", "STREAMS"}, names[:len(ids)], ids)...))
		},
		"unfinished command": func(w *wire) { w.send(strings.TrimSuffix(encode(with("DEL")...), "\r\n")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var gaps, polls atomic.Int64
			h := start(t, func(c *redis.Config) {
				c.ReadTimeout = time.Hour
				c.HeapGapBytes = func() int64 {
					defer polls.Add(1)
					return gaps.Load()
				}
			})
			large, small, other := h.open(), h.open(), h.otherApplication().open()
			small.play("+QUEUED", "MULTI", "SET k v")
			other.play("+QUEUED", "MULTI", "SET k v")
			hold(large)

			gaps.Store(100 * gapBytes) // these have another cause
			want := polls.Load() + 3
			testutil.Eventually(t, "a complete poll", func() bool { return polls.Load() >= want })
			h.wantExceeded("shop", "buffers", 0)

			gaps.Store(gapBytes)
			large.expect(closed)
			small.play("[+OK]", "EXEC")
			other.play("[+OK]", "EXEC")
			h.wantExceeded("shop", "buffers", 1)
		})
	}
}

func TestHeapGaps_CloseSubscriberWithManyPendingMessages(t *testing.T) {
	t.Parallel()
	const gapBytes = 8 << 20
	synctest.Test(t, func(t *testing.T) {
		var gaps atomic.Int64
		config := redis.DefaultConfig()
		config.HeapGapBytes = gaps.Load
		noWriteTimeout(&config)
		h, publisher := openPipe(t, config)
		slow, fast := h.openPipe(), h.openPipe()
		slow.line("SUBSCRIBE news")
		fast.line("SUBSCRIBE news")
		publish := func(wantReceivers string) {
			t.Helper()
			publisher.play(wantReceivers, "PUBLISH news x")
			fast.expect(`["message" "news" "x"]`)
		}
		for range 200 {
			publish(":2")
		}
		gaps.Store(100 * gapBytes) // these have another cause
		time.Sleep(time.Second)
		publish(":2")
		gaps.Store(gapBytes)
		time.Sleep(time.Second)
		publish(":1")
		h.wantExceeded("shop", "buffers", 1)
	})
}

func TestHeapGaps_CloseConnectionThatReadsSlowly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var gaps atomic.Int64
		config := redis.DefaultConfig()
		config.HeapGapBytes = gaps.Load
		_, w := openPipe(t, config)
		read, _ := w.hugeRead()
		w.play("+OK", "WATCH a b c d e f g h")
		w.send(strings.Repeat(read+"\r\n", 3))
		gaps.Store(64 << 10)
		began := time.Now()
		for time.Since(began) < time.Minute {
			if _, err := w.replies.Discard(64 << 10); err != nil {
				break
			}
			time.Sleep(500 * time.Millisecond)
		}
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("the connection lasted %v of simulated time", took)
		}
	})
}
