package storelog

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// expiriesPerTick is the maximum number of sessions that one tick expires.
	expiriesPerTick = 512
	// maxExpiryLag is how far the store's time may be past a deadline before a reader appends a tick itself. It is well
	// below the second that G4 allows.
	maxExpiryLag = 400 * time.Millisecond
	// tickStagger is how much longer each server waits with a tick than its predecessor in the head's list, so that only
	// one appends it.
	tickStagger = 150 * time.Millisecond
)

// catchUpForReads catches up with everything acknowledged before the call. It retries until the request timeout.
func (l *Log) catchUpForReads(reads int) (uint64, error) {
	l.metrics.readsPerRound.Observe(float64(reads))
	ctx, cancel := context.WithTimeout(l.ctx, l.config.RequestTimeout)
	defer cancel()
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		err := l.tryCatchUp(ctx)
		switch {
		case err == nil:
			return l.AppliedIndex(), nil
		case l.ctx.Err() != nil:
			return 0, session.ErrStopping()
		}
		l.sleep(ctx, pause)
		if ctx.Err() != nil {
			return 0, session.AsError("read the log", err)
		}
	}
}

// tryCatchUp makes one attempt to catch up with the store.
func (l *Log) tryCatchUp(ctx context.Context) error {
	began := l.config.Monotonic()
	for {
		h, err := l.readHead(ctx)
		if err != nil {
			return err
		}
		if err := l.catchUp(ctx, h); err != nil {
			return err
		}
		limit := l.clock.nowMS() - maxExpiryLag.Milliseconds()
		deadline, found := l.machine.NextDeadlineMS()
		if !found || deadline > limit || l.machine.ClockMS() >= limit {
			break
		}
		if err := l.appendBatch(nil, expiriesPerTick); err != nil && !errors.Is(err, errLostRace) {
			return err
		}
	}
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
			l.appendExpiryTicks()
			l.reencryptIfDue()
			l.compactIfDue()
		}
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
	if l.known.Load().cloneForUpdate().refreshServer(l.self, now) {
		// the next poll retries
		_, _ = l.updateHead(l.ctx, func(next *logHead) bool { return next.refreshServer(l.self, now) })
	}
}

// deregisterServer removes this server from the head.
func (l *Log) deregisterServer(ctx context.Context) {
	if l.known.Load() == nil {
		return
	}
	_, _ = l.updateHead(ctx, func(next *logHead) bool { // on failure its entry expires
		before := len(next.Servers)
		next.Servers = slices.DeleteFunc(next.Servers, func(s serverRecord) bool { return s.ID == l.self.ID })
		return len(next.Servers) != before
	})
}

// appendExpiryTicks appends a tick when a session is due, and more while the last one left overdue sessions.
func (l *Log) appendExpiryTicks() {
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

// runSeedHook runs the Seed hook, restarting it whenever the store has lost entries.
func (l *Log) runSeedHook() {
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
