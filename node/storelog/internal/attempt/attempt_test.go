package attempt_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/internal/attempt"
	"github.com/hydrastore/hydrastore/session"
)

var (
	errCause = errors.New("cause")
	// notDone, lost and rejected are the kinds of store errors.
	notDone = &attempt.StoreError{
		Code: session.CodeOverloaded, Message: "busy", NotDone: true, Retryable: true, Cause: errCause,
	}
	lost     = &attempt.StoreError{Code: session.CodeUnavailable, Message: "silent", Retryable: true, Cause: errCause}
	rejected = &attempt.StoreError{Code: session.CodeInternal, Message: "strange", NotDone: true, Cause: errCause}
)

func threeAttempts() attempt.RetryPolicy {
	return attempt.RetryPolicy{Store: "The store", Max: 3, Backoff: func(int) time.Duration { return 0 }}
}

// responses returns the errors one after another and counts the calls.
func responses(calls *int, errs ...error) func() error {
	return func() error {
		*calls++
		return errs[*calls-1]
	}
}

func TestRead(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replies []error
		want    session.Code
	}{
		"at once":               {[]error{nil}, ""},
		"at last":               {[]error{lost, notDone, nil}, ""},
		"never":                 {[]error{lost, lost, lost}, session.CodeUnavailable},
		"what helps no further": {[]error{lost, rejected}, session.CodeInternal},
	} {
		calls := 0
		err := threeAttempts().Read(t.Context(), responses(&calls, c.replies...))
		if session.CodeOf(err) != c.want || calls != len(c.replies) || (err != nil && !errors.Is(err, errCause)) {
			t.Errorf("%s: %v after %d", name, err, calls)
		}
	}
}

func TestWrite(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replies     []error
		appliedByUs func() (bool, error) // nil = try detects it itself
		want        session.Code
		changed     bool
	}{
		"at once":                     {[]error{nil}, nil, "", false},
		"another came first":          {[]error{storelog.ErrChanged}, nil, "", true},
		"another came first, at last": {[]error{notDone, storelog.ErrChanged}, nil, "", true},
		"certainly nothing was done":  {[]error{notDone, notDone, notDone}, nil, session.CodeOverloaded, false},
		"rejected":                    {[]error{notDone, rejected}, nil, session.CodeInternal, false},
		"no response, then success":   {[]error{lost, nil}, nil, "", false},
		"no response at all":          {[]error{lost, lost, lost}, nil, session.CodeOutcomeUnknown, false},
		"no response, then rejected":  {[]error{lost, rejected}, nil, session.CodeOutcomeUnknown, false},
		"no response, then changed":   {[]error{lost, storelog.ErrChanged}, nil, session.CodeOutcomeUnknown, false},
		"changed by an earlier try": {[]error{lost, storelog.ErrChanged}, func() (bool, error) { return true, nil },
			"", false},
		"changed by another writer": {[]error{lost, storelog.ErrChanged}, func() (bool, error) {
			return false,
				nil
		}, session.CodeOutcomeUnknown, false},
		"changed by an unknown writer": {[]error{lost, storelog.ErrChanged}, func() (bool, error) {
			return true,
				errCause
		}, session.CodeOutcomeUnknown, false},
		"changed, and nothing was lost": {[]error{notDone, storelog.ErrChanged}, func() (bool, error) {
			return true,
				nil
		}, "", true},
		"no response, then only failures": {[]error{lost, notDone, notDone}, nil, session.CodeOutcomeUnknown, false},
	} {
		calls := 0
		err := threeAttempts().Write(t.Context(), responses(&calls, c.replies...), c.appliedByUs)
		if errors.Is(err, storelog.ErrChanged) != c.changed || (!c.changed && session.CodeOf(err) != c.want) ||
			calls != len(c.replies) {
			t.Errorf("%s: %v after %d", name, err, calls)
		}
		if c.want == session.CodeOutcomeUnknown &&
			!strings.HasPrefix(err.Error(), string(session.CodeOutcomeUnknown)+": The store did not respond") {
			t.Errorf("%s: got %q", name, err)
		}
	}
}

// If the store responded but the outcome is still unknown, the error gives the reason.
func TestWrite_UnknownOutcomeHasReason(t *testing.T) {
	t.Parallel()
	calls := 0
	behind := &attempt.StoreError{
		Code:      session.CodeUnavailable,
		Message:   "behind",
		Unknown:   "others do not have it",
		Retryable: true,
	}
	err := threeAttempts().Write(t.Context(), responses(&calls, behind, behind, behind), nil)
	if session.CodeOf(err) != session.CodeOutcomeUnknown || !strings.HasSuffix(err.Error(), "others do not have it") ||
		calls != 3 {
		t.Errorf("a write: %v after %d", err, calls)
	}
	calls = 0
	err = threeAttempts().Read(t.Context(), responses(&calls, behind, behind, behind))
	if session.CodeOf(err) != session.CodeUnavailable || !strings.HasSuffix(err.Error(), "behind") {
		t.Errorf("a read: %v", err)
	}
}

func TestRetry_StopsWhenContextIsDone(t *testing.T) {
	t.Parallel()
	ctx, end := context.WithCancel(t.Context())
	a := attempt.RetryPolicy{Store: "The store", Max: 3, Backoff: func(int) time.Duration { return time.Hour }}
	calls := 0
	err := a.Write(ctx, func() error { calls++; end(); return lost }, nil)
	if session.CodeOf(err) != session.CodeOutcomeUnknown || calls != 1 {
		t.Errorf("%v after %d", err, calls)
	}
}
