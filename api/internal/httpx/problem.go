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

// kinds maps each code to its status and title: the one place where codes become HTTP. The client has the way back.
var kinds = map[session.Code]struct {
	status int
	title  string
}{
	session.CodeInvalid:               {http.StatusBadRequest, "The request is not valid"},
	session.CodeTooLarge:              {http.StatusBadRequest, "A limit is exceeded"}, // 413 for a whole body
	session.CodeUnauthenticated:       {http.StatusUnauthorized, "Not authenticated"},
	session.CodeCallerUnauthenticated: {http.StatusUnauthorized, "The caller is not authenticated"},
	session.CodeReauthenticate:        {http.StatusUnauthorized, "Proof of identity too old"},
	session.CodeForbidden:             {http.StatusForbidden, "Not allowed"},
	session.CodeNotFound:              {http.StatusNotFound, "Not found"},
	session.CodeExists:                {http.StatusConflict, "It exists already"},
	session.CodeConflict:              {http.StatusConflict, "Conflict with the current state"},
	session.CodeSessionLimit:          {http.StatusConflict, "As many sessions as allowed"},
	session.CodeHistoryMismatch:       {http.StatusConflict, "Index of another history"},
	session.CodeVersionMismatch:       {http.StatusPreconditionFailed, "Not the current version"},
	session.CodeIdempotencyMismatch:   {http.StatusUnprocessableEntity, "Idempotency key used before"},
	session.CodeThrottled:             {http.StatusTooManyRequests, "Too many attempts"},
	session.CodeOutOfMemory:           {http.StatusInsufficientStorage, "Memory budget exhausted"},
	session.CodeOverloaded:            {http.StatusServiceUnavailable, "Overloaded"},
	session.CodeNoQuorum:              {http.StatusServiceUnavailable, "No majority of nodes"},
	session.CodeTooStale:              {http.StatusServiceUnavailable, "Data too old"},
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

// ProblemOf makes err fit to be shown: whatever is not a coded error is internal, and its text stays inside.
func ProblemOf(err error) (status int, shown *session.Error) {
	var withStatus *StatusError
	if errors.As(err, &withStatus) {
		return withStatus.Status, withStatus.Coded
	}
	var ofEcho *echo.HTTPError
	if errors.As(err, &ofEcho) {
		return ofRouter(ofEcho)
	}
	var coded *session.Error
	if !errors.As(err, &coded) || coded.Code == session.CodeInternal {
		return http.StatusInternalServerError, internal(err)
	}
	kind, known := kinds[coded.Code]
	if !known {
		return http.StatusInternalServerError, internal(err)
	}
	return kind.status, coded
}

func internal(err error) *session.Error {
	return &session.Error{
		Code:    session.CodeInternal,
		Message: "a defect of the server; its log has the cause under this request id",
		Err:     err,
	}
}

// ofRouter translates what Echo's router and net/http say by themselves.
func ofRouter(err *echo.HTTPError) (int, *session.Error) {
	switch err.Code {
	case http.StatusNotFound:
		return err.Code, session.Errorf(session.CodeNotFound, "there is no such route; /openapi.yaml lists them")
	case http.StatusMethodNotAllowed:
		return err.Code, session.Errorf(
			session.CodeInvalid,
			"this route does not take this method; Allow lists those that it takes",
		)
	}
	return http.StatusInternalServerError, internal(err)
}

// WriteProblem answers with a problem document. Nothing of err but code, message and field is shown.
func WriteProblem(c echo.Context, requestID string, status int, shown *session.Error) error {
	problem := ProblemModel(requestID, status, shown)
	SetRetryAfter(c, shown)
	header := c.Response().Header()
	if status == http.StatusUnauthorized {
		header.Set(echo.HeaderWWWAuthenticate, Challenge(shown.Code))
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

// Challenge is how a 401 tells programs what is missing; RFC 9470 has the word for a proof that is too old.
func Challenge(code session.Code) string {
	if code == session.CodeReauthenticate {
		return `Bearer realm="hydrastore", error="insufficient_user_authentication"`
	}
	return `Bearer realm="hydrastore"`
}

// ProblemModel returns the problem document (RFC 9457) of an error that ProblemOf has returned, with keys redacted.
func ProblemModel(requestID string, status int, shown *session.Error) apiv1.Problem {
	return apiv1.Problem{
		Type: typePrefix + string(shown.Code), Title: kinds[shown.Code].title, Status: status, Detail: Redact(shown.Message),
		Code: apiv1.ProblemCode(shown.Code), RequestID: requestID, Field: Redact(shown.Field),
		RetryAfterS: apiv1.Seconds(max(0, shown.RetryAfter)),
	}
}
