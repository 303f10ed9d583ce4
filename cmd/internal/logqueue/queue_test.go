package logqueue_test

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/logqueue"
)

// output records writes. It can be blocked, and can run out of space.
type output struct {
	unblocked chan struct{} // nil = never blocked

	mu     sync.Mutex
	writes []string
	full   bool // writes fail after free bytes
	free   int
}

func (o *output) Write(p []byte) (int, error) {
	if o.unblocked != nil {
		<-o.unblocked
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.full {
		n := min(o.free, len(p))
		o.free -= n
		o.writes = append(o.writes, string(p[:n]))
		return n, syscall.ENOSPC
	}
	o.writes = append(o.writes, string(p))
	return len(p), nil
}

// written returns the writes once the queue's goroutine is idle.
func (o *output) written() []string {
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.writes)
}

// newHandler formats lines without time and level.
func newHandler(w io.Writer) slog.Handler {
	return slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}})
}

func report(lines uint64) string {
	return fmt.Sprintf("msg=\"log lines were dropped, because the log output was blocked or failed\" lines=%d\n", lines)
}

func TestQueue_BatchesRoutineLinesAndWritesWarningsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out output
		q := logqueue.New(&out, newHandler)
		log := q.Logger().With("n", 1).WithGroup("g")
		var want []string
		check := func(when string) {
			t.Helper()
			if got := out.written(); !slices.Equal(got, want) {
				t.Fatalf("%s: writes %q, want %q", when, got, want)
			}
		}
		log.Debug("disabled")
		log.Info("a", "k", 2)
		time.Sleep(logqueue.MaxDelay - 1)
		log.Info("b")
		check("before the delay")
		time.Sleep(time.Nanosecond)
		want = append(want, "msg=a n=1 g.k=2\nmsg=b n=1\n")
		check("after the delay")
		log.Info("c")
		log.Warn("d", "k", 3)
		want = append(want, "msg=c n=1\nmsg=d n=1 g.k=3\n")
		check("after a warning")
		log.Info("e")
		q.Close()
		want = append(want, "msg=e n=1\n")
		check("after Close")
	})
}

func TestQueue_DropsAndReportsLinesWhileOutputIsBlocked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		out := output{unblocked: make(chan struct{})}
		q := logqueue.New(&out, newHandler)
		defer q.Close()
		log := q.Logger()
		log.Warn("first")
		synctest.Wait()
		const lineBytes = 1 << 10
		const lines = 2 * logqueue.MaxBytes / lineBytes
		message := strings.Repeat("x", lineBytes-len("msg=\n"))
		for range lines {
			log.Info(message)
		}
		log.Error("cause")
		dropped := q.Dropped()
		if dropped < lines/2 {
			t.Fatalf("dropped %d of %d lines, want at least half", dropped, lines)
		}
		close(out.unblocked)
		want := "msg=first\n" + strings.Repeat("msg="+message+"\n", lines-int(dropped)) + "msg=cause\n" + report(dropped)
		if got := strings.Join(out.written(), ""); got != want {
			t.Errorf("output has %d bytes and ends in %q, want %d bytes", len(got), got[max(0, len(got)-200):], len(want))
		}
		log.Warn("last")
		if got := out.written(); got[len(got)-1] != "msg=last\n" {
			t.Errorf("last write %q, want no second report", got[len(got)-1])
		}
	})
}

func TestQueue_CountsLinesThatOutputRejects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		out := output{full: true, free: len("msg=a\nms")}
		q := logqueue.New(&out, newHandler)
		defer q.Close()
		log := q.Logger()
		log.Info("a")
		log.Info("b")
		log.Warn("c")
		synctest.Wait()
		log.Warn("d")
		synctest.Wait()
		out.full = false
		log.Warn("e")
		if got, want := strings.Join(out.written(), ""), "msg=a\nms\nmsg=e\n"+report(3); got != want || q.Dropped() != 3 {
			t.Errorf("output %q with %d dropped lines, want %q with 3", got, q.Dropped(), want)
		}
	})
}

func TestQueue_CloseGivesUpOnBlockedOutput(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		out := output{unblocked: make(chan struct{})}
		defer close(out.unblocked)
		q := logqueue.New(&out, newHandler)
		q.Logger().Info("a")
		started := time.Now()
		q.Close()
		if waited := time.Since(started); waited != logqueue.CloseTimeout {
			t.Errorf("Close returned after %v, want %v", waited, logqueue.CloseTimeout)
		}
	})
}
