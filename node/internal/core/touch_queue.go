package core

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// touchQueue holds the touches that this node has acknowledged and the log has not, and counts all touches.
type touchQueue struct {
	metrics metric.Set
	byMode  [TouchSync + 1]prometheus.Counter // cached because nearly every request counts
	size    prometheus.Gauge

	mu      sync.Mutex
	pending map[touchKey]pendingTouch
	timer   *time.Timer // non-nil while a background write is scheduled or running
	closed  bool
}

// pendingTouch is the latest touch with its key.
type pendingTouch struct {
	touch *fsmpb.Touch // immutable
	// awaitsFlush means that no flush has taken the touch. A later one then replaces it without growing the log.
	awaitsFlush bool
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
	q := &touchQueue{pending: map[touchKey]pendingTouch{}}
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

// QueueTouch queues a touch for the next batch and takes ownership of it. The batch is the node's own command, so the
// owner of the request's key is charged here. QueueTouch returns false if the queue is full or closed, or if the owner
// has used its share of the log's space; the caller must then write the touch synchronously.
func (c *Core) QueueTouch(owner fsm.KeyOwner, t *fsmpb.Touch) bool {
	q, key := c.touches, touchKeyOf(t)
	q.mu.Lock()
	defer q.mu.Unlock()
	old, isPending := q.pending[key]
	noRoom := !isPending && len(q.pending) >= c.config.PendingTouches
	if q.closed || noRoom {
		return false
	}
	if isPending && t.UsedMs <= old.touch.UsedMs {
		return true
	}
	if !old.awaitsFlush && !c.log.TakeShare(batching.TouchFlow(owner), int64(t.SizeVT())) {
		return false
	}
	q.pending[key] = pendingTouch{touch: t, awaitsFlush: true}
	q.size.Set(float64(len(q.pending)))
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
	for batch := range slices.Chunk(q.beginFlush(), fsm.MaxBatchTouches) {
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

// beginFlush returns all touches. They stay pending until remove.
func (q *touchQueue) beginFlush() []*fsmpb.Touch {
	q.mu.Lock()
	defer q.mu.Unlock()
	touches := make([]*fsmpb.Touch, 0, len(q.pending))
	for key, p := range q.pending {
		touches = append(touches, p.touch)
		q.pending[key] = pendingTouch{touch: p.touch}
	}
	return touches
}

// remove keeps the touches that have replaced written ones in the meantime.
func (q *touchQueue) remove(written []*fsmpb.Touch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range written {
		if key := touchKeyOf(t); q.pending[key].touch == t {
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
