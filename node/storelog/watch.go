package storelog

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// endsPerTick is how many sessions an entry ends that only carries time.
	endsPerTick = 512
	// overdue is how far the store's time may be past a deadline before a reader writes such an entry itself. It
	// stays well below the second that G4 allows.
	overdue = 400 * time.Millisecond
	// turnPause is how much longer each server waits with it than the one before it in the head's list: one of them
	// writes it, not all.
	turnPause = 150 * time.Millisecond
)

// round makes sure that this server knows all that was acknowledged before the call. It asks until the store answers,
// at most for the request timeout.
func (l *Log) round(reads int) (uint64, error) {
	l.metrics.readsPerRound.Observe(float64(reads))
	ctx, cancel := context.WithTimeout(l.life, l.config.RequestTimeout)
	defer cancel()
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		err := l.confirm(ctx)
		switch {
		case err == nil:
			return l.Applied(), nil
		case l.life.Err() != nil:
			return 0, session.ErrStopping()
		}
		l.pause(ctx, pause)
		if ctx.Err() != nil {
			return 0, session.AsError("read the log", err)
		}
	}
}

// confirm asks the store once whether anything is missing.
func (l *Log) confirm(ctx context.Context) error {
	began := l.config.Monotonic()
	for {
		h, err := l.readHead(ctx)
		if err != nil {
			return err
		}
		if err := l.follow(ctx, h); err != nil {
			return err
		}
		limit := l.clock.nowMS() - overdue.Milliseconds()
		deadline, some := l.machine.NextDeadlineMS()
		if !some || deadline > limit || l.machine.ClockMS() >= limit {
			break
		}
		if err := l.append(nil, endsPerTick); err != nil && !errors.Is(err, errOvertaken) {
			return err
		}
	}
	for before := l.fresh.Load(); int64(began) > before && !l.fresh.CompareAndSwap(before, int64(began)); {
		before = l.fresh.Load()
	}
	return nil
}

// watch follows the log when nobody asks, and does what one of the servers has to do now and then.
func (l *Log) watch() {
	ticker := time.NewTicker(l.config.Poll)
	defer ticker.Stop()
	for {
		if _, err := l.rounds.Wait(l.life); err == nil {
			l.greet()
			l.tick()
			l.reencryptIfDue()
			l.compactIfWorthwhile()
		}
		select {
		case <-ticker.C:
		case <-l.life.Done():
			return
		}
	}
}

// greet tells the others that this server is there.
func (l *Log) greet() {
	now := l.clock.nowMS()
	if l.known.Load().next().greet(l.self, now) {
		_, _ = l.changeHead(l.life, func(next *head) bool { return next.greet(l.self, now) }) // the next look tries again
	}
}

// leave takes this server off the list.
func (l *Log) leave(ctx context.Context) {
	if l.known.Load() == nil {
		return
	}
	_, _ = l.changeHead(ctx, func(next *head) bool { // else the others forget it after a while
		before := len(next.Servers)
		next.Servers = slices.DeleteFunc(next.Servers, func(s server) bool { return s.ID == l.self.ID })
		return len(next.Servers) != before
	})
}

// tick writes an entry that carries time when a session is due, and goes on while more are due than one entry ends.
func (l *Log) tick() {
	turn := slices.IndexFunc(l.known.Load().Servers, func(s server) bool { return s.ID == l.self.ID })
	late := time.Duration(min(max(turn, 0), 2)) * turnPause
	deadline, some := l.machine.NextDeadlineMS()
	for some && deadline+late.Milliseconds() <= l.clock.nowMS() {
		l.metrics.ticks.Inc()
		if l.append(nil, endsPerTick) != nil {
			return
		}
		if deadline, some = l.machine.NextDeadlineMS(); deadline > l.machine.ClockMS() {
			return
		}
	}
}

// seed runs the hook, anew each time when the store has lost entries.
func (l *Log) seed() {
	for l.life.Err() == nil {
		ctx, cancel := context.WithCancel(l.life)
		done := make(chan struct{})
		go func() {
			defer close(done)
			l.hooks.Seed(ctx)
		}()
		select {
		case <-l.seedAgain:
		case <-l.life.Done():
		}
		cancel()
		<-done
	}
}
