package batching

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The bounds on the cost that one group of flows has in flight. The rest waits in the queue, where it can still be
// rejected safely.
const (
	// maxGroupCost is two full entries, so that the leader always finds the next one.
	maxGroupCost = 20 * time.Millisecond
	// minGroupCost leaves room for some hundred small commands.
	minGroupCost = 2 * time.Millisecond
)

// sendWindows limits the cost that each group has in flight. If commits are slow and many nodes and groups are busy,
// maxGroupCost can wait at the leader until its callers have timed out with an unknown outcome. Such a group gets only
// as much as the log serves it in the target time. It is not safe for concurrent use.
type sendWindows struct {
	target     time.Duration            // Config.TargetRoundTrip
	reduced    map[string]time.Duration // by group
	reductions prometheus.Counter
}

// of returns the cost that a group may have in flight.
func (w *sendWindows) of(group string) time.Duration { return cmp.Or(w.reduced[group], maxGroupCost) }

// observe records the round trip of a batch, with which its group had the given cost in flight.
func (w *sendWindows) observe(group string, inFlight, roundTrip time.Duration) {
	if w.target == 0 {
		return
	}
	served := time.Duration(float64(inFlight) * w.target.Seconds() / max(roundTrip, time.Microsecond).Seconds())
	cost := max(served, minGroupCost)
	if roundTrip <= w.target { // the group may just have had little to send
		cost = max(cost, w.of(group))
	}
	if cost >= maxGroupCost {
		delete(w.reduced, group)
		return
	}
	if cost < w.of(group) {
		w.reductions.Inc()
	}
	w.reduced[group] = cost
}
