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
	// lagAfter is how long a catch-up works before it creates the record.
	lagAfter = 20 * time.Millisecond
	// lagRetry is the work between two attempts to create or renew the record.
	lagRetry = 100 * time.Millisecond
	// minLagReadBytes is the size from which a read of entries counts as work. A smaller one mostly waits for its round
	// trip, and a distant store would get two more writes for most catch-ups.
	minLagReadBytes = 512 << 10
	// lagPoll is how often a writer reads the record while it waits.
	lagPoll = 10 * time.Millisecond
	// maxLagRest limits how long the record outlasts a catch-up. It is half of the longest hold at the default timeout.
	maxLagRest = 500 * time.Millisecond
)

// lagReporter keeps the lag record during and after a long catch-up, which lasts from begin to finish. It is not safe
// for concurrent use.
type lagReporter struct {
	claim       claim
	worked      time.Duration // in apply and in large reads since begin
	reportAfter time.Duration // of worked
	restUntil   time.Time
	release     *time.Timer // deletes the record at restUntil, with a copy of claim; may be nil
}

func newLagReporter(store Store) *lagReporter {
	return &lagReporter{claim: claim{store: store, name: lagName}}
}

// begin takes over a record that still exists, so that writers find no gap between two long catch-ups.
func (r *lagReporter) begin() {
	if r.release == nil || !r.release.Stop() {
		r.claim.version = ""
	}
	r.worked, r.reportAfter, r.release = 0, lagAfter, nil
}

// countRead counts a read of entries that took the given time.
func (r *lagReporter) countRead(entries []entry, took time.Duration) {
	bytes := 0
	for _, e := range entries {
		bytes += len(e.data)
	}
	if bytes >= minLagReadBytes {
		r.worked += took
	}
}

// apply calls applyEntry, and first creates or renews the record if the earlier entries have taken too long.
func (r *lagReporter) apply(ctx context.Context, applyEntry func() error) error {
	if r.worked >= r.reportAfter {
		r.claim.createOrRenew(ctx)
		r.reportAfter = r.worked + lagRetry
	}
	began := time.Now()
	err := applyEntry()
	r.worked += time.Since(began)
	return err
}

// finish deletes the record after as long a time as the catch-up took. Writers learn of a lag only some round trips
// after it has begun. Without that rest, a request would meet a long catch-up in each of its steps.
func (r *lagReporter) finish(ctx context.Context) {
	if !r.claim.isHeld() {
		return
	}
	if until := time.Now().Add(min(r.worked, maxLagRest)); r.worked >= lagAfter && until.After(r.restUntil) {
		r.restUntil = until
	}
	held := r.claim
	r.release = time.AfterFunc(time.Until(r.restUntil), func() { held.release(ctx) })
}

// chargeFlows follows the delivery of a batch. A group can write through all servers at once, and a lagging server must
// apply the sum. So each server charges the work as if all of them had added it.
func (l *Log) chargeFlows(b *batching.Batch) {
	servers := time.Duration(l.known.Load().serverCount())
	for group, load := range b.LoadByGroup() {
		work := load.ReplicaWork() + l.throttledWork(load.Bytes)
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
