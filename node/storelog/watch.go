package storelog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const (
	// expiriesPerTick is the maximum number of sessions expired by one tick, a log entry that only advances the clock.
	expiriesPerTick = 512
	// maxExpiryLag is how far the store's time may be past a session's deadline before a reader itself appends an entry
	// that advances the clock. It is well below the one second of late expiry that docs/guarantees.md (G4) allows.
	maxExpiryLag = 400 * time.Millisecond
	// tickStagger spaces out the servers' attempts to append an entry that advances the clock, so that only one does. Each
	// server waits this much longer than the previous one in the member list.
	tickStagger = 150 * time.Millisecond
)

// catchUpForLinearizableReads catches up with everything acknowledged before the call. It retries until the request
// timeout, but never interrupts an attempt: loading a large log takes longer, and would restart from the beginning.
func (l *Log) catchUpForLinearizableReads(waitingReads int) (uint64, error) {
	l.metrics.readsPerRound.Observe(float64(waitingReads))
	ctx, cancel := context.WithTimeout(l.ctx, l.config.RequestTimeout)
	defer cancel()
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		err := l.tryCatchUp(l.ctx)
		switch {
		case err == nil:
			return l.AppliedIndex(), nil
		case l.ctx.Err() != nil:
			return 0, contract.ErrStopping()
		}
		sleep(ctx, pause)
		if ctx.Err() != nil {
			return 0, contract.AsError("read the log", err)
		}
	}
}

// tryCatchUp makes one attempt to catch up with the store.
func (l *Log) tryCatchUp(ctx context.Context) error {
	began, appliedBefore := l.config.Monotonic(), l.applied.Load()
	var limitMS int64 // fixed by the first read, because the ticks on a slow store would never reach a later one
	for {
		h, err := l.readHead(ctx)
		if err != nil {
			return err
		}
		if err := l.catchUp(ctx, h); err != nil {
			return err
		}
		limitMS = cmp.Or(limitMS, l.clock.nowMS()-maxExpiryLag.Milliseconds())
		deadline, found := l.machine.NextDeadlineMS()
		if !found || deadline > limitMS || l.machine.ClockMS() >= limitMS {
			break
		}
		if err := l.appendBatch(nil, expiriesPerTick); err != nil && !errors.Is(err, errLostRace) {
			return err
		}
	}
	l.startup.observeCatchUp(appliedBefore, l.applied.Load())
	for before := l.fresh.Load(); int64(began) > before && !l.fresh.CompareAndSwap(before, int64(began)); {
		before = l.fresh.Load()
	}
	return nil
}

// pollLoop polls the log and runs the periodic maintenance.
func (l *Log) pollLoop() {
	ticker := time.NewTicker(l.config.Poll)
	defer ticker.Stop()
	for {
		if _, err := l.rounds.Wait(l.ctx); err == nil {
			l.heartbeat()
			l.appendSessionExpiryEntries()
			l.reencryptIfDue()
			l.compactIfDue()
			l.reportFullStore()
		}
		l.writeMarkerFile()
		select {
		case <-ticker.C:
		case <-l.ctx.Done():
			return
		}
	}
}

// heartbeat refreshes this server's entry in the head if that is due.
func (l *Log) heartbeat() {
	now := l.clock.nowMS()
	if l.known.Load().cloneForUpdate().refreshServerRegistration(l.self, now) {
		// the next poll retries
		_, _ = l.updateHead(l.ctx, func(next *logHead) bool { return next.refreshServerRegistration(l.self, now) })
	}
}

// deregisterServer removes this server from the head, and reports whether it was the last one.
func (l *Log) deregisterServer(ctx context.Context) (last bool) {
	if l.known.Load() == nil {
		return false
	}
	_, err := l.updateHead(ctx, func(next *logHead) bool { // on failure its entry expires
		before := len(next.Servers)
		next.Servers = slices.DeleteFunc(next.Servers, func(s serverRecord) bool { return s.ID == l.self.ID })
		last = len(next.Servers) == 0
		return len(next.Servers) != before
	})
	return last && err == nil
}

// appendSessionExpiryEntries appends an entry that advances the clock when a session is due to expire, and repeats
// while overdue sessions remain.
func (l *Log) appendSessionExpiryEntries() {
	turn := slices.IndexFunc(l.known.Load().Servers, func(s serverRecord) bool { return s.ID == l.self.ID })
	late := time.Duration(min(max(turn, 0), 2)) * tickStagger
	deadline, found := l.machine.NextDeadlineMS()
	for found && deadline+late.Milliseconds() <= l.clock.nowMS() {
		l.metrics.ticks.Inc()
		if l.appendBatch(nil, expiriesPerTick) != nil {
			return
		}
		if deadline, found = l.machine.NextDeadlineMS(); deadline > l.machine.ClockMS() {
			return
		}
	}
}

// runSeedDefaultsHook runs the Seed hook, restarting it whenever the store has lost entries.
func (l *Log) runSeedDefaultsHook() {
	for l.ctx.Err() == nil {
		ctx, cancel := context.WithCancel(l.ctx)
		done := make(chan struct{})
		go func() {
			defer close(done)
			l.hooks.Seed(ctx)
		}()
		select {
		case <-l.reseed:
		case <-l.ctx.Done():
		}
		cancel()
		<-done
	}
}
