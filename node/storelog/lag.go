package storelog

import (
	"context"
	"sync"
	"time"
)

// Servers do not know how far the others have applied the log. So one that needs long to catch up creates the lag
// record until it has, and the others hold back their expensive writes meanwhile; see batching.FlowControl.

const (
	lagName = "lag"
	// lagAfter is how long a catch-up works before it creates the record.
	lagAfter = 20 * time.Millisecond
	// lagRetry is the work between two attempts to create or renew the record.
	lagRetry = 100 * time.Millisecond
	// minLagReadBytes is the size of a backlog from which its reads count as work. A smaller one mostly waits for round
	// trips, and a distant store would get two more writes for most catch-ups.
	minLagReadBytes = 128 << 10
	// maxLagRest limits how long the record outlasts a catch-up. It is half of the longest hold at the default timeout.
	maxLagRest = 500 * time.Millisecond
	// After maxFailedWork in catch-ups that have failed in a row, a server reports no lag for giveUpFactor times as long,
	// but at most maxGiveUp. Its link is broken or slower than the minimum rate, so the writers would wait in vain.
	maxFailedWork = 3 * time.Second
	giveUpFactor  = 20
	maxGiveUp     = 5 * time.Minute
	// startGrace is how long the first catch-up reports no lag. The server is not ready yet, and most restarts need less.
	startGrace = 15 * time.Second
)

// lagReporter keeps the lag record during and after a long catch-up, which lasts from begin to finish. It is not safe
// for concurrent use.
type lagReporter struct {
	claim       claim
	worked      time.Duration // since begin
	reportAfter time.Duration // of worked
	restUntil   time.Time
	release     *time.Timer // deletes the record at restUntil, with a copy of claim; may be nil

	failedWork  time.Duration // since the last successful catch-up or silence
	silentUntil time.Time
	overtaken   bool // since the last successful catch-up, a compaction has deleted records that this server needed
}

func newLagReporter(store Store) *lagReporter {
	return &lagReporter{claim: claim{store: store, name: lagName}, silentUntil: time.Now().Add(startGrace)}
}

// begin takes over a record that still exists, so that writers find no gap between two long catch-ups.
func (r *lagReporter) begin() {
	if r.release == nil || !r.release.Stop() {
		r.claim.version = ""
	}
	r.worked, r.reportAfter, r.release = 0, lagAfter, nil
}

// read calls fetch, which reads a part of a backlog from the store. Unless the backlog is small, it counts as work.
func (r *lagReporter) read(ctx context.Context, backlogBytes int, fetch func()) {
	if backlogBytes < minLagReadBytes {
		fetch()
		return
	}
	r.work(ctx, fetch)
}

// observeOvertaken records that a compaction has defeated an attempt. The next one needs the writers to wait.
func (r *lagReporter) observeOvertaken() {
	if !r.overtaken {
		r.overtaken, r.silentUntil = true, time.Time{}
	}
}

// loadSnapshot calls load. That can take minutes, so it counts as work only after observeOvertaken.
func (r *lagReporter) loadSnapshot(ctx context.Context, load func()) {
	if !r.overtaken {
		load()
		return
	}
	r.work(ctx, load)
}

// work calls step, and creates or renews the record meanwhile. Behind a slow link, the writers would add many times as
// much as step reads before it returns.
func (r *lagReporter) work(ctx context.Context, step func()) {
	done := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() { r.reportUntil(ctx, done) })
	step()
	close(done)
	reporting.Wait()
}

func (r *lagReporter) reportUntil(ctx context.Context, done <-chan struct{}) {
	for {
		began := time.Now()
		select {
		case <-done:
			r.worked += time.Since(began)
			return
		case <-time.After(r.reportAfter - r.worked):
			r.worked += time.Since(began)
			r.reportIfDue(ctx)
		}
	}
}

// apply calls applyEntry, and first creates or renews the record if the earlier entries have taken too long.
func (r *lagReporter) apply(ctx context.Context, applyEntry func() error) error {
	r.reportIfDue(ctx)
	began := time.Now()
	err := applyEntry()
	r.worked += time.Since(began)
	return err
}

func (r *lagReporter) reportIfDue(ctx context.Context) {
	if r.worked < r.reportAfter {
		return
	}
	r.reportAfter = r.worked + lagRetry
	if !r.isSilent() {
		r.claim.createOrRenew(ctx)
	}
}

func (r *lagReporter) isSilent() bool { return time.Now().Before(r.silentUntil) }

// countOutcome gives up for a while if the catch-ups keep failing.
func (r *lagReporter) countOutcome(err error) {
	switch {
	case err == nil:
		r.failedWork, r.silentUntil, r.overtaken = 0, time.Time{}, false
	case !r.isSilent():
		r.failedWork += r.worked
	}
	if r.failedWork >= maxFailedWork {
		r.silentUntil = time.Now().Add(min(giveUpFactor*r.failedWork, maxGiveUp))
		r.failedWork = 0
	}
}

// finish deletes the record after as long a time as the catch-up took. Writers learn of a lag only some round trips
// after it has begun. Without that rest, a request would meet a long catch-up in each of its steps. err is the
// result of the catch-up.
func (r *lagReporter) finish(ctx context.Context, err error) {
	r.countOutcome(err)
	if r.isSilent() {
		r.claim.release(ctx)
	}
	if !r.claim.isHeld() {
		return
	}
	if until := time.Now().Add(min(r.worked, maxLagRest)); r.worked >= lagAfter && until.After(r.restUntil) {
		r.restUntil = until
	}
	held := r.claim
	r.release = time.AfterFunc(time.Until(r.restUntil), func() { held.release(ctx) })
}
