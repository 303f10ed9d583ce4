package client

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// describeTransportError explains a transport error, with advice if the address or certificate is wrong.
func describeTransportError(err error) string {
	var unknownCA x509.UnknownAuthorityError
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the node takes http, not https: write http:// before its address, or give the node a certificate"
	case errors.As(err, &unknownCA):
		return "the node's certificate is signed by an authority that is not trusted here"
	case errors.As(err, &name):
		return "the node's certificate is for other names than the address: connect to one of its names"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "the node's certificate has expired or is not valid yet: renew it, or set this machine's clock"
	}
	return "the node is unreachable or did not respond"
}

// errorCodeOf maps an HTTP response to an error code. A problem document names its code. The status is the fallback for
// responses from load balancers and for unknown codes from a newer server.
func errorCodeOf(status int, problemCode apiv1.ProblemCode) session.Code {
	if problemCode.Valid() {
		return session.Code(problemCode)
	}
	switch status {
	case http.StatusUnauthorized:
		return session.CodeUnauthenticated
	case http.StatusForbidden:
		return session.CodeForbidden
	case http.StatusNotFound:
		return session.CodeNotFound
	case http.StatusConflict:
		return session.CodeConflict
	case http.StatusPreconditionFailed:
		return session.CodeVersionMismatch
	case http.StatusRequestEntityTooLarge, http.StatusRequestHeaderFieldsTooLarge:
		return session.CodeTooLarge
	case http.StatusUnprocessableEntity:
		return session.CodeIdempotencyMismatch
	case http.StatusTooManyRequests:
		return session.CodeOverloaded
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		// A node may have received the request: some proxies return 503 when the connection is lost after sending it.
		return session.CodeOutcomeUnknown
	}
	if status >= http.StatusBadRequest && status < http.StatusInternalServerError {
		return session.CodeInvalid
	}
	return session.CodeInternal
}

// isSafeToRetry reports whether any request may be retried after this code, on any node.
func isSafeToRetry(code session.Code) bool {
	switch code {
	case session.CodeOverloaded,
		session.CodeNoQuorum,
		session.CodeTooStale,
		session.CodeUnavailable,
		session.CodeIndexTimeout:
		return true
	}
	return false
}

// responseError parses an error response.
func responseError(r *http.Response, body []byte, node string) *session.Error {
	var problem apiv1.Problem
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if mediaType != "application/problem+json" || json.Unmarshal(body, &problem) != nil {
		problem = apiv1.Problem{Detail: fmt.Sprintf("returned %s without a problem document", r.Status)}
		if r.StatusCode == http.StatusBadRequest && r.Request.URL.Scheme == "http" && bytes.Contains(body, []byte("HTTPS")) {
			problem.Detail = "the node takes https only: write https:// before its address"
		}
	}
	cause := errors.New(node)
	if id := r.Header.Get("X-Request-Id"); id != "" {
		cause = fmt.Errorf("request %s at %s", id, node)
	}
	return &session.Error{
		Code: errorCodeOf(r.StatusCode, problem.Code), Message: problem.Detail, Field: problem.Field,
		RetryAfter: retryAfter(r.Header, problem.RetryAfterS), Err: cause,
	}
}

// retryAfter prefers the exact value from the body. It supports only the seconds form of the header.
func retryAfter(header http.Header, bodyRetryAfter apiv1.Seconds) time.Duration {
	const limit = time.Hour
	if d := time.Duration(bodyRetryAfter); d > 0 && d <= limit {
		return d
	}
	if whole, err := strconv.Atoi(header.Get("Retry-After")); err == nil && whole >= 0 && whole <= int(limit.Seconds()) {
		return time.Duration(whole) * time.Second
	}
	return 0
}
