package contract

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// ElectionRetryAfter is the retry delay suggested to clients when there is no leader: about the length of an election.
const ElectionRetryAfter = time.Second

// CaughtUpAge is the staleness that a node must reach to become ready. At the request timeout, its first requests would
// wait for the whole backlog and fail. An idle node confirms its data several times a second.
const CaughtUpAge = time.Second

// ErrNoQuorum reports that a read or write reached no quorum. It was not applied. Its message also fits an external
// store, because most callers do not know which log they use.
func ErrNoQuorum() *session.Error {
	return &session.Error{
		Code: session.CodeNoQuorum, RetryAfter: ElectionRetryAfter,
		Message: "a majority of the nodes, or the external store, could not be reached in time; nothing was changed",
	}
}

// ErrOutcomeUnknown reports a write whose outcome could not be determined in time.
func ErrOutcomeUnknown() *session.Error {
	return &session.Error{
		Code:    session.CodeOutcomeUnknown,
		Message: "the change was sent, but its outcome did not become known in time: it may or may not have been applied",
	}
}

// ErrStopping is returned by a node that is shutting down.
func ErrStopping() *session.Error {
	return &session.Error{
		Code: session.CodeUnavailable, Message: "this node is stopping; retry on another node",
		RetryAfter: ElectionRetryAfter,
	}
}

// ErrStarting is returned by a node that is not ready yet, with the reason.
func ErrStarting(reason string) *session.Error {
	return &session.Error{Code: session.CodeUnavailable, Message: "this node is starting: " + reason,
		RetryAfter: ElectionRetryAfter}
}

// ErrInternal reports a bug. op names the failed operation; it and the cause appear only in the log.
func ErrInternal(op string, err error) *session.Error {
	return &session.Error{
		Code:    session.CodeInternal,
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
	var e *session.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		return e
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &session.Error{
			Code:       session.CodeUnavailable,
			Message:    "the request took too long and was canceled; nothing was changed",
			RetryAfter: ElectionRetryAfter,
			Err:        err,
		}
	default:
		return ErrInternal(op, err)
	}
}

// ErrNoSpace is the cause of the error with which a log rejects a command while its disk or store is full.
var ErrNoSpace = errors.New("only reserved space is left")

// ErrPartlyApplied is a cause of the errors that ErrRequestPartlyApplied has wrapped.
var ErrPartlyApplied = errors.New("a part of the request was applied")

// ErrRequestPartlyApplied wraps the error of a request that consists of several writes, of which done have succeeded.
// If done is 0, it returns err. Otherwise it returns CodeOutcomeUnknown, with action describing the successful writes.
func ErrRequestPartlyApplied(err error, done int, action string) error {
	var e *session.Error
	if !errors.As(err, &e) || done == 0 {
		return err
	}
	const advice = "; retry for the rest"
	partial := *e
	partial.Err = errors.Join(ErrPartlyApplied, e.Err)
	partial.Code = session.CodeOutcomeUnknown
	partial.Message = action + ", then a further write failed (" + strings.TrimSuffix(e.Message, advice) + ")" + advice
	return &partial
}
