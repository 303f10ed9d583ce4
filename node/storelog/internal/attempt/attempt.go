// Package attempt retries requests to a network store and tracks whether a write with a lost response may have taken
// effect. The store classifies its own errors.
package attempt

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/session"
)

// retryAfter is the RetryAfter of the returned errors.
const retryAfter = time.Second

// RetryPolicy is a retry policy.
type RetryPolicy struct {
	Store   string // the store's name in errors
	Max     int
	Backoff func(attempt int) time.Duration // returns the delay after an attempt; attempts are numbered from 1
}

// StoreError is a classified store or network error.
type StoreError struct {
	Code      session.Code // used if definitely nothing was written
	Message   string
	Unknown   string // the message if something may have been written; "" = "did not respond"
	NotDone   bool   // the request had no effect
	Retryable bool   // a prompt retry may succeed
	Cause     error
}

// Error implements error.
func (se *StoreError) Error() string { return se.Message }

// Unwrap returns the cause.
func (se *StoreError) Unwrap() error { return se.Cause }

// NotAppliedError returns the error for a request that definitely had no effect.
func (se *StoreError) NotAppliedError() error {
	e := &session.Error{Code: se.Code, Message: se.Message, RetryAfter: retryAfter, Err: se.Cause}
	if e.Code == session.CodeInternal {
		e.RetryAfter = 0
	}
	return e
}

// Read runs an idempotent request with retries. request returns nil or a *StoreError.
func (p RetryPolicy) Read(ctx context.Context, request func() error) error {
	return p.retry(ctx, request, func(f *StoreError) error { return f.NotAppliedError() })
}

// Write runs a conditional write with retries. try returns nil, storelog.ErrChanged or a *StoreError. If the condition
// fails after a lost response, appliedByUs reports whether an earlier try caused that; it is nil if try detects this
// itself. A write that succeeded and was then overwritten looks like one that failed, so its outcome is
// CodeOutcomeUnknown.
func (p RetryPolicy) Write(ctx context.Context, try func() error, appliedByUs func() (bool, error)) error {
	unknown := false // an earlier try may have succeeded
	return p.retry(ctx, func() error {
		err := try()
		if !unknown || !errors.Is(err, storelog.ErrChanged) {
			return err
		}
		if appliedByUs != nil {
			if done, err := appliedByUs(); err == nil && done {
				return nil
			}
		}
		return &StoreError{Cause: errors.New("the record has changed since the response was lost")}
	}, func(f *StoreError) error {
		unknown = unknown || !f.NotDone
		if !unknown {
			return f.NotAppliedError()
		}
		message := cmp.Or(f.Unknown, p.Store+" did not respond; the change may have been made")
		return &session.Error{Code: session.CodeOutcomeUnknown, Message: message, RetryAfter: retryAfter, Err: f.Cause}
	})
}

// retry repeats request until it returns no *StoreError or retrying cannot help. classify is called for each such
// error; its last result is returned.
func (p RetryPolicy) retry(ctx context.Context, request func() error, classify func(f *StoreError) error) error {
	for n := 1; ; n++ {
		err := request()
		var f *StoreError
		if !errors.As(err, &f) {
			return err
		}
		result := classify(f)
		if n == p.Max || !f.Retryable || !p.backoff(ctx, n) {
			return result
		}
	}
}

func (p RetryPolicy) backoff(ctx context.Context, attempt int) bool {
	t := time.NewTimer(p.Backoff(attempt))
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
