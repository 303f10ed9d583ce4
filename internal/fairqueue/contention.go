package fairqueue

import (
	"sync/atomic"
	"time"
)

// A backlog makes up for the time in which other work has had the processors. If that work is other backlogs, each one
// lengthens the slices of the rest, until a pass through the run queue takes longer than Raft's timeouts allow. So the
// more queues have a long backlog, the less each of these gets in one pass. docs/adr/0196 has the measurements.
//
// One backlog beside password hashes and garbage collections has the same effect, although few queues count. So a pass
// that has come close to those timeouts reduces the backlogs of floods for a while, too.

const (
	// longBacklog is the number of waiting requests from which a queue counts, and from which a flow is slowed down. The
	// bursts of a client that keeps up are shorter.
	longBacklog = 16
	// The requests of one flood wait in up to this many queues, and are not slowed down further.
	uncontendedQueues = 3
	// From this many queues, a slot starts one computation in each pass.
	saturatedQueues = 6
	// floodBacklog is the number of waiting requests from which a flow reports a stall, and is slowed down after one. A
	// stall can have other causes, and must not get an ordinary burst rejected.
	floodBacklog = 256
	// maxClientReduction applies to a flow that is not in contention.floods. With one computation in each pass, a busy
	// client would never catch up. An eighth of a slice still holds many cheap ones.
	maxClientReduction reduction = 0.875
	// stallDelay is a fifth of the default heartbeat timeout. A heartbeat and its response need several passes.
	stallDelay = 100 * time.Millisecond
	// stallMemory spans several garbage collections of a busy node, so that the next one finds the backlogs reduced.
	stallMemory = 10 * time.Second
)

// contention describes how crowded Go's run queue is. Its methods are safe for concurrent use.
type contention struct {
	queues    atomic.Int64              // with time slices and a long backlog
	stalledAt atomic.Pointer[time.Time] // see observeDelay; nil = never
	floods    floodSet
}

// processContention is shared by all nodes of a process, as Go's scheduler is.
var processContention contention

// FloodReduction returns the part of their time slices that the longest backlogs of this process currently give up,
// from 0 to 1. It is safe for concurrent use.
func FloodReduction() float64 { return float64(processContention.reductionOf(floodBacklog)) }

// observeDelay takes the time for which a slot was held up, and the number of its flow's waiting requests.
func (c *contention) observeDelay(delay time.Duration, waiting int) {
	if delay >= stallDelay && waiting >= floodBacklog {
		c.stalledAt.Store(new(time.Now()))
	}
}

// hasRecentStall takes the absolute age, because the real clock is years ahead of that of a synctest bubble.
func (c *contention) hasRecentStall() bool {
	stalledAt := c.stalledAt.Load()
	return stalledAt != nil && time.Since(*stalledAt).Abs() < stallMemory
}

// reduction returns the current reduction of long backlogs.
func (c *contention) reduction() reduction {
	excess := float64(c.queues.Load() - uncontendedQueues)
	return reduction(min(max(excess/(saturatedQueues-uncontendedQueues), 0), 1))
}

// reductionOf returns the current reduction of a backlog with that many waiting requests.
func (c *contention) reductionOf(waiting int) reduction {
	if waiting < longBacklog {
		return 0
	}
	if waiting >= floodBacklog && c.hasRecentStall() {
		return 1
	}
	return c.reduction()
}

// reductionOfFlow is reductionOf for a slot of flow, which keeps a part unless it is a flood.
func (c *contention) reductionOfFlow(flow string, waiting int) reduction {
	r := c.reductionOf(waiting)
	if r > maxClientReduction && !c.floods.contains(flow) {
		return maxClientReduction
	}
	return r
}

// reduction is the part of its time slice that a backlog gives up, from 0 to 1.
type reduction float64

func (r reduction) apply(d time.Duration) time.Duration {
	return time.Duration(float64(d) * float64(1-r))
}

// contender is one queue's part of a contention. The zero value is that of a queue without time slices, which never
// counts. It is not safe for concurrent use.
type contender struct {
	contention *contention
	isCounted  bool
}

// update takes the length of the queue after a change.
func (c *contender) update(waiting int) {
	isLong := waiting >= longBacklog
	if c.contention == nil || isLong == c.isCounted {
		return
	}
	c.isCounted = isLong
	if isLong {
		c.contention.queues.Add(1)
	} else {
		c.contention.queues.Add(-1)
	}
}
