package middleware

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// minRetryAfter is the Retry-After of a 503 for which the cluster names no longer delay.
const minRetryAfter = time.Second

// Rejection is the reason why a request may not proceed.
type Rejection struct {
	// Status is 401, 503 or 500; see the package's documentation. The response's WWW-Authenticate or Retry-After header
	// is already set.
	Status int
	// Err is the cause, a *session.Error. It contains no key, but can name nodes: log it, and do not send it to the user.
	// With status 401, session.CodeReauthenticate means that the session is valid but fails client.MaxAuthAge.
	Err error
}

// reject classifies the error of a check, and sets the response headers for its status.
func reject(header http.Header, err error) *Rejection {
	header.Set("Cache-Control", "no-store")
	switch {
	case isInvalidUserKey(err):
		header.Set("WWW-Authenticate", "Bearer")
		return &Rejection{Status: http.StatusUnauthorized, Err: err}
	case session.CodeOf(err) == session.CodeReauthenticate:
		header.Set("WWW-Authenticate", `Bearer error="insufficient_user_authentication"`) // RFC 9470
		return &Rejection{Status: http.StatusUnauthorized, Err: err}
	case isTemporary(err):
		header.Set("Retry-After", strconv.Itoa(apiv1.CeilSeconds(retryAfter(err))))
		return &Rejection{Status: http.StatusServiceUnavailable, Err: err}
	}
	return &Rejection{Status: http.StatusInternalServerError, Err: err}
}

// isInvalidUserKey reports whether the user has no session at this application. That includes a key under a policy
// that the service's account does not list: it belongs to another application.
func isInvalidUserKey(err error) bool {
	e, ok := errors.AsType[*session.Error](err)
	if !ok {
		return false
	}
	foreignPolicy := e.Code == session.CodeForbidden && e.Field == "policy"
	return e.Code == session.CodeUnauthenticated || foreignPolicy
}

// isTemporary reports whether the same check can succeed later. The client reports timeouts and network failures as
// session.CodeUnavailable.
func isTemporary(err error) bool {
	switch session.CodeOf(err) {
	case session.CodeUnavailable, session.CodeNoQuorum, session.CodeOverloaded, session.CodeOutOfMemory,
		session.CodeTooStale, session.CodeIndexTimeout, session.CodeOutcomeUnknown:
		return true
	}
	return false
}

func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*session.Error](err); ok {
		return max(e.RetryAfter, minRetryAfter)
	}
	return minRetryAfter
}

// writeRejection is the default of Config.ErrorHandler. A user who disconnects during the check is not logged.
func writeRejection(w http.ResponseWriter, r *http.Request, rejection *Rejection) {
	disconnected := errors.Is(r.Context().Err(), context.Canceled)
	if rejection.Status != http.StatusUnauthorized && !disconnected {
		slog.ErrorContext(r.Context(), "session check failed", "status", rejection.Status, "error", rejection.Err)
	}
	http.Error(w, http.StatusText(rejection.Status), rejection.Status)
}
