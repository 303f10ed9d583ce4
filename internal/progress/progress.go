// Package progress reports how far a long task of a starting node is, in the log and as the reason for not being ready.
package progress

import (
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"
)

// logInterval is the time between two log lines of a task. A shorter task logs nothing.
const logInterval = 2 * time.Second

// Tracker follows one task at a time. The zero Tracker has none. Its methods are safe for concurrent use.
type Tracker struct {
	mu            sync.Mutex
	logger        *slog.Logger
	task          string // "" = none
	done, total   int64
	began, logged time.Time // of the first Advance, and of the last log line
}

// Begin replaces the current task. task is a phrase such as "loading a snapshot", and total its size in any unit.
func (t *Tracker) Begin(logger *slog.Logger, task string, total int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logger, t.task = logger, task
	t.done, t.total = 0, total
	t.began, t.logged = time.Time{}, time.Time{}
}

// Advance adds n to the completed part of the task, if there is one. The task ends when it is complete.
func (t *Tracker) Advance(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.task == "" {
		return
	}
	now := time.Now()
	if t.began.IsZero() {
		t.began, t.logged = now, now
	}
	t.done += n
	switch {
	case t.done >= t.total:
		t.end()
	case now.Sub(t.logged) >= logInterval:
		t.logged = now
		t.logger.Info(t.task, "percent", t.percent())
	}
}

// End ends the task early, or does nothing if there is none.
func (t *Tracker) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end()
}

func (t *Tracker) end() {
	if t.task != "" && t.logged.After(t.began) {
		t.logger.Info("stopped "+t.task, "percent", t.percent(), "took", time.Since(t.began).Round(time.Millisecond))
	}
	t.task = ""
}

func (t *Tracker) percent() int64 { return min(100, 100*t.done/max(1, t.total)) }

// String returns a clause such as "it is loading a snapshot (40%)", or "" unless a task has advanced and not ended.
func (t *Tracker) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.task == "" || t.began.IsZero() {
		return ""
	}
	return fmt.Sprintf("it is %s (%d%%)", t.task, t.percent())
}

// Reader returns a reader that advances the task by the bytes that it reads from r.
func (t *Tracker) Reader(r io.Reader) io.Reader { return io.TeeReader(r, byteCounter{t}) }

type byteCounter struct{ t *Tracker }

func (c byteCounter) Write(p []byte) (int, error) {
	c.t.Advance(int64(len(p)))
	return len(p), nil
}
