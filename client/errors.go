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

// lostMessage says why a node did not answer, where it is the address or the certificate that must be changed.
func lostMessage(err error) string {
	var authority x509.UnknownAuthorityError
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the node takes http, not https: write http:// before its address, or give the node a certificate"
	case errors.As(err, &authority):
		return "the node's certificate is signed by an authority that is not trusted here"
	case errors.As(err, &name):
		return "the node's certificate is for other names than the address: ask for one of its names"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "the node's certificate has expired or is not valid yet: renew it, or set this machine's clock"
	}
	return "the node cannot be reached or was silent"
}

// codeOf maps an answer back to a code: the one place where HTTP becomes codes. A problem document names its code; the
// status speaks for what load balancers answer in a node's place, and for codes of a newer server.
func codeOf(status int, told apiv1.ProblemCode) session.Code {
	if told.Valid() {
		return session.Code(told)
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
		// A node may have got the request: some proxies answer 503 to a connection that was lost after it was sent.
		return session.CodeOutcomeUnknown
	}
	if status >= http.StatusBadRequest && status < http.StatusInternalServerError {
		return session.CodeInvalid
	}
	return session.CodeInternal
}

// certainlyNotDone tells the codes after which any request may be sent again, here or elsewhere.
func certainlyNotDone(code session.Code) bool {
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

// answerError reads the error that an answer tells of.
func answerError(r *http.Response, body []byte, node string) *session.Error {
	var problem apiv1.Problem
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if mediaType != "application/problem+json" || json.Unmarshal(body, &problem) != nil {
		problem = apiv1.Problem{Detail: fmt.Sprintf("answered %s, without a problem document", r.Status)}
		if r.StatusCode == http.StatusBadRequest && r.Request.URL.Scheme == "http" && bytes.Contains(body, []byte("HTTPS")) {
			problem.Detail = "the node takes https only: write https:// before its address"
		}
	}
	cause := errors.New(node)
	if id := r.Header.Get("X-Request-Id"); id != "" {
		cause = fmt.Errorf("request %s at %s", id, node)
	}
	return &session.Error{
		Code: codeOf(r.StatusCode, problem.Code), Message: problem.Detail, Field: problem.Field,
		RetryAfter: retryAfter(r.Header, problem.RetryAfterS), Err: cause,
	}
}

// retryAfter prefers the exact form; of the header only the form in seconds is read.
func retryAfter(header http.Header, exact apiv1.Seconds) time.Duration {
	const limit = time.Hour
	if d := time.Duration(exact); d > 0 && d <= limit {
		return d
	}
	if whole, err := strconv.Atoi(header.Get("Retry-After")); err == nil && whole >= 0 && whole <= int(limit.Seconds()) {
		return time.Duration(whole) * time.Second
	}
	return 0
}
