// Package loglimit keeps strangers from filling the log of a node: whatever they send, it writes few lines.
package loglimit

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// Pause is the least time between two lines of one kind.
	Pause = 10 * time.Second
	// maxKinds bounds the kinds that are told apart within Pause. All others are one more kind together.
	maxKinds = 64
)

// Limit lets one line of each kind through in Pause. The zero value is ready. Its methods are safe for concurrent use.
type Limit struct {
	mu    sync.Mutex
	kinds map[string]kind
}

type kind struct {
	written time.Time
	left    int // lines since then that were left out
}

// Log writes a line, unless one of its kind was written within Pause. The line says how many were left out before it.
// The name of a kind must not hold what strangers choose, such as their address.
func (l *Limit) Log(to *slog.Logger, level slog.Level, kind, message string, args ...any) {
	leftOut, ok := l.allow(kind)
	if !ok {
		return
	}
	if leftOut > 0 {
		args = append(args, "lines_left_out", leftOut)
	}
	to.Log(context.Background(), level, message, args...)
}

func (l *Limit) allow(name string) (leftOut int, ok bool) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.kinds == nil {
		l.kinds = map[string]kind{}
	}
	if _, known := l.kinds[name]; !known && len(l.kinds) >= maxKinds {
		l.forget(now)
		if len(l.kinds) >= maxKinds {
			name = ""
		}
	}
	k, known := l.kinds[name]
	if known && now.Sub(k.written) < Pause {
		k.left++
		l.kinds[name] = k
		return 0, false
	}
	l.kinds[name] = kind{written: now}
	return k.left, true
}

// forget drops the kinds that may be written again.
func (l *Limit) forget(now time.Time) {
	for name, k := range l.kinds {
		if now.Sub(k.written) >= Pause {
			delete(l.kinds, name)
		}
	}
}
