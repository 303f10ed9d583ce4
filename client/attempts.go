package client

import (
	"context"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// failedAttemptLog records the failed attempts of one call.
type failedAttemptLog struct {
	last         *attemptError
	lastFromNode *attemptError            // the latest error that a node returned
	maybeApplied bool                     // an attempt may have applied the write
	took         map[uint32]time.Duration // how long each node took to fail, by index
}

func (l *failedAttemptLog) add(node uint32, failed *attemptError, elapsed time.Duration) {
	if l.took == nil {
		l.took = make(map[uint32]time.Duration)
	}
	l.took[node] = elapsed
	l.maybeApplied = l.maybeApplied || failed.unknown
	l.last = failed
	if failed.fromNode {
		l.lastFromNode = failed
	}
}

// hasTimeToRetryNode reports whether enough time remains before the context's deadline to retry a node, based on how
// long its last attempt took. Canceling an attempt midway would lose its error, such as a missing quorum, and leave the
// outcome of a write unknown.
func (l *failedAttemptLog) hasTimeToRetryNode(ctx context.Context, nodeIndex uint32) bool {
	deadline, ok := ctx.Deadline()
	return !ok || l.took[nodeIndex] == 0 || time.Until(deadline) > l.took[nodeIndex]
}

// finalError returns the error of the whole call, given the failure of its last attempt.
func (l *failedAttemptLog) finalError(ctx context.Context, r *request, failed *attemptError) error {
	e := *failed.Error
	noResponse := !failed.fromNode &&
		l.lastFromNode != nil // a timeout is less informative than an earlier error from a node
	switch {
	case noResponse && failed.notApplied && !l.maybeApplied:
		e = *l.lastFromNode.Error
	case noResponse && failed.unknown:
		e.Message += "; the previous attempt failed with: " + l.lastFromNode.Message
	case l.maybeApplied && failed.leavesOutcomeUnknown(r):
		e.Code = session.CodeOutcomeUnknown
		e.Message = "an attempt may have been applied, and then: " + e.Message
		e.Field = ""
	}
	if err := context.Cause(ctx); err != nil {
		e.Err = &retryInterruptedError{cause: err, last: e.Err}
	}
	return &e
}

// leavesOutcomeUnknown reports whether the call's outcome stays unknown when this failure follows an attempt that may
// have been applied. That is so if this attempt was merely not applied, and for any DELETE or PUT, whose retry may be
// rejected because the first attempt succeeded: revoking all sessions, for example, also revokes the caller's. A
// rejected login or touch leaves nothing usable behind.
func (e *attemptError) leavesOutcomeUnknown(r *request) bool {
	return e.notApplied || r.method == http.MethodDelete || r.method == http.MethodPut
}

// retryInterruptedError wraps both the context's error and that of the last attempt, for errors.Is.
type retryInterruptedError struct{ cause, last error }

func (e *retryInterruptedError) Error() string   { return e.cause.Error() + " (" + e.last.Error() + ")" }
func (e *retryInterruptedError) Unwrap() []error { return []error{e.cause, e.last} }
