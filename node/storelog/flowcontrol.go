package storelog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

// Servers do not know how far the others have applied the log. So one that needs long to catch up creates the lag
// record until it has, and the others hold back their expensive writes meanwhile; see batching.FlowControl.

const (
	lagName = "lag"
	// lagAfter is how long a catch-up applies entries before it creates the record. Reading them does not count, or a
	// distant store would get two more writes for most catch-ups.
	lagAfter = 20 * time.Millisecond
	// lagRetry is the time in apply between two attempts to create the record.
	lagRetry = 100 * time.Millisecond
	// lagPoll is how often a writer reads the record while it waits.
	lagPoll = 10 * time.Millisecond
)

// lagReporter creates the lag record during one catch-up. The caller must call release afterwards.
type lagReporter struct {
	claim
	untilReport time.Duration // in apply
}

func newLagReporter(store Store) *lagReporter {
	return &lagReporter{claim: claim{store: store, name: lagName}, untilReport: lagAfter}
}

// apply calls applyEntry, and first creates the record if the earlier entries have taken too long.
func (r *lagReporter) apply(ctx context.Context, applyEntry func() error) error {
	if r.untilReport <= 0 {
		_ = r.create(ctx) // fails while any server's record exists
		r.untilReport = lagRetry
	}
	began := time.Now()
	err := applyEntry()
	r.untilReport -= time.Since(began)
	return err
}

// chargeFlows follows the delivery of a batch.
func (l *Log) chargeFlows(b *batching.Batch) {
	for group, work := range b.WorkByGroup() {
		l.flowControl.Charge(l.ctx, group, work, l.awaitNoLag)
	}
}

// awaitNoLag deletes a record that outlasts the hold. A server that still lags creates it again.
func (l *Log) awaitNoLag(hold context.Context) {
	deadline, _ := hold.Deadline()
	lag := claim{store: l.store, name: lagName}
	began := time.Now()
	lag.awaitAbsence(l.ctx, time.Until(deadline), lagPoll)
	l.metrics.flowControlSeconds.Add(time.Since(began).Seconds())
}
