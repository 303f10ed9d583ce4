package link

import (
	"errors"
	"fmt"
)

// A failed Call returns one of three errors, distinguished with errors.Is and errors.As:
//
//   - *CallError: the remote handler ran and returned an error.
//   - ErrUnreachable: the request was definitely not executed, so a retry is safe.
//   - ErrUnknownOutcome: the request was sent but no response arrived; it may have executed or may still execute.
//
// If the context ended the call, its error is in the chain too.
var (
	// ErrUnreachable means that the request was definitely not executed.
	ErrUnreachable = errors.New("peer unreachable, nothing was executed")
	// ErrUnknownOutcome means that the request was sent but no response arrived.
	ErrUnknownOutcome = errors.New("no response from the peer, the outcome is unknown")
	// ErrRejected means that the handshake failed: wrong cluster, key or certificate. It always accompanies
	// ErrUnreachable.
	ErrRejected = errors.New("peer handshake rejected")
	// ErrWrongNode means that the node at the address is not the expected one. It always accompanies ErrUnreachable.
	ErrWrongNode = errors.New("a different node is at this address")
	// ErrTooLarge means that the request exceeds MaxFrameBytes. It always accompanies ErrUnreachable.
	ErrTooLarge = errors.New("request exceeds the frame limit")
	// ErrClosed means that the Link is closed.
	ErrClosed = errors.New("link closed")
)

// CallError codes set by this package. Handlers define their own.
const (
	CodeInternal      = "internal"        // the handler returned an error without a code
	CodeDeadline      = "deadline"        // the caller's deadline passed
	CodeCanceled      = "canceled"        // the caller canceled or the connection closed
	CodeReplyTooLarge = "reply_too_large" // the handler ran, but its response exceeds MaxFrameBytes
	CodeNoMethod      = "no_method"       // not executed: nothing is registered under that name and purpose
	CodeOverloaded    = "overloaded"      // not executed: too many calls in flight
	CodeClosing       = "closing"         // not executed: the peer is shutting down
)

// Size limits of a CallError on the wire. Longer strings are truncated.
const (
	maxCodeBytes    = 64
	maxMessageBytes = 1 << 10
)

// CallError is an error returned by a remote handler. Code is stable and machine-readable; Message is human-readable.
type CallError struct {
	Code    string
	Message string
}

// Error implements error.
func (e *CallError) Error() string {
	if e.Message == "" {
		return e.Code
	}
	return e.Code + ": " + e.Message
}

// NewCallError returns an error with which a Handler sends a stable code to its caller.
func NewCallError(code, message string) error { return &CallError{Code: code, Message: message} }

// linkError is a failure of the link itself, with the operation, kind and cause.
type linkError struct {
	op    string
	kind  error // ErrUnreachable or ErrUnknownOutcome
	cause error
}

func (e *linkError) Error() string   { return fmt.Sprintf("%s: %v: %v", e.op, e.kind, e.cause) }
func (e *linkError) Unwrap() []error { return []error{e.kind, e.cause} }
