package httpx

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// problemKinds maps each error code to its HTTP status and title. The client has the reverse mapping.
var problemKinds = map[session.Code]struct {
	status int
	title  string
}{
	session.CodeInvalid:               {http.StatusBadRequest, "The request is not valid"},
	session.CodeTooLarge:              {http.StatusBadRequest, "A limit is exceeded"}, // 413 for a whole body
	session.CodeUnauthenticated:       {http.StatusUnauthorized, "Not authenticated"},
	session.CodeCallerUnauthenticated: {http.StatusUnauthorized, "The caller is not authenticated"},
	session.CodeReauthenticate:        {http.StatusUnauthorized, "Reauthentication required"},
	session.CodeForbidden:             {http.StatusForbidden, "Not allowed"},
	session.CodeNotFound:              {http.StatusNotFound, "Not found"},
	session.CodeExists:                {http.StatusConflict, "Already exists"},
	session.CodeConflict:              {http.StatusConflict, "Conflict with the current state"},
	session.CodeSessionLimit:          {http.StatusConflict, "Session limit reached"},
	session.CodeHistoryMismatch:       {http.StatusConflict, "Index from another history"},
	session.CodeVersionMismatch:       {http.StatusPreconditionFailed, "Version mismatch"},
	session.CodeIdempotencyMismatch:   {http.StatusUnprocessableEntity, "Idempotency key used before"},
	session.CodeThrottled:             {http.StatusTooManyRequests, "Too many attempts"},
	session.CodeOutOfMemory:           {http.StatusInsufficientStorage, "Memory budget exhausted"},
	session.CodeOverloaded:            {http.StatusServiceUnavailable, "Overloaded"},
	session.CodeNoQuorum:              {http.StatusServiceUnavailable, "No quorum"},
	session.CodeTooStale:              {http.StatusServiceUnavailable, "Data too stale"},
	session.CodeUnavailable:           {http.StatusServiceUnavailable, "Not available"},
	session.CodeOutcomeUnknown:        {http.StatusGatewayTimeout, "Outcome unknown"},
	session.CodeIndexTimeout:          {http.StatusGatewayTimeout, "Index not reached in time"},
	session.CodeInternal:              {http.StatusInternalServerError, "Internal error"},
}

const (
	problemType = "application/problem+json"
	typePrefix  = "urn:hydrastore:problem:"
)

// StatusError is a session.Error whose status HTTP itself prescribes: 405, 413, 415.
type StatusError struct {
	Status int
	Coded  *session.Error
}

func (e *StatusError) Error() string { return e.Coded.Error() }
func (e *StatusError) Unwrap() error { return e.Coded }

// StatusAndPublicError returns the status and the public error for err. An error without a code is internal, and its
// text is hidden.
func StatusAndPublicError(err error) (status int, publicErr *session.Error) {
	if withStatus, ok := errors.AsType[*StatusError](err); ok {
		return withStatus.Status, withStatus.Coded
	}
	if echoErr, ok := errors.AsType[*echo.HTTPError](err); ok {
		return translateEchoError(echoErr)
	}
	var coded *session.Error
	if !errors.As(err, &coded) || coded.Code == session.CodeInternal {
		return http.StatusInternalServerError, internalError(err)
	}
	kind, known := problemKinds[coded.Code]
	if !known {
		return http.StatusInternalServerError, internalError(err)
	}
	return kind.status, coded
}

func internalError(err error) *session.Error {
	return &session.Error{
		Code:    session.CodeInternal,
		Message: "internal server error; the server log has the cause under this request id",
		Err:     err,
	}
}

// translateEchoError translates errors raised by Echo's router and net/http.
func translateEchoError(err *echo.HTTPError) (int, *session.Error) {
	switch err.Code {
	case http.StatusNotFound:
		return err.Code, session.Errorf(session.CodeNotFound, "there is no such route; /openapi.yaml lists them")
	case http.StatusMethodNotAllowed:
		return err.Code, session.Errorf(
			session.CodeInvalid,
			"method not allowed on this route; the Allow header lists the supported methods",
		)
	}
	return http.StatusInternalServerError, internalError(err)
}

// WriteProblem responds with a problem document, which exposes only the code, message and field of the error.
func WriteProblem(c echo.Context, requestID string, status int, publicErr *session.Error) error {
	problem := ProblemDocument(requestID, status, publicErr)
	SetRetryAfter(c, publicErr)
	header := c.Response().Header()
	if status == http.StatusUnauthorized {
		header.Set(echo.HeaderWWWAuthenticate, WWWAuthenticateValue(publicErr.Code))
	}
	body, err := json.Marshal(problem)
	if err != nil {
		return err
	}
	return WriteBlob(c, status, problemType, body)
}

// SetRetryAfter sets the Retry-After header if the error has a delay.
func SetRetryAfter(c echo.Context, e *session.Error) {
	if e.RetryAfter > 0 {
		c.Response().Header().Set(echo.HeaderRetryAfter, strconv.Itoa(apiv1.CeilSeconds(e.RetryAfter)))
	}
}

// WWWAuthenticateValue returns the WWW-Authenticate value of a 401. RFC 9470 defines the error for reauthentication.
func WWWAuthenticateValue(code session.Code) string {
	if code == session.CodeReauthenticate {
		return `Bearer realm="hydrastore", error="insufficient_user_authentication"`
	}
	return `Bearer realm="hydrastore"`
}

// ProblemDocument returns the problem document (RFC 9457) of an error that StatusAndPublicError has returned, with keys
// redacted.
func ProblemDocument(requestID string, status int, publicErr *session.Error) apiv1.Problem {
	return apiv1.Problem{
		Type: typePrefix + string(publicErr.Code), Title: problemKinds[publicErr.Code].title, Status: status,
		Detail: RedactSessionKeys(publicErr.Message), Code: apiv1.ProblemCode(publicErr.Code), RequestID: requestID,
		Field: RedactSessionKeys(publicErr.Field), RetryAfterS: apiv1.Seconds(max(0, publicErr.RetryAfter)),
	}
}
