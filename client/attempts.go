package client

import (
	"context"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// attemptLog records the failed attempts of one call.
type attemptLog struct {
	last         *attemptError
	lastFromNode *attemptError            // the latest error that a node returned
	maybeApplied bool                     // an attempt may have applied the write
	took         map[uint32]time.Duration // how long each node took to fail, by index
}

func (h *attemptLog) add(node uint32, failed *attemptError, elapsed time.Duration) {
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

// hasTimeFor reports whether the context leaves a node as much time as it took before. Canceling an attempt would lose
// its error, such as a missing quorum, and leave the outcome of a write unknown.
func (h *attemptLog) hasTimeFor(ctx context.Context, node uint32) bool {
	deadline, ok := ctx.Deadline()
	return !ok || h.took[node] == 0 || time.Until(deadline) > h.took[node]
}

// finalError returns the error of the whole call, given the failure of its last attempt.
func (h *attemptLog) finalError(ctx context.Context, r *request, failed *attemptError) error {
	e := *failed.Error
	noResponse := !failed.fromNode &&
		h.lastFromNode != nil // a timeout is less informative than an earlier error from a node
	switch {
	case noResponse && failed.notApplied && !h.maybeApplied:
		e = *h.lastFromNode.Error
	case noResponse && failed.unknown:
		e.Message += "; the previous attempt failed with: " + h.lastFromNode.Message
	case h.maybeApplied && failed.leavesOutcomeUnknown(r):
		e.Code, e.Message, e.Field = session.CodeOutcomeUnknown, "an attempt may have been applied, and then: "+e.Message, ""
	}
	if err := context.Cause(ctx); err != nil {
		e.Err = &contextError{cause: err, last: e.Err}
	}
	return &e
}

// leavesOutcomeUnknown reports whether an earlier attempt may have been applied despite this failure. That holds for
// any rejected retry of a deletion or replacement: a caller that revokes all sessions, for example, is rejected
// afterwards. A rejected login or touch leaves nothing usable behind.
func (f *attemptError) leavesOutcomeUnknown(r *request) bool {
	return f.notApplied || r.method == http.MethodDelete || r.method == http.MethodPut
}

// contextError wraps both the context's error and that of the last attempt, for errors.Is.
type contextError struct{ cause, last error }

func (e *contextError) Error() string   { return e.cause.Error() + " (" + e.last.Error() + ")" }
func (e *contextError) Unwrap() []error { return []error{e.cause, e.last} }
