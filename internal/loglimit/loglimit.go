// Package loglimit rate-limits log lines, so that unauthenticated peers cannot flood a node's log.
package loglimit

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// Interval is the minimum time between two lines of one kind.
	Interval = 10 * time.Second
	// maxKinds limits the distinct kinds tracked within Interval. Further kinds share one bucket.
	maxKinds = 64
)

// Limiter allows one line of each kind per Interval. The zero value is ready to use. It is safe for concurrent use.
type Limiter struct {
	mu    sync.Mutex
	kinds map[string]messageKindState
}

type messageKindState struct {
	written    time.Time
	suppressed int // lines dropped since written
}

// Log writes a line unless one of the same kind was written within Interval. The line includes the number of lines
// suppressed before it. kind must not contain peer-controlled data, such as an address.
func (l *Limiter) Log(to *slog.Logger, level slog.Level, kind, message string, args ...any) {
	suppressed, ok := l.allow(kind)
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "lines_left_out", suppressed)
	}
	to.Log(context.Background(), level, message, args...)
}

func (l *Limiter) allow(kind string) (suppressed int, ok bool) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.kinds == nil {
		l.kinds = map[string]messageKindState{}
	}
	if _, known := l.kinds[kind]; !known && len(l.kinds) >= maxKinds {
		l.prune(now)
		if len(l.kinds) >= maxKinds {
			kind = ""
		}
	}
	k, known := l.kinds[kind]
	if known && now.Sub(k.written) < Interval {
		k.suppressed++
		l.kinds[kind] = k
		return 0, false
	}
	l.kinds[kind] = messageKindState{written: now}
	return k.suppressed, true
}

// prune drops the kinds whose interval has passed.
func (l *Limiter) prune(now time.Time) {
	for name, k := range l.kinds {
		if now.Sub(k.written) >= Interval {
			delete(l.kinds, name)
		}
	}
}
