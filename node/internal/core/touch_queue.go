package core

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// maxPendingTouchWork limits the work of one application's pending touches. Flow control lets that much pass in a
// second (batching.MaxFlowSlowdown), so those of several nodes still reach the log within minTouchMargin.
const maxPendingTouchWork = time.Second / batching.MaxFlowSlowdown

// AsyncTouch is a touch that is acknowledged before it is written.
type AsyncTouch struct {
	Touch  *fsmpb.Touch  // immutable
	Caller batching.Flow // see batching.TouchFlow
	Work   time.Duration // of applying Touch.Timestamps; 0 without them
}

// writeFlow returns the flow in which the touch is written. Flow control can hold back touches with work, so each
// application has its own flow for them. All others share batches.
func (t AsyncTouch) writeFlow() batching.Flow {
	if t.Work > 0 {
		return batching.TimestampFlow(t.Caller.Owner)
	}
	return batching.ClusterFlow()
}

// touchQueue holds the touches that this node has acknowledged and the log has not, and counts all touches.
type touchQueue struct {
	metrics metric.Set
	byMode  [TouchSync + 1]prometheus.Counter // cached because nearly every request counts
	size    prometheus.Gauge

	mu       sync.Mutex
	groups   map[batching.Flow]*touchGroup // by AsyncTouch.writeFlow
	byCaller map[batching.Flow]int         // touches by batching.Flow.Share; no zero values
	total    int
	closed   bool
}

// touchGroup is the pending touches that are written in one flow. touchQueue.mu guards it.
type touchGroup struct {
	flow      batching.Flow // immutable
	pending   map[touchKey]pendingTouch
	work      time.Duration // of pending
	timer     *time.Timer   // of its background write, which also removes an empty group
	hasFailed bool          // its latest background write
}

// pendingTouch is the latest touch with its key.
type pendingTouch struct {
	AsyncTouch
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
	q := &touchQueue{groups: map[batching.Flow]*touchGroup{}, byCaller: map[batching.Flow]int{}}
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
	return c.touches.total
}

// QueueTouch queues a touch for the next batch. The batch is the node's own command, so its space in the log is charged
// to t.Caller here. QueueTouch returns false if the queue is closed, or if t.Caller has used its share of the queue or
// of that space. The touch must then be written synchronously.
func (c *Core) QueueTouch(t AsyncTouch) bool {
	q := c.touches
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	g, key := c.ensureTouchGroupLocked(t.writeFlow()), touchKeyOf(t.Touch)
	old, isPending := g.pending[key]
	if isPending && t.Touch.UsedMs <= old.Touch.UsedMs {
		return true
	}
	if !isPending && !c.hasRoomForTouchLocked(g, t) {
		return false
	}
	if !old.awaitsFlush && !c.log.TakeShare(t.Caller, int64(t.Touch.SizeVT())) {
		return false
	}
	if isPending {
		q.countLocked(g, old.AsyncTouch, -1)
	}
	g.pending[key] = pendingTouch{AsyncTouch: t, awaitsFlush: true}
	q.countLocked(g, t, 1)
	g.flushEarlyIfHalfFull()
	return true
}

func (c *Core) ensureTouchGroupLocked(flow batching.Flow) *touchGroup {
	g := c.touches.groups[flow]
	if g == nil {
		g = &touchGroup{flow: flow, pending: map[touchKey]pendingTouch{}}
		g.timer = time.AfterFunc(c.config.TouchInterval, func() { c.flushInBackground(g) })
		c.touches.groups[flow] = g
	}
	return g
}

func (c *Core) hasRoomForTouchLocked(g *touchGroup, t AsyncTouch) bool {
	q := c.touches
	hasSlot := fairqueue.MayTakeSlot(q.byCaller[t.Caller.Share()], c.config.PendingTouches-q.total)
	return hasSlot && g.work+t.Work <= maxPendingTouchWork
}

// countLocked follows the addition (delta = 1) or removal (delta = -1) of a touch.
func (q *touchQueue) countLocked(g *touchGroup, t AsyncTouch, delta int) {
	share := t.Caller.Share()
	q.byCaller[share] += delta
	if q.byCaller[share] == 0 {
		delete(q.byCaller, share)
	}
	g.work += time.Duration(delta) * t.Work
	q.total += delta
	q.size.Set(float64(q.total))
}

// flushEarlyIfHalfFull keeps the limit on work from also limiting the rate of an application whose touches are applied
// quickly.
func (g *touchGroup) flushEarlyIfHalfFull() {
	if g.hasFailed || g.work < maxPendingTouchWork/2 {
		return
	}
	if wasWaiting := g.timer.Stop(); wasWaiting {
		g.timer.Reset(0)
	}
}

// beginFlush returns all touches of a group. They stay pending until remove.
func (q *touchQueue) beginFlush(g *touchGroup) []AsyncTouch {
	q.mu.Lock()
	defer q.mu.Unlock()
	touches := make([]AsyncTouch, 0, len(g.pending))
	for key, p := range g.pending {
		touches = append(touches, p.AsyncTouch)
		g.pending[key] = pendingTouch{AsyncTouch: p.AsyncTouch}
	}
	return touches
}

// remove keeps the touches that have replaced written ones in the meantime.
func (q *touchQueue) remove(g *touchGroup, written []*fsmpb.Touch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range written {
		key := touchKeyOf(t)
		if p := g.pending[key]; p.Touch == t {
			delete(g.pending, key)
			q.countLocked(g, p.AsyncTouch, -1)
		}
	}
}
