package redis_test

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/nodetest"
)

// pipeline sends commands in one packet and returns their replies.
func (w *wire) pipeline(lines ...string) []string {
	w.t.Helper()
	var all strings.Builder
	for _, line := range lines {
		all.WriteString(encode(strings.Fields(line)...))
	}
	w.send(all.String())
	replies := make([]string, len(lines))
	for i := range replies {
		replies[i] = w.receive()
	}
	return replies
}

// A pipeline reaches the cluster as one batch, and replies keep their order.
func TestPipeline_IsOneBatch(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	want := []string{
		"+OK", `"1"`, "-ERR wrong number of arguments for 'get' command", "-ERR unknown command 'NOPE'",
		"+OK", "+QUEUED", "+QUEUED", "[:2 :1]", "-ERR syntax error", `"2"`,
	}
	applied := h.node.Log.AppliedIndex()
	got := w.pipeline("SET a 1", "GET a", "GET", "NOPE", "MULTI", "INCR a", "EXPIRE a 9", "EXEC", "SET a x y", "GET a")
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if calls, entries := h.execs.Load(), h.node.Log.AppliedIndex()-applied; calls != 1 || entries != 1 {
		t.Errorf("%d calls and %d log entries, want one of each", calls, entries)
	}
}

// Requests and replies both exceed the socket buffers.
func TestPipeline_MayBeWrittenBeforeReading(t *testing.T) {
	t.Parallel()
	const n = 2000
	w := start(t).open()
	w.Conn.(*net.TCPConn).SetWriteBuffer(64 << 10)
	want := w.requestHugeReply()
	for i := range n {
		w.send(encode("ECHO", fmt.Sprintf("%01000d", i)))
	}
	w.expect(want)
	for i := 0; i < n && !t.Failed(); i++ {
		w.expect(fmt.Sprintf(`"%01000d"`, i))
	}
}

func TestPipeline_MayExceedTheLargestLogCommand(t *testing.T) {
	t.Parallel()
	lines := make([]string, 800)
	for i := range lines {
		lines[i] = fmt.Sprintf("SET sess:%d %015000d", i, i)
	}
	if got := slices.Compact(start(t).open().pipeline(lines...)); !slices.Equal(got, []string{"+OK"}) {
		t.Errorf("got %q", got)
	}
}

func TestMGet_HasABoundedReply(t *testing.T) {
	t.Parallel()
	w := start(t).open()
	w.play(`["x"`+strings.Repeat(" null", 5000)+"]", "SET sess:a x", "MGET sess:a"+strings.Repeat(" sess:b", 5000))
	w.play("-TOOLARGE …", "SET sess:a "+strings.Repeat("x", 60_000), "MGET"+strings.Repeat(" sess:a", 5000))
}

func TestPipeline_SpansBatches(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	big := strings.Repeat("x", 10_000)
	w.do("SET", "k", big)
	const n = 5000
	go func() { _, _ = io.WriteString(w, strings.Repeat(encode("GET", "k"), n)) }()
	for i := range n {
		if got := w.receive(); len(got) != len(big)+2 {
			t.Fatalf("reply %d has %d bytes", i, len(got))
		}
	}
	names := []string{"DEL"}
	for i := range 3000 {
		names = append(names, fmt.Sprintf("k%d", i))
		w.do("SET", names[i+1], "v")
	}
	if got := w.do(names...); got != ":3000" {
		t.Errorf("DEL of many: got %s", got)
	}
}

// Libraries write the same value, or the same TTL, in every request.
func TestUnchangedWrite_IsATouch(t *testing.T) {
	t.Parallel()
	const express = `{"cookie":{"originalMaxAge":1800000,"expires":"2026-12-18T02:18:%02d.104Z","httpOnly":true,"path":"/"},"n":%d}`
	scs := func(value string, ttl time.Duration) [][]string {
		end := fmt.Sprint(nodetest.Start().Add(ttl).UnixMilli())
		return [][]string{{"MULTI"}, {"SET", "scs:session:a", value}, {"PEXPIREAT", "scs:session:a", end}, {"EXEC"}}
	}
	for name, test := range map[string]struct {
		first, same, other [][]string
	}{
		"connect-redis": {
			[][]string{{"SET", "sess:a", fmt.Sprintf(express, 1, 1), "EX", "1800"}},
			[][]string{{"SET", "sess:a", fmt.Sprintf(express, 1, 1), "EX", "1800"}, {"EXPIRE", "sess:a", "1800"}},
			[][]string{{"SET", "sess:a", fmt.Sprintf(express, 9, 1), "EX", "1800"}},
		},
		"phpredis": {
			[][]string{{"SETEX", "PHPREDIS_SESSION:a", "1800", ""}},
			[][]string{{"SETEX", "PHPREDIS_SESSION:a", "1800", ""}, {"EXPIRE", "PHPREDIS_SESSION:a", "1800"}},
			[][]string{{"SETEX", "PHPREDIS_SESSION:a", "900", ""}},
		},
		"scs over redigo": {
			scs("gob", 30*time.Minute),
			scs("gob", 30*time.Minute+300*time.Millisecond),
			scs("gob2", 30*time.Minute),
		},
		"scs over go-redis": {
			[][]string{{"set", "scs:session:a", "gob", "px", "1799999"}},
			[][]string{{"set", "scs:session:a", "gob", "px", "1799180"}},
			[][]string{{"set", "scs:session:a", "gob", "px", "1700000"}},
		},
		"@mgcrea/fastify-session": {
			[][]string{{"HSET", "sess:a", "data", "{}", "expiry", "1797560333044"}, {"EXPIRE", "sess:a", "1800"}},
			[][]string{{"HSET", "sess:a", "expiry", "1797560333044"}, {"EXPIRE", "sess:a", "1800"}},
			[][]string{{"HSET", "sess:a", "expiry", "1797560334044"}, {"EXPIRE", "sess:a", "1799"}},
		},
		"by hand, after Redis' guide": {
			[][]string{{"HSET", "session:a", "user", "ann", "last_accessed_at", "1"}, {"EXPIRE", "session:a", "1800"}},
			[][]string{
				{"MULTI"}, {"HSET", "session:a", "last_accessed_at", "1"}, {"EXPIRE", "session:a", "1800"},
				{"HGETALL", "session:a"}, {"EXEC"},
			},
			[][]string{{"HSET", "session:a", "user", "bob"}},
		},
		"GETEX": {
			[][]string{{"SET", "sess:a", "v", "EX", "100"}},
			[][]string{{"GETEX", "sess:a", "EX", "100"}},
			[][]string{{"GETEX", "sess:a", "EX", "300"}},
		},
		"what is not there": {
			nil,
			[][]string{{"DEL", "rack:session:a"}, {"EXPIRE", "a", "10"}, {"HDEL", "a", "x"}},
			[][]string{{"SET", "a", "1"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t)
			w := h.open()
			send := func(commands [][]string) (entries uint64) {
				before := h.node.Log.AppliedIndex()
				for _, c := range commands {
					if got := w.do(c...); strings.HasPrefix(got, "-") {
						t.Fatalf("%q: got %s", c, got)
					}
				}
				return h.node.Log.AppliedIndex() - before
			}
			if got := send(test.first); got == 0 && len(test.first) > 0 {
				t.Error("the first write was not sent")
			}
			for range 2 {
				if got := send(test.same); got != 0 {
					t.Errorf("the same again wrote %d entries, want nothing", got)
				}
			}
			if got := send(test.other); got == 0 {
				t.Error("the change was not sent")
			}
		})
	}
}

func TestPipeline_SharesLogEntries(t *testing.T) {
	t.Parallel()
	h := start(t)
	for command, reply := range map[string]string{
		`EVAL "return redis.call('incr','n')" 0 %d`: ":%d",
		"SUBSCRIBE c%d": `["subscribe" "c%d" :%[1]d]`,
	} {
		const n = 60
		w, before, pipeline := h.open(), h.node.Log.AppliedIndex(), ""
		for i := range n {
			pipeline += fmt.Sprintf(command, i+1) + "\r\n"
		}
		w.send(pipeline)
		for i := range n {
			w.expect(fmt.Sprintf(reply, i+1))
		}
		if entries := h.node.Log.AppliedIndex() - before; entries >= n {
			t.Errorf("%d times %s: %d entries", n, command, entries)
		}
	}
}

// redis-py sends a pipeline as one transaction by default.
func TestMulti_AddsTenThousandEntriesToAStream(t *testing.T) {
	t.Parallel()
	const entries = 10_000
	w := start(t).open()
	go w.send("MULTI\r\n" + strings.Repeat("XADD events * item 1234\r\n", entries) + "EXEC\r\nXLEN events\r\n")
	w.expect("+OK")
	w.expect(slices.Repeat([]string{"+QUEUED"}, entries)...)
	w.expect("[…", ":10000")
}
