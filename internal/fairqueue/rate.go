package fairqueue

import "time"

const (
	// minObservation is how long a queue must be backlogged before its rate counts. A shorter backlog is a burst. While
	// a burst arrives, reading it takes the processors, so its first 100 ms show a fraction of the true rate.
	minObservation = 500 * time.Millisecond
	// maxObservation is the time after which earlier observations lose half of their weight.
	maxObservation = time.Second
)

// serviceRate measures the cost that a backlogged queue serves per time. The measurement starts with the first service,
// because the time before it may be a stall that caused the backlog.
type serviceRate struct {
	last    time.Time // of the latest service; zero = none yet
	elapsed time.Duration
	served  time.Duration
}

// add records that an item was served now.
func (r *serviceRate) add(cost time.Duration) {
	now := time.Now()
	if r.last.IsZero() {
		r.last = now
		return
	}
	if r.elapsed > maxObservation {
		r.elapsed /= 2
		r.served /= 2
	}
	r.elapsed += now.Sub(r.last)
	r.served += cost
	r.last = now
}

// timeFor returns the expected time to serve cost, or 0 if the rate is not known yet.
func (r *serviceRate) timeFor(cost time.Duration) time.Duration {
	if r.elapsed < minObservation {
		return 0
	}
	return time.Duration(float64(cost) * float64(r.elapsed) / float64(r.served))
}
