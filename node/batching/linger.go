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
	// ExtendBelow is the number of callers below which a batch waits longer; see Limits.ExtendedLinger. Such a batch waits
	// for the previous batch's full latency, or up to Max if that batch reached its target size. Every probeEvery-th batch
	// waits up to Max regardless. With more callers the extra wait does not pay, because they already share the log
	// entry's cost.
	ExtendBelow int
	// Max limits how long a batch waits. 0 means 10 ms.
	Max time.Duration

	callers       int           // commands in the last batch plus those queued when it completed
	took          time.Duration // latency of the last batch
	reachedTarget bool          // by the last batch
	batches       int
}

// probeEvery is the interval, in batches, at which an extended wait (see ExtendBelow) uses the maximum delay even
// though the previous batch missed its target size.
const probeEvery = 8

// minLingerCallers is the minimum number of concurrent callers for which delaying a batch pays off.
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
	if l.usesExtendedDelay() {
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
	case !l.usesExtendedDelay():
		return min(l.took/2, maxLinger, limit)
	case l.reachedTarget, l.batches%probeEvery == 0:
		return limit
	default:
		return min(l.took, limit)
	}
}

func (l *LingerPolicy) usesExtendedDelay() bool { return l.callers < l.ExtendBelow }
