package core

import (
	"context"
	"sync"
	"time"
)

// timeout is context.WithTimeout, but its timer starts when somebody waits for it. Most requests never do.
type timeout struct {
	context.Context
	end time.Time

	mu     sync.Mutex
	timed  context.Context // with the timer; nil = nobody has waited
	cancel context.CancelFunc
	over   bool
}

// LazyTimeout is context.WithTimeout, but starts its timer only when the first caller waits on Done.
func LazyTimeout(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	t := &timeout{Context: ctx, end: time.Now().Add(most)}
	return t, t.finish
}

// finish is the context's CancelFunc.
func (t *timeout) finish() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	if t.cancel != nil {
		t.cancel()
	}
}

// started returns the context with the timer.
func (t *timeout) started() context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timed == nil {
		t.timed, t.cancel = context.WithDeadline(t.Context, t.end)
		if t.over {
			t.cancel()
		}
	}
	return t.timed
}

// Deadline implements context.Context.
func (t *timeout) Deadline() (time.Time, bool) {
	if end, ok := t.Context.Deadline(); ok && end.Before(t.end) {
		return end, true
	}
	return t.end, true
}

// Done implements context.Context.
func (t *timeout) Done() <-chan struct{} { return t.started().Done() }

// Err implements context.Context. To ask is not to wait: it needs no timer.
func (t *timeout) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.timed != nil:
		return t.timed.Err()
	case t.over:
		return context.Canceled
	case t.Context.Err() != nil:
		return t.Context.Err()
	case !time.Now().Before(t.end):
		return context.DeadlineExceeded
	}
	return nil
}

// AfterFunc spares contexts that are made of this one a goroutine.
func (t *timeout) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(t.started(), f) }
