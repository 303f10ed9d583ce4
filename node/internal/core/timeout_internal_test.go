package core

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestLazyTimeout_MatchesContextWithTimeout holds WithLazyTimeout to context.WithTimeout, whenever a caller begins to
// wait.
func TestLazyTimeout_MatchesContextWithTimeout(t *testing.T) {
	t.Parallel()
	const limit = time.Second
	for name, test := range map[string]struct {
		parent, late time.Duration // when the parent is canceled (0 = never) and when Done is called (0 = at once)
		finish       bool
		after        time.Duration
		want         error
	}{
		"in time":              {after: limit, want: context.DeadlineExceeded},
		"looked at later":      {late: limit / 2, after: limit / 2, want: context.DeadlineExceeded},
		"looked at too late":   {late: 2 * limit, want: context.DeadlineExceeded},
		"finished before":      {finish: true, want: context.Canceled},
		"the parent is sooner": {parent: limit / 4, after: limit / 4, want: context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				parent, cancel := context.WithCancel(t.Context())
				defer cancel()
				if test.parent != 0 {
					time.AfterFunc(test.parent, cancel)
				}
				ctx, finish := WithLazyTimeout(parent, limit)
				defer finish()
				child, stop := context.WithCancel(ctx)
				defer stop()
				if test.late != 0 {
					ctx, finish = WithLazyTimeout(parent, limit) // one without a child
					defer finish()
					time.Sleep(test.late)
					if err := ctx.Err(); (err != nil) != (test.late >= limit) {
						t.Errorf("after %v, before Done is called: %v", test.late, err)
					}
				} else if err := ctx.Err(); err != nil {
					t.Errorf("before its end: %v", err)
				}
				if test.finish {
					finish()
				}
				began := time.Now()
				<-ctx.Done()
				if took := time.Since(began); took != test.after || !errors.Is(ctx.Err(), test.want) {
					t.Errorf("got %v after %v, want %v after %v", ctx.Err(), took, test.want, test.after)
				}
				if <-child.Done(); child.Err() == nil {
					t.Error("a context made of it goes on")
				}
			})
		})
	}
}

// Every request calls Err, so it must not start the timer.
func TestLazyTimeout_ErrStartsNoTimer(t *testing.T) {
	ctx, finish := WithLazyTimeout(t.Context(), time.Hour)
	defer finish()
	if allocated := testing.AllocsPerRun(100, func() { _ = ctx.Err() }); allocated != 0 {
		t.Errorf("%v allocations", allocated)
	}
	if ctx.(*lazyTimeoutCtx).timed != nil {
		t.Error("the timer runs although Done was not called")
	}
}
