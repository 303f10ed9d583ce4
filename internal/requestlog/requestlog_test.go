package requestlog_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/requestlog"
)

// countingWriter records its content and the number of writes.
type countingWriter struct {
	mu     sync.Mutex
	text   bytes.Buffer
	writes int
}

func (j *countingWriter) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.writes++
	return j.text.Write(b)
}

func (j *countingWriter) read() (lines []string, writes int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Split(strings.TrimSuffix(j.text.String(), "\n"), "\n"), j.writes
}

func line(id string) requestlog.Line {
	return requestlog.Line{ID: id, Method: "GET", Route: "/v1/session", Status: 200, Took: 1234567 * time.Nanosecond}
}

// The lines must be identical, except for the time.
func TestWriter_MatchesSlogFormat(t *testing.T) {
	t.Parallel()
	full := line("r-1_x.y")
	full.Address, full.Code = netip.MustParseAddr("2001:db8::1"), "not_found"
	full.Term = func() uint64 { return 1 << 60 }
	quick, slow := line("r1"), line("r1")
	quick.Took, slow.Took = 0, 123456789*time.Second
	for _, l := range []requestlog.Line{line("r1"), full, quick, slow} {
		var ours, theirs bytes.Buffer
		logger := slog.New(requestlog.NewHandler(&ours, nil)).With("name", `a "node"`).With("node", 7)
		requestlog.NewWriter(logger).Write(l)
		requestlog.Flush(logger)
		slog.New(slog.NewJSONHandler(&theirs, nil)).With("name", `a "node"`).With("node", 7).
			LogAttrs(context.Background(), slog.LevelInfo, requestlog.Message, l.Attrs()...)
		_, got, _ := strings.Cut(ours.String(), `,"level"`)
		_, want, _ := strings.Cut(theirs.String(), `,"level"`)
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		var parsed struct{ Time time.Time }
		if err := json.Unmarshal(ours.Bytes(), &parsed); err != nil || time.Since(parsed.Time).Abs() > time.Hour {
			t.Errorf("got the time %v: %v", parsed.Time, err)
		}
	}
}

func TestWriter_BuffersLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var j countingWriter
		logger := slog.New(requestlog.NewHandler(&j, nil))
		requests := requestlog.NewWriter(logger)
		for range 2 { // the second pass reuses the buffer and the timer
			_, before := j.read()
			requests.Write(line("a"))
			time.Sleep(requestlog.FlushInterval - 1)
			requests.Write(line("b"))
			synctest.Wait()
			if _, writes := j.read(); writes != before {
				t.Fatal("a line did not wait")
			}
			time.Sleep(time.Nanosecond)
			synctest.Wait()
			if _, writes := j.read(); writes != before+1 {
				t.Fatalf("got %d writes, want one for both lines", writes-before)
			}
		}
		if lines, _ := j.read(); len(lines) != 4 {
			t.Errorf("got %q", lines)
		}
	})
}

func TestHandler_FlushesInOrder(t *testing.T) {
	t.Parallel()
	var j countingWriter
	logger := slog.New(requestlog.NewHandler(&j, nil))
	requestlog.NewWriter(logger).Write(line("first"))
	logger.WithGroup("g").Info("second", "a", 1)
	lines, _ := j.read()
	if len(lines) != 2 || !strings.Contains(lines[0], "first") || !strings.Contains(lines[1], `"g":{"a":1}`) {
		t.Errorf("got %q", lines)
	}
}

// Many goroutines write more than the buffer holds. No line may be torn or lost.
func TestWriter_Concurrent(t *testing.T) {
	t.Parallel()
	const writers, each = 8, 500
	var j countingWriter
	logger := slog.New(requestlog.NewHandler(&j, nil))
	requests := requestlog.NewWriter(logger)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := range each {
				if i%50 == 0 {
					logger.Warn("warning", "request_id", fmt.Sprintf("%d-%d", w, i))
				} else {
					requests.Write(line(fmt.Sprintf("%d-%d", w, i)))
				}
			}
		})
	}
	all.Wait()
	requestlog.Flush(logger)
	lines, _ := j.read()
	if len(lines) != writers*each {
		t.Fatalf("got %d lines, want %d", len(lines), writers*each)
	}
	next := [writers]int{}
	for _, text := range lines {
		var l struct {
			ID string `json:"request_id"`
		}
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		var w, i int
		if _, err := fmt.Sscanf(l.ID, "%d-%d", &w, &i); err != nil || i != next[w] {
			t.Fatalf("writer %d: got line %d, want %d", w, i, next[w])
		}
		next[w]++
	}
}

func TestRequests_NilForOtherLoggers(t *testing.T) {
	t.Parallel()
	for name, h := range map[string]slog.Handler{
		"another handler": slog.NewTextHandler(io.Discard, nil),
		"a higher level":  requestlog.NewHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelWarn}),
		"a group":         requestlog.NewHandler(io.Discard, nil).WithGroup("g"),
	} {
		if requestlog.NewWriter(slog.New(h)) != nil {
			t.Errorf("%s: there is a writer", name)
		}
	}
}

func TestWriter_DoesNotAllocate(t *testing.T) {
	requests := requestlog.NewWriter(slog.New(requestlog.NewHandler(io.Discard, nil)))
	l := line("r1")
	l.Address, l.Term = netip.MustParseAddr("192.0.2.1"), func() uint64 { return 7 }
	if got := testing.AllocsPerRun(2000, func() { requests.Write(l) }); got != 0 {
		t.Errorf("got %v allocations", got)
	}
}
