package webhook

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// minRetryDelay and maxRetryDelay bound the backoff of one round of attempts, which takes about a minute.
	minRetryDelay = 500 * time.Millisecond
	maxRetryDelay = 32 * time.Second
	// warnInterval is how often a failing receiver is logged.
	warnInterval = 10 * time.Minute
)

// deliver makes one round of attempts. It returns nil once the receiver has accepted the event, or a reset in its
// place.
func (s *Sender) deliver(ctx context.Context, e *session.Event) error {
	id := string(e.ID)
	if e.Kind == session.EventReset { // a reset event has no id, but retries need a stable one
		id = "reset:" + string(s.resumeEventID())
	}
	s.sending.Store(new(e.Time))
	defer s.sending.Store(nil)
	err := s.attempt(ctx, id, e)
	isAlwaysRejected := isRejection(err)
	for wait := minRetryDelay; err != nil && wait <= maxRetryDelay; wait *= 2 {
		sleep(ctx, wait)
		err = s.attempt(ctx, id, e)
		isAlwaysRejected = isAlwaysRejected && isRejection(err)
	}
	if isAlwaysRejected && e.Kind != session.EventReset {
		err = s.replaceWithReset(ctx, e)
	}
	if err == nil && s.failing.Swap(0) != 0 {
		s.config.Logger.Info("the webhook receiver has recovered")
	}
	return err
}

// replaceWithReset gives up an event if the receiver rejects only that one. A user chooses parts of it, such as the
// user agent, and could otherwise hold up all later events at a receiver that filters them.
func (s *Sender) replaceWithReset(ctx context.Context, e *session.Event) error {
	id := string(e.ID)
	reset := &session.Event{Kind: session.EventReset, Time: e.Time, Reason: session.ResetRejected}
	if err := s.attempt(ctx, "rejected:"+id, reset); err != nil {
		return err
	}
	err := s.attempt(ctx, id, e) // the receiver may have rejected everything until just now
	if !isRejection(err) {
		return err
	}
	s.replaced.Add(1)
	s.config.Logger.Warn("the webhook receiver keeps rejecting an event, and has got a reset in its place",
		slog.String("event", id), slog.String("user", e.User), slog.String("error", errorWithoutURL(err)))
	return nil
}

// attempt is postEvent with metrics and warnings.
func (s *Sender) attempt(ctx context.Context, id string, e *session.Event) error {
	err := s.postEvent(ctx, id, e)
	if err == nil {
		s.delivered.Add(1)
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s.failed.Add(1)
	isFirst := s.failing.CompareAndSwap(0, time.Now().Unix())
	if isFirst || time.Since(s.warnedAt) > warnInterval {
		s.warnedAt = time.Now()
		s.config.Logger.Warn("the webhook receiver is not accepting events; they are queued and retried",
			slog.String("event", id), slog.String("error", errorWithoutURL(err)))
	}
	return err
}

// errorWithoutURL omits the receiver's URL, which may contain a secret.
func errorWithoutURL(err error) string {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err
	}
	return err.Error()
}
