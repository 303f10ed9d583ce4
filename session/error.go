package session

import (
	"errors"
	"fmt"
	"time"
)

// Code is the stable, machine-readable kind of an Error. Codes are part of the API: they are never renamed.
type Code string

const (
	// CodeInvalid: the request is malformed or breaks a rule that does not depend on the cluster's state.
	CodeInvalid Code = "invalid_request"
	// CodeTooLarge: a named limit on a size or count was exceeded.
	CodeTooLarge Code = "too_large"
	// CodeUnauthenticated: the key is missing, unknown, expired, revoked or malformed, or the user name or password is
	// wrong. The error never reveals which.
	CodeUnauthenticated Code = "unauthenticated"
	// CodeCallerUnauthenticated: the caller's own key is invalid, in a request about another user's key or password. Those
	// were not checked, so this does not mean that the user is logged out.
	CodeCallerUnauthenticated Code = "caller_unauthenticated"
	// CodeReauthenticate: the key is valid, but the user's last authentication is older than the caller accepts.
	CodeReauthenticate Code = "reauthenticate"
	// CodeForbidden: the caller is authenticated but lacks permission.
	CodeForbidden Code = "forbidden"
	// CodeNotFound: the named session, user, policy or member does not exist.
	CodeNotFound Code = "not_found"
	// CodeExists: the object to create already exists.
	CodeExists Code = "already_exists"
	// CodeConflict: the state changed concurrently (a user was edited during a login), or forbids the change.
	CodeConflict Code = "conflict"
	// CodeVersionMismatch: If-Match does not match the current version.
	CodeVersionMismatch Code = "version_mismatch"
	// CodeHistoryMismatch: the log position in the request was issued before the cluster was restored, or by another
	// cluster.
	CodeHistoryMismatch Code = "history_mismatch"
	// CodeIdempotencyMismatch: the Idempotency-Key was already used for a different request.
	CodeIdempotencyMismatch Code = "idempotency_mismatch"
	// CodeThrottled: too many failed logins for this user or from this address; the password was not checked.
	CodeThrottled Code = "throttled"
	// CodeSessionLimit: a policy's or the cluster's session limit is reached, and its rule is to reject. Field names the
	// limit.
	CodeSessionLimit Code = "session_limit"
	// CodeOutOfMemory: the write would exceed the cluster's memory budget or a service's quota; it was not applied.
	CodeOutOfMemory Code = "out_of_memory"
	// CodeOverloaded: a queue is full, or ended sessions must be removed before a login; the request was not applied.
	CodeOverloaded Code = "overloaded"
	// CodeNoQuorum: no quorum was reached in time; the request was not applied.
	CodeNoQuorum Code = "no_quorum"
	// CodeOutcomeUnknown: the write may or may not have been applied.
	CodeOutcomeUnknown Code = "outcome_unknown"
	// CodeIndexTimeout: the node did not reach min_index within the request timeout.
	CodeIndexTimeout Code = "index_timeout"
	// CodeTooStale: a local read was rejected because the node's data is older than max_stale.
	CodeTooStale Code = "too_stale"
	// CodeUnavailable: the node is starting, draining or stopped; the request was not applied.
	CodeUnavailable Code = "unavailable"
	// CodeInternal: a bug in Hydrastore; the node logs the cause under the request id.
	CodeInternal Code = "internal"
)

// Error is the only error type that a Service returns. Message is human-readable and contains no secret.
type Error struct {
	Code       Code
	Message    string
	Field      string        // the offending field, parameter or header; "" when none
	RetryAfter time.Duration // how long to wait before retrying; 0 = waiting does not help
	Err        error         // the cause, for logs only: it never reaches a client
}

// Error returns the code, field, message and cause, for logs.
func (e *Error) Error() string {
	text := string(e.Code) + ": " + e.Message
	if e.Field != "" {
		text = string(e.Code) + ": " + e.Field + ": " + e.Message
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target has the same code, field and message, or consists of the same code only. Both
// errors.Is(err, ErrUnauthenticated()) and errors.Is(err, &Error{Code: c}) work.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	if !ok || t.Code != e.Code {
		return false
	}
	codeOnly := t.Message == "" && t.Field == ""
	return codeOnly || (t.Message == e.Message && t.Field == e.Field)
}

// CodeOf returns the code of err, CodeInternal when it carries none, "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return CodeInternal
}

// Errorf returns an Error with a formatted message.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Invalid returns a CodeInvalid error for a field.
func Invalid(field, format string, args ...any) *Error {
	return &Error{Code: CodeInvalid, Field: field, Message: fmt.Sprintf(format, args...)}
}

// TooLarge returns a CodeTooLarge error for a field.
func TooLarge(field, format string, args ...any) *Error {
	return &Error{Code: CodeTooLarge, Field: field, Message: fmt.Sprintf(format, args...)}
}

// ErrUnauthenticated is the single error for every invalid key, whatever the reason.
func ErrUnauthenticated() *Error {
	return &Error{Code: CodeUnauthenticated, Message: "the session key is not valid, or its session has ended"}
}
