package core

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// TouchMode is how a use of a session is recorded.
type TouchMode int

// The touch modes.
const (
	TouchNone  TouchMode = iota // the recorded use is recent enough; no write
	TouchAsync                  // past half the window: written in the background, so that later uses need not wait
	TouchSync                   // past the window: written before the response
)

// LastSeenWindow is the precision of a session's recorded last use when no timer depends on it.
const LastSeenWindow = time.Minute

// RequiredTouchMode returns how a use, or a tickle, at leader time nowMS must be recorded. Each deadline is the last
// recorded use or activity + timeout + window. So a use within the window needs no write: a session never expires
// early, and at most one window late.
func RequiredTouchMode(r fsm.Record, nowMS int64, tickle bool) TouchMode {
	recorded := r.LastActivityMS // never later than the last use
	timed := r.IdleMS != 0 || r.InactivityMS != 0
	if tickle {
		recorded = r.LastUseMS
		timed = r.IdleMS != 0
		if r.NoTickle && !r.Permanent {
			return TouchNone
		}
	}
	since := nowMS - recorded
	switch {
	case !timed && since > max(r.WindowMS, LastSeenWindow.Milliseconds()):
		return TouchAsync // no guarantee depends on it
	case !timed:
		return TouchNone
	case nowMS == 0 || r.WindowMS == 0 || since > r.WindowMS:
		return TouchSync
	case since > r.WindowMS/2:
		return TouchAsync
	default:
		return TouchNone
	}
}

// asyncTouches tracks the asynchronous touches in flight, and counts all touches.
type asyncTouches struct {
	metrics metric.Set
	byMode  [TouchSync + 1]prometheus.Counter // cached because nearly every request counts

	mu       sync.Mutex
	inFlight map[session.ID]struct{}
}

func newAsyncTouches() *asyncTouches {
	t := &asyncTouches{inFlight: map[session.ID]struct{}{}}
	total := t.metrics.CounterVec("touches_total",
		"Session touches by mode: none (within the window), async, sync.", "touch")
	for mode, label := range [...]string{TouchNone: "none", TouchAsync: "async", TouchSync: "sync"} {
		t.byMode[mode] = total.WithLabelValues(label)
	}
	return t
}

// CountTouch counts one use of a session in the metrics.
func (c *Core) CountTouch(mode TouchMode) { c.touches.byMode[mode].Inc() }

// TouchesInFlight returns the number of unfinished asynchronous touches.
func (c *Core) TouchesInFlight() int {
	c.touches.mu.Lock()
	defer c.touches.mu.Unlock()
	return len(c.touches.inFlight)
}

// SubmitTouch submits a touch without waiting. It drops the touch if the session has one in flight, or the node has
// Config.AsyncTouches: the next use after the touch window is then written synchronously.
func (c *Core) SubmitTouch(id session.ID, command *fsmpb.Command) {
	t := c.touches
	t.mu.Lock()
	_, busy := t.inFlight[id]
	full := len(t.inFlight) >= c.config.AsyncTouches
	if !busy && !full {
		t.inFlight[id] = struct{}{}
	}
	t.mu.Unlock()
	if busy || full {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), c.config.RequestTimeout)
		defer cancel()
		// A failure is harmless: the recorded deadline covers the uses so far.
		_, _, _ = c.Submit(ctx, command)
		t.mu.Lock()
		delete(t.inFlight, id)
		t.mu.Unlock()
	}()
}
