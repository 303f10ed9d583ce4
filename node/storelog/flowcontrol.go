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
	// lagRetry is the time in apply between two attempts to create or renew the record.
	lagRetry = 100 * time.Millisecond
	// lagPoll is how often a writer reads the record while it waits.
	lagPoll = 10 * time.Millisecond
	// maxLagRest limits how long the record outlasts a catch-up. It is half of the longest hold at the default timeout.
	maxLagRest = 500 * time.Millisecond
)

// lagReporter creates the lag record during one catch-up. The caller must call finish afterwards.
type lagReporter struct {
	claim       claim
	applied     time.Duration // time in apply so far
	reportAfter time.Duration // of applied
}

func newLagReporter(store Store) *lagReporter {
	return &lagReporter{claim: claim{store: store, name: lagName}, reportAfter: lagAfter}
}

// apply calls applyEntry, and first creates or renews the record if the earlier entries have taken too long.
func (r *lagReporter) apply(ctx context.Context, applyEntry func() error) error {
	if r.applied >= r.reportAfter {
		r.claim.createOrRenew(ctx)
		r.reportAfter = r.applied + lagRetry
	}
	began := time.Now()
	err := applyEntry()
	r.applied += time.Since(began)
	return err
}

// finish deletes the record after as long a time as the catch-up took. Writers learn of a lag only some round trips
// after it has begun. Without that rest, a request would meet a long catch-up in each of its steps.
func (r *lagReporter) finish(ctx context.Context) {
	if r.claim.isHeld() {
		time.AfterFunc(min(r.applied, maxLagRest), func() { r.claim.release(ctx) })
	}
}

// chargeFlows follows the delivery of a batch. A group can write through all servers at once, and a lagging server must
// apply the sum. So each server charges the work as if all of them had added it.
func (l *Log) chargeFlows(b *batching.Batch) {
	servers := time.Duration(l.known.Load().serverCount())
	for group, load := range b.LoadByGroup() {
		work := load.Work + l.throttledWork(load.Bytes)
		l.flowControl.Charge(l.ctx, group, servers*work, l.awaitCapacity)
	}
}

// awaitCapacity returns when the store and all servers can take more writes, or at the end of the hold.
func (l *Log) awaitCapacity(hold context.Context) {
	began := time.Now()
	for l.store.IsThrottled() && hold.Err() == nil {
		sleep(hold, lagPoll)
	}
	if hold.Err() == nil { // otherwise a record that has just been created would be deleted
		l.awaitNoLag(hold)
	}
	l.metrics.flowControlSeconds.Add(time.Since(began).Seconds())
}

// awaitNoLag deletes a record that outlasts the hold without being renewed.
func (l *Log) awaitNoLag(hold context.Context) {
	deadline, _ := hold.Deadline()
	lag := claim{store: l.store, name: lagName}
	lag.awaitAbsence(l.ctx, time.Until(deadline), lagPoll)
}
