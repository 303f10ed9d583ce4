package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/session"
)

// request is one call, which may be sent to several nodes in turn.
type request struct {
	method     string
	path       string // escaped
	key        session.Key
	headers    http.Header
	parameters url.Values
	body       []byte // may be nil
	err        error  // encoding the body failed; the request is not sent
	// idempotent requests may be retried after an unknown outcome.
	idempotent bool
	// notFoundOK treats "not found" on a retried deletion as success, because an earlier attempt was applied.
	notFoundOK bool
	// longRunning requests are exempt from Config.AttemptTimeout, as they are from the node's request timeout.
	longRunning bool
}

func (c *Client) newRequest(method, path string, options []Option) *request {
	r := &request{
		method:     method,
		path:       path,
		key:        c.config.Key,
		idempotent: method == http.MethodGet || method == http.MethodDelete,
	}
	for _, option := range options {
		option(r)
	}
	return r
}

func (r *request) setHeader(canonicalName, value string) {
	if r.headers == nil {
		r.headers = make(http.Header, 4)
	}
	r.headers[canonicalName] = []string{value}
}

// setQuery sets a query parameter, unless value is empty.
func (r *request) setQuery(name, value string) {
	if value == "" {
		return
	}
	if r.parameters == nil {
		r.parameters = make(url.Values, 4)
	}
	r.parameters.Set(name, value)
}

// setQueryFlag sets a boolean query parameter if it is true.
func (r *request) setQueryFlag(name string, on bool) {
	if on {
		r.setQuery(name, "true")
	}
}

// withJSONBody sets the body.
func (r *request) withJSONBody(value any) *request {
	var err error
	if r.body, err = json.Marshal(value); err != nil {
		r.err = session.Invalid("body", "cannot be written as JSON: %v", err)
	}
	return r
}

// markRetryable marks the request as idempotent, unless it is conditional: see IfMatch.
func (r *request) markRetryable() *request {
	r.idempotent = r.headers["If-Match"] == nil
	return r
}

// withIfMatch makes the request conditional if version is not nil.
func (r *request) withIfMatch(version *uint64) *request {
	if version != nil {
		IfMatch(*version)(r)
	}
	return r
}

// toHTTPRequest creates a new http.Request for one node.
func (r *request) toHTTPRequest(ctx context.Context, base, userAgent string) (*http.Request, error) {
	target := base + r.path
	if len(r.parameters) > 0 {
		target += "?" + r.parameters.Encode()
	}
	var h *http.Request
	var err error
	if r.body != nil {
		h, err = http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(r.body))
	} else {
		h, err = http.NewRequestWithContext(ctx, r.method, target, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("build request: %w", err)
	}
	for name, values := range r.headers {
		h.Header[name] = values
	}
	if r.body != nil {
		h.Header["Content-Type"] = []string{"application/json"}
	}
	if !r.key.IsZero() {
		h.Header["Authorization"] = []string{"Bearer " + r.key.Reveal()}
	}
	h.Header["User-Agent"] = []string{userAgent}
	return h, nil
}
