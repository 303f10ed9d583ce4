package core

import (
	"context"
	"sync"
	"time"
)

// lazyTimeoutCtx is like context.WithTimeout, but starts its timer only when Done is called. Most requests never call
// it.
type lazyTimeoutCtx struct {
	context.Context
	deadline time.Time

	mu       sync.Mutex
	timed    context.Context // has the timer; nil until Done is called
	cancel   context.CancelFunc
	canceled bool
}

// WithLazyTimeout is context.WithTimeout, but starts its timer only when the first caller waits on Done.
func WithLazyTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	t := &lazyTimeoutCtx{Context: ctx, deadline: time.Now().Add(limit)}
	return t, t.finish
}

// finish is the context's CancelFunc.
func (t *lazyTimeoutCtx) finish() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.canceled = true
	if t.cancel != nil {
		t.cancel()
	}
}

// timerContext returns the context with the timer.
func (t *lazyTimeoutCtx) timerContext() context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timed == nil {
		t.timed, t.cancel = context.WithDeadline(t.Context, t.deadline)
		if t.canceled {
			t.cancel()
		}
	}
	return t.timed
}

// Deadline implements context.Context.
func (t *lazyTimeoutCtx) Deadline() (time.Time, bool) {
	if end, ok := t.Context.Deadline(); ok && end.Before(t.deadline) {
		return end, true
	}
	return t.deadline, true
}

// Done implements context.Context.
func (t *lazyTimeoutCtx) Done() <-chan struct{} { return t.timerContext().Done() }

// Err implements context.Context without starting the timer.
func (t *lazyTimeoutCtx) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.timed != nil:
		return t.timed.Err()
	case t.canceled:
		return context.Canceled
	case t.Context.Err() != nil:
		return t.Context.Err()
	case !time.Now().Before(t.deadline):
		return context.DeadlineExceeded
	}
	return nil
}

// AfterFunc saves derived contexts a goroutine.
func (t *lazyTimeoutCtx) AfterFunc(f func()) (stop func() bool) {
	return context.AfterFunc(t.timerContext(), f)
}
