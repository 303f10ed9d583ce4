package batching

import "time"

// maxLinger and maxExtendedLinger limit how long a batch waits for more commands.
const (
	maxLinger         = 3 * time.Millisecond
	maxExtendedLinger = 10 * time.Millisecond
)

// LingerPolicy decides how long a batch waits for more commands before it is sent.
//
// When a batch completes, its callers return one by one. If the first of them started the next batch immediately, that
// batch would be nearly empty and all others would wait a full round trip. The callers would settle into two
// alternating batches of half the possible size. A batch therefore waits for most of the expected callers: those in the
// last batch and those queued behind it. It waits at most half a batch's latency, and a lone caller never waits.
type LingerPolicy struct {
	// ExtendBelow is the number of callers below which a batch waits for the full latency of the last one; see
	// Limits.ExtendedLinger. As long as the callers do return, it waits even longer, and one batch in probeEvery tests
	// whether they would. With more callers the extra wait does not pay, because they already share the entry's cost.
	ExtendBelow int
	// Max limits how long a batch waits. 0 means 10 ms.
	Max time.Duration

	callers       int           // in the last batch and queued behind it when it was done
	took          time.Duration // latency of the last batch
	reachedTarget bool          // by the last batch
	batches       int
}

// probeEvery is how often an extended batch waits the maximum time although the previous one missed its target size.
const probeEvery = 8

// minLingerCallers is the number of callers from which waiting can pay off.
const minLingerCallers = 4

// RecordBatch records the last batch's size, the commands queued behind it when it completed, and its latency.
func (l *LingerPolicy) RecordBatch(size, queued int, took time.Duration) {
	l.reachedTarget = size >= l.TargetSize()
	l.callers, l.took = size+queued, took
	l.batches++
}

// TargetSize returns the size at which a batch is sent without waiting.
func (l *LingerPolicy) TargetSize() int {
	if l.callers < minLingerCallers {
		return 1
	}
	if l.isExtended() {
		return l.callers * 31 / 32
	}
	return l.callers * 7 / 8
}

// MaxDelay returns how long a batch waits to reach TargetSize.
func (l *LingerPolicy) MaxDelay() time.Duration {
	limit := maxExtendedLinger
	if l.Max > 0 {
		limit = l.Max
	}
	switch {
	case !l.isExtended():
		return min(l.took/2, maxLinger, limit)
	case l.reachedTarget, l.batches%probeEvery == 0:
		return limit
	default:
		return min(l.took, limit)
	}
}

func (l *LingerPolicy) isExtended() bool { return l.callers < l.ExtendBelow }
