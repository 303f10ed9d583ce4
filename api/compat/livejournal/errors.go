package livejournal

import (
	"errors"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The LiveJournal error codes that can occur here.
const (
	codeUserName    = 100
	codePassword    = 101
	codeExpired     = 105
	codeMissing     = 200
	codeMethod      = 201
	codeTooMany     = 202
	codeArguments   = 203
	codeBanned      = 402
	codeInternal    = 500
	codeUnknown     = 501
	codeUnavailable = 502
	codeLock        = 503
)

var faultTexts = map[int]string{
	codeUserName:    "Invalid username",
	codePassword:    "Invalid password",
	codeExpired:     "Challenge expired",
	codeMissing:     "Missing required argument(s)",
	codeMethod:      "Unknown method",
	codeTooMany:     "Too many arguments",
	codeArguments:   "Invalid argument(s)",
	codeBanned:      "Your IP address is temporarily banned for exceeding the login failure rate.",
	codeInternal:    "Internal server error",
	codeUnknown:     "Database error",
	codeUnavailable: "Database temporarily unavailable",
	codeLock:        "Error obtaining necessary database lock",
}

// fault is an error in the form sent to clients.
type fault struct {
	code int
	text string // the complete message
}

// newFault builds the message that LiveJournal's servers would send. detail is optional.
func newFault(code int, detail string) fault {
	prefix := ""
	switch {
	case code >= 500:
		prefix = "Server error: "
	case code >= 200:
		prefix = "Client error: "
	}
	if detail != "" {
		detail = ": " + detail
	}
	return fault{code, prefix + faultTexts[code] + detail}
}

// validationError is a request error that this package detects itself, before it calls the session service.
type validationError struct {
	fault
	coded *session.Error // for metrics and the log
}

func (e *validationError) Error() string { return e.text }
func (e *validationError) Unwrap() error { return e.coded }

// newValidationError returns a rejection with a LiveJournal error code.
func newValidationError(code int, detail string) *validationError {
	return validationErrorFromFault(newFault(code, detail))
}

// validationErrorFromText returns a validation error with a message for which LiveJournal has no specific error code.
func validationErrorFromText(text string) *validationError {
	return validationErrorFromFault(fault{codeArguments, "Client error: " + text})
}

func validationErrorFromFault(f fault) *validationError {
	return &validationError{f, session.Invalid("", "%s", f.text)}
}

// errorWithRequest is an error with the request details needed to render it.
type errorWithRequest struct {
	err       error
	mode      string
	urlEncode bool
}

func (e *errorWithRequest) Error() string { return e.err.Error() }
func (e *errorWithRequest) Unwrap() error { return e.err }

// faultOf converts a failure to a LiveJournal fault.
func faultOf(f protocol.Failure) fault {
	if r, ok := errors.AsType[*validationError](f.Err); ok {
		return r.fault
	}
	e := f.Public
	switch e.Code {
	case session.CodeUnauthenticated:
		if e.Field == contract.FieldChallenge {
			return newFault(codeExpired, "")
		}
		return newFault(codePassword, "")
	case session.CodeThrottled:
		return newFault(codeBanned, "")
	case session.CodeConflict:
		return faultForConflictError(e)
	case session.CodeInvalid, session.CodeTooLarge, session.CodeForbidden, session.CodeNotFound, session.CodeSessionLimit:
		return newFault(codeArguments, e.Message)
	case session.CodeNoQuorum,
		session.CodeUnavailable,
		session.CodeOverloaded,
		session.CodeOutOfMemory,
		session.CodeTooStale,
		session.CodeIndexTimeout:
		return newFault(codeUnavailable, "")
	case session.CodeOutcomeUnknown:
		return newFault(codeUnknown, "the outcome is unknown")
	}
	return newFault(codeInternal, "")
}

func faultForConflictError(e *session.Error) fault {
	if e.Field == "md5_login" {
		return newFault(codeInternal, "challenge logins are not configured on this server")
	}
	return newFault(codeLock, "try again") // the user was modified concurrently
}

// httpStatus returns the HTTP status for a failure. It is 200, because clients read the error from the body, unless
// HTTP prescribes another status.
func httpStatus(f protocol.Failure) int {
	switch f.Status {
	case http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
		return f.Status
	}
	return http.StatusOK
}
