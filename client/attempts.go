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

func (h *failedAttemptLog) add(node uint32, failed *attemptError, elapsed time.Duration) {
	if h.took == nil {
		h.took = make(map[uint32]time.Duration)
	}
	h.took[node] = elapsed
	h.maybeApplied = h.maybeApplied || failed.unknown
	h.last = failed
	if failed.fromNode {
		h.lastFromNode = failed
	}
}

// hasTimeToRetryNode reports whether enough time remains before the context's deadline to retry a node, based on how
// long its last attempt took. Canceling an attempt midway would lose its error, such as a missing quorum, and leave the
// outcome of a write unknown.
func (h *failedAttemptLog) hasTimeToRetryNode(ctx context.Context, nodeIndex uint32) bool {
	deadline, ok := ctx.Deadline()
	return !ok || h.took[nodeIndex] == 0 || time.Until(deadline) > h.took[nodeIndex]
}

// finalError returns the error of the whole call, given the failure of its last attempt.
func (h *failedAttemptLog) finalError(ctx context.Context, r *request, failed *attemptError) error {
	e := *failed.Error
	noResponse := !failed.fromNode &&
		h.lastFromNode != nil // a timeout is less informative than an earlier error from a node
	switch {
	case noResponse && failed.notApplied && !h.maybeApplied:
		e = *h.lastFromNode.Error
	case noResponse && failed.unknown:
		e.Message += "; the previous attempt failed with: " + h.lastFromNode.Message
	case h.maybeApplied && failed.leavesOutcomeUnknown(r):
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
func (f *attemptError) leavesOutcomeUnknown(r *request) bool {
	return f.notApplied || r.method == http.MethodDelete || r.method == http.MethodPut
}

// retryInterruptedError wraps both the context's error and that of the last attempt, for errors.Is.
type retryInterruptedError struct{ cause, last error }

func (e *retryInterruptedError) Error() string   { return e.cause.Error() + " (" + e.last.Error() + ")" }
func (e *retryInterruptedError) Unwrap() []error { return []error{e.cause, e.last} }
