package core

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// touchQueue holds the touches that this node has acknowledged and the log has not, and counts all touches.
type touchQueue struct {
	metrics metric.Set
	byMode  [TouchSync + 1]prometheus.Counter // cached because nearly every request counts
	size    prometheus.Gauge

	mu      sync.Mutex
	pending map[touchKey]*fsmpb.Touch // the values are immutable
	timer   *time.Timer               // non-nil while a background write is scheduled or running
	closed  bool
}

// touchKey is equal for touches of which only the latest needs to be written.
type touchKey struct {
	id     session.ID
	ttlMS  int64
	tickle bool
	access bool
	// Each save with other timestamps is written, because only apply can tell which ones the stored value accepts.
	field, digest string
}

func touchKeyOf(t *fsmpb.Touch) touchKey {
	u := t.Timestamps
	return touchKey{session.ID(t.Id), t.TtlMs, t.Tickle, t.Access, string(u.GetField()), string(u.GetDigest())}
}

func newTouchQueue() *touchQueue {
	q := &touchQueue{pending: map[touchKey]*fsmpb.Touch{}}
	total := q.metrics.CounterVec("touches_total",
		"Session touches by mode: none (within the window), async, sync.", "touch")
	for mode, label := range [...]string{TouchNone: "none", TouchAsync: "async", TouchSync: "sync"} {
		q.byMode[mode] = total.WithLabelValues(label)
	}
	q.size = q.metrics.Gauge("touches_pending", "Touches that this node has acknowledged and not yet replicated.")
	return q
}

// CountTouch counts one use of a session in the metrics.
func (c *Core) CountTouch(mode TouchMode) { c.touches.byMode[mode].Inc() }

// PendingTouches returns the number of queued touches, including those in flight.
func (c *Core) PendingTouches() int {
	c.touches.mu.Lock()
	defer c.touches.mu.Unlock()
	return len(c.touches.pending)
}

// QueueTouch queues a touch for the next batch and takes ownership of it. It returns false if the queue is full or
// closed; the caller must then write the touch synchronously.
func (c *Core) QueueTouch(t *fsmpb.Touch) bool {
	q, key := c.touches, touchKeyOf(t)
	q.mu.Lock()
	defer q.mu.Unlock()
	old := q.pending[key]
	noRoom := old == nil && len(q.pending) >= c.config.PendingTouches
	if q.closed || noRoom {
		return false
	}
	if old == nil || t.UsedMs > old.UsedMs {
		q.pending[key] = t
		q.size.Set(float64(len(q.pending)))
	}
	if q.timer == nil {
		q.timer = time.AfterFunc(c.config.TouchInterval, c.flushInBackground)
	}
	return true
}

// flushInBackground repeats while touches are pending, so an idle node has no timer.
func (c *Core) flushInBackground() {
	ctx, cancel := context.WithTimeout(context.Background(), c.config.RequestTimeout)
	defer cancel()
	_ = c.FlushTouches(ctx) // unwritten touches stay pending
	q := c.touches
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || len(q.pending) == 0 {
		q.timer = nil
		return
	}
	q.timer.Reset(c.config.TouchInterval)
}

// FlushTouches writes the touches that were queued before the call. After an error the rest stays pending. It writes
// nothing while the cluster is not open, since the state machine would reject it.
func (c *Core) FlushTouches(ctx context.Context) error {
	q := c.touches
	q.mu.Lock()
	touches := slices.Collect(maps.Values(q.pending))
	q.mu.Unlock()
	for batch := range slices.Chunk(touches, fsm.MaxBatchTouches) {
		if c.fsm.MigrationPhase() != fsm.PhaseOpen {
			return nil
		}
		if ctx.Err() != nil {
			return contract.ErrNoQuorum()
		}
		kind := &fsmpb.Command_TouchBatch{TouchBatch: &fsmpb.TouchBatch{Touches: batch}}
		if _, _, err := c.Submit(ctx, &fsmpb.Command{Kind: kind}); err != nil {
			return err
		}
		q.remove(batch)
	}
	return nil
}

// remove keeps the touches that have replaced written ones in the meantime.
func (q *touchQueue) remove(written []*fsmpb.Touch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range written {
		if key := touchKeyOf(t); q.pending[key] == t {
			delete(q.pending, key)
		}
	}
	q.size.Set(float64(len(q.pending)))
}

// CloseTouches makes all later touches synchronous and writes the pending ones. It retries until ctx is done or the
// request timeout has passed, and returns the number of touches that may be lost.
func (c *Core) CloseTouches(ctx context.Context) (unwritten int) {
	q := c.touches
	q.mu.Lock()
	q.closed = true
	if q.timer != nil {
		q.timer.Stop()
	}
	q.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.config.RequestTimeout)
	defer cancel()
	for c.FlushTouches(ctx) != nil && ctx.Err() == nil {
		select {
		case <-time.After(c.config.TouchInterval):
		case <-ctx.Done():
		}
	}
	return c.PendingTouches()
}
