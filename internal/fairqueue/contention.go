package fairqueue

import (
	"sync/atomic"
	"time"
)

// A backlog makes up for the time in which other work has had the processors. If that work is other backlogs, each one
// lengthens the slices of the rest, until a pass through the run queue takes longer than Raft's timeouts allow. So the
// more queues have a long backlog, the less each of these gets in one pass. docs/adr/0196 has the measurements.

const (
	// longBacklog is the number of waiting requests from which a queue counts, and from which a flow is slowed down. The
	// bursts of a client that keeps up are shorter.
	longBacklog = 16
	// The requests of one flood wait in up to this many queues, and are not slowed down further.
	uncontendedQueues = 3
	// From this many queues, a slot starts one computation in each pass.
	saturatedQueues = 6
)

// contention counts the queues with time slices that have a long backlog. Its methods are safe for concurrent use.
type contention struct{ queues atomic.Int64 }

// processContention is shared by all nodes of a process, as Go's scheduler is.
var processContention contention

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
	return c.reduction()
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
