package batching

import "time"

const (
	// maxWindow is two full entries, so that the leader always finds the next one.
	maxWindow = 20 * time.Millisecond
	// minWindow is about 70 saves of a session of 1 KiB. Smaller batches would cost more for their commit than for their
	// commands.
	minWindow = 4 * time.Millisecond
	// The changes for one batch. They balance when a fifth of the batches is late.
	windowDecrease = 2 * time.Millisecond
	windowIncrease = windowDecrease / 4

	// pipelineDepth is how many round trips a batch takes behind a backlog of empty entries: its own, and those of the
	// two entries that a leader may have unapplied.
	pipelineDepth = 3
	// targetDelay is the further queuing delay that a backlog may cause.
	targetDelay = 15 * time.Millisecond

	// basePeriod is how long the shortest round trip is remembered at least; at most twice as long.
	basePeriod = time.Minute
	// contentionPeriod is how long the log counts as contended after batches of two groups.
	contentionPeriod = 2 * time.Second
)

// congestionWindow limits the cost that one group of flows has in flight. The rest waits in the queue, where it delays
// no other group and can still be rejected safely.
//
// Costs are estimates for an idle machine. On a busy one, a full window can take ten times as long, and every write and
// read waits behind it. So the window follows the queuing delay, as in LEDBAT (RFC 6817), while groups contend for the
// log. The zero value is a full window. It is not safe for concurrent use.
type congestionWindow struct {
	reduction time.Duration // below maxWindow
	base      windowedMin   // of the round trips

	lastGroup   string
	contendedAt time.Time
}

func (w *congestionWindow) size() time.Duration { return maxWindow - w.reduction }

// observe adjusts the window to the round trip of a group's batch.
func (w *congestionWindow) observe(group string, roundTrip time.Duration) {
	if w.lastGroup != "" && w.lastGroup != group {
		w.contendedAt = time.Now()
	}
	w.lastGroup = group
	w.base.add(roundTrip)

	isContended := time.Since(w.contendedAt) < contentionPeriod
	if isContended && roundTrip > pipelineDepth*w.base.value()+targetDelay {
		w.reduction = min(w.reduction+windowDecrease, maxWindow-minWindow)
	} else {
		w.reduction = max(w.reduction-windowIncrease, 0)
	}
}

// windowedMin is the minimum of the durations that were added in the current and the previous basePeriod.
type windowedMin struct {
	current, previous time.Duration
	began             time.Time // the current period
}

func (m *windowedMin) add(d time.Duration) {
	age := time.Since(m.began)
	if age < basePeriod {
		m.current = min(m.current, d)
		return
	}
	m.previous = m.current
	if age >= 2*basePeriod {
		m.previous = d
	}
	m.current = d
	m.began = time.Now()
}

func (m *windowedMin) value() time.Duration { return min(m.current, m.previous) }
