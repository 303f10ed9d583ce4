package session

import (
	"context"
	"errors"
	"time"
)

// ElectionRetryAfter is the retry delay suggested to clients when there is no leader: about the length of an election.
const ElectionRetryAfter = time.Second

// ErrNoQuorum reports that a read or write reached no quorum. It was not applied.
func ErrNoQuorum() *Error {
	return &Error{
		Code: CodeNoQuorum, RetryAfter: ElectionRetryAfter,
		Message: "no majority of the cluster's nodes could be reached in time; nothing was changed",
	}
}

// ErrOutcomeUnknown reports a write whose outcome could not be determined in time.
func ErrOutcomeUnknown() *Error {
	return &Error{
		Code:    CodeOutcomeUnknown,
		Message: "the change was sent, but its outcome did not become known in time: it may or may not have been applied",
	}
}

// ErrStopping is returned by a node that is shutting down.
func ErrStopping() *Error {
	return &Error{
		Code: CodeUnavailable, Message: "this node is stopping; retry on another node", RetryAfter: ElectionRetryAfter,
	}
}

// ErrStarting is returned by a node that is not ready yet, with the reason.
func ErrStarting(reason string) *Error {
	return &Error{Code: CodeUnavailable, Message: "this node is starting: " + reason, RetryAfter: ElectionRetryAfter}
}

// ErrInternal reports a bug. op names the failed operation; it and the cause appear only in the log.
func ErrInternal(op string, err error) *Error {
	return &Error{
		Code:    CodeInternal,
		Message: "internal error; search the node's log for the request id",
		Err:     opError{op, err},
	}
}

// opError names a failed operation and formats its cause lazily.
type opError struct {
	op  string
	err error
}

func (w opError) Error() string { return w.op + ": " + w.err.Error() }
func (w opError) Unwrap() error { return w.err }

// AsError converts any error from a read to an *Error. Callers must map a write with an unknown outcome to
// ErrOutcomeUnknown first.
func AsError(op string, err error) error {
	var e *Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		return e
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &Error{
			Code:       CodeUnavailable,
			Message:    "the request took too long and was canceled; nothing was changed",
			RetryAfter: ElectionRetryAfter,
			Err:        err,
		}
	default:
		return ErrInternal(op, err)
	}
}
