package fsm

import (
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/session"
)

// ResultError returns the *session.Error with which a command was rejected, or nil if it succeeded.
func ResultError(r *fsmpb.Result) error {
	f := r.GetRejection()
	if f == nil {
		return nil
	}
	e := &session.Error{
		Code: session.Code(f.Code), Field: f.Field, Message: f.Message,
		RetryAfter: time.Duration(f.RetryAfterMs) * time.Millisecond,
	}
	if f.Outdated != fsmpb.Outdated_OUTDATED_UNSPECIFIED {
		e.Err = StaleStateError(f.Outdated)
	}
	return e
}

func errorToRejection(e *session.Error) *fsmpb.Rejection {
	var o StaleStateError
	_ = errors.As(e.Err, &o) // o stays zero for other causes
	return &fsmpb.Rejection{
		Code:  string(e.Code),
		Field: e.Field, Message: e.Message, RetryAfterMs: e.RetryAfter.Milliseconds(), Outdated: fsmpb.Outdated(o),
	}
}

// StaleStateError is the cause of a rejection due to the proposing node's stale state. The node retries after it has
// applied the rejecting entry, so the client sees no error.
type StaleStateError = reject.StaleStateError

const (
	// OutdatedPolicy means that the key format or attribute location of the login's policy has changed since the node read
	// it.
	OutdatedPolicy = StaleStateError(fsmpb.Outdated_OUTDATED_POLICY)
	// OutdatedCarried means that the attributes which a login inherits from the session it replaces have changed since the
	// node read them.
	OutdatedCarried = StaleStateError(fsmpb.Outdated_OUTDATED_CARRIED)
	// OutdatedLocation: the session's attributes are now node-local.
	OutdatedLocation = StaleStateError(fsmpb.Outdated_OUTDATED_ATTRIBUTES_LOCAL)
	// OutdatedApplication means that an application's settings have changed since the node read them.
	OutdatedApplication = StaleStateError(fsmpb.Outdated_OUTDATED_APPLICATION)
	// OutdatedStaging means that the buffer for reassembling large commands is full, or no longer holds a command's
	// earlier chunks.
	OutdatedStaging = StaleStateError(fsmpb.Outdated_OUTDATED_STAGING)
)

func errStaleState(o StaleStateError) *session.Error {
	return &session.Error{Code: session.CodeConflict, Message: o.Error() + "; try again", Err: o}
}

// withField sets the field of e, which may be nil.
func withField(field string, e *session.Error) *session.Error {
	if e != nil {
		e.Field = field
	}
	return e
}

func errExists(resource string) *session.Error {
	return &session.Error{Code: session.CodeExists, Field: resource, Message: "this name is already in use"}
}

// invalidValue rejects field with the reason of a failed validation. It returns nil if err is nil.
func invalidValue(field string, err error) *session.Error {
	if err == nil {
		return nil
	}
	reason := err.Error()
	if e, ok := errors.AsType[*session.Error](err); ok {
		reason = e.Message
	}
	return session.Invalid(field, "%s", reason)
}

// invalidField is invalidValue for the field that err names, or for fallback if it names none.
func invalidField(fallback string, err error) *session.Error {
	if e, ok := errors.AsType[*session.Error](err); ok && e.Field != "" {
		return invalidValue(e.Field, err)
	}
	return invalidValue(fallback, err)
}
