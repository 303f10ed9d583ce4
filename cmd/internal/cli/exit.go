package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/session"
)

// Exit codes, the same for every command. Scripts may rely on them.
const (
	ExitOK              = 0
	ExitFailure         = 1 // the request was rejected or failed
	ExitUsage           = 2 // invalid command line, input or configuration; no request was sent
	ExitUnauthenticated = 3 // missing or invalid key, or wrong password
	ExitUnavailable     = 4 // no node responded, or the cluster is unavailable; a retry may help
)

// usageError is a command-line error with an optional hint.
type usageError struct {
	text string
	hint string
}

func (e *usageError) Error() string { return e.text }

func usageErrorf(format string, args ...any) error {
	return &usageError{text: fmt.Sprintf(format, args...)}
}

// errAlreadyReported makes a command exit with code 1 after it has printed the reason itself.
var errAlreadyReported = errors.New("see above")

// hintSuppressingError suppresses the usual hint. For example, a failed login should not suggest logging in.
type hintSuppressingError struct{ error }

func (e *hintSuppressingError) Unwrap() error { return e.error }

// operatorSocketError wraps an error of a command that used --socket, where trying another address does not help.
type operatorSocketError struct{ error }

func (e *operatorSocketError) Unwrap() error { return e.error }

// socketHint is printed when nothing listens on the socket.
const socketHint = "Nothing was changed. --socket takes the socket of a node that runs on this machine: api.socket " +
	"in its configuration, by default operator.sock in its data directory."

// exitCode maps an error to an exit code.
func exitCode(err error) int {
	var usage *usageError
	var problems config.Problems
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &usage), errors.As(err, &problems):
		return ExitUsage
	case errors.Is(err, context.Canceled):
		return ExitFailure
	}
	switch session.CodeOf(err) {
	case session.CodeInvalid, session.CodeTooLarge:
		return ExitUsage
	case session.CodeUnauthenticated, session.CodeCallerUnauthenticated, session.CodeReauthenticate:
		return ExitUnauthenticated
	case session.CodeNoQuorum,
		session.CodeOverloaded,
		session.CodeThrottled,
		session.CodeUnavailable,
		session.CodeTooStale,
		session.CodeIndexTimeout,
		session.CodeOutcomeUnknown:
		return ExitUnavailable
	}
	return ExitFailure
}

// printError writes a readable error message and, if there is one, a hint on what to do next.
func printError(w io.Writer, err error) {
	if err == nil || errors.Is(err, errAlreadyReported) {
		return
	}
	var usage *usageError
	var problems config.Problems
	var coded *session.Error
	var plain *hintSuppressingError
	var migration *migrationError
	switch {
	case errors.As(err, &migration):
		fmt.Fprintf(w, "hydrastore: %v\n", migration)
	case errors.As(err, &problems):
		fmt.Fprintf(w, "hydrastore: invalid configuration:\n%v\n", problems)
	case errors.As(err, &usage):
		fmt.Fprintf(w, "hydrastore: %s\n", usage.text)
		if usage.hint != "" {
			fmt.Fprintf(w, "%s\n", usage.hint)
		}
	case errors.As(err, &coded):
		fmt.Fprintf(w, "hydrastore: %s\n", formatError(coded))
		next := errorHint(coded)
		if errors.As(err, new(*operatorSocketError)) && coded.Code == session.CodeUnavailable {
			next = "Nothing was changed."
			switch {
			case errors.Is(err, fs.ErrPermission):
				next = "Nothing was changed. Run this command as the user that runs the node, or as root: only they can use its " +
					"socket."
			case errors.As(err, new(*net.OpError)):
				next = socketHint
			}
		}
		if next != "" && !errors.As(err, &plain) {
			fmt.Fprintf(w, "%s\n", next)
		}
	default:
		fmt.Fprintf(w, "hydrastore: %v\n", err)
		if errors.As(err, new(x509.UnknownAuthorityError)) {
			fmt.Fprintln(w, certificateHint(err))
		}
	}
}

// formatError returns "field: message: cause", without the error code.
func formatError(e *session.Error) string {
	text := e.Message
	if e.Field != "" {
		text = e.Field + ": " + text
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

// errorMessage returns the message of a coded error without its code.
func errorMessage(err error) string {
	if coded, ok := errors.AsType[*session.Error](err); ok {
		return coded.Message
	}
	return err.Error()
}

// certificateHint returns a hint for a TLS error, or "" for any other error.
func certificateHint(err error) string {
	var invalid *tls.CertificateVerificationError
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "Pass the CA certificate with --ca-file FILE or HYDRASTORE_CA_FILE. For a self-signed certificate, pass the " +
			"certificate itself."
	case errors.As(err, &invalid), errors.Is(err, http.ErrSchemeMismatch):
		return "Nothing was changed."
	}
	return ""
}

// errorHint returns the usual remedy for an error, or "".
func errorHint(e *session.Error) string {
	switch e.Code {
	case session.CodeUnauthenticated, session.CodeCallerUnauthenticated:
		return "Log in with: hydrastore login NAME"
	case session.CodeReauthenticate:
		return "Nothing was changed. Log in again with: hydrastore login NAME"
	case session.CodeForbidden:
		if e.Field != "" {
			return "" // the message already gives the reason
		}
		return "This requires another role. `hydrastore whoami` shows your roles."
	case session.CodeOutcomeUnknown:
		if errors.Is(e, io.EOF) {
			return "The request may have been applied: check before you retry. If there is never a response, another program " +
				"may own this port: use the port of api.listen."
		}
		return "The request may have been applied: check before you retry."
	case session.CodeThrottled:
		return fmt.Sprintf("Try again in %v.", e.RetryAfter.Round(time.Second))
	case session.CodeNoQuorum:
		return "To see which members are down, run `hydrastore cluster members` with a node's --socket."
	case session.CodeUnavailable:
		if hint := certificateHint(e); hint != "" {
			return hint
		}
		if errors.Is(e, syscall.ECONNREFUSED) {
			return "Nothing was changed. Start the node, or select another with --address or HYDRASTORE_ADDRESS. Use the port " +
				"of api.listen, 8700 by default."
		}
		return "Nothing was changed. Select other nodes with --address https://a:8700,https://b:8700 or HYDRASTORE_ADDRESS."
	}
	return ""
}
