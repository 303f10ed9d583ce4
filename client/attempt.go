package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/session"
)

// maxResponseBytes limits the size of a response body.
const maxResponseBytes = 32 << 20

// rawResponse is a fully read 2xx response.
type rawResponse struct {
	header http.Header
	body   []byte
}

// failure is the error of one attempt.
type failure struct {
	*session.Error
	// notApplied means that the request definitely had no effect, so even a non-idempotent one can be retried.
	notApplied bool
	// unknown means that the request may have been applied.
	unknown bool
	// fromNode means that the node returned the error, as opposed to a timeout or network failure.
	fromNode bool
}

// attempt sends the request to one node once.
func (c *Client) attempt(ctx context.Context, node string, r *request) (rawResponse, *failure) {
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	return c.send(ctx, node, r, nil)
}

// send is open followed by reading the whole response.
func (c *Client) send(ctx context.Context, node string, r *request, body io.Reader) (rawResponse, *failure) {
	response, failed := c.open(ctx, node, r, body)
	if failed != nil {
		return rawResponse{}, failed
	}
	text, failed := c.readBody(node, r, response)
	return rawResponse{header: response.Header, body: text}, failed
}

// open sends a request with a body of any length and returns a successful response without reading it.
func (c *Client) open(ctx context.Context, node string, r *request, body io.Reader) (*http.Response, *failure) {
	ctx, connected := watchConnection(ctx)
	h, err := r.build(ctx, node, c.config.UserAgent)
	if err != nil {
		invalid := &session.Error{Code: session.CodeInvalid, Message: "the request cannot be built", Err: err}
		return nil, &failure{Error: invalid}
	}
	if body != nil {
		h.Body = io.NopCloser(body)
		h.Header["Content-Type"] = []string{"application/octet-stream"}
	}
	response, err := c.http.Do(h)
	if err != nil {
		return nil, transportFailure(c.nodeName(node), connected.Load() && r.method != http.MethodGet, err)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	text, failed := c.readBody(node, r, response)
	if failed != nil {
		return nil, failed
	}
	return nil, responseFailure(r, responseError(response, text, c.nodeName(node)))
}

// readBody reads and closes the body of a response.
func (c *Client) readBody(node string, r *request, response *http.Response) ([]byte, *failure) {
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err == nil && len(body) > maxResponseBytes {
		err = fmt.Errorf("the response exceeds %d bytes", maxResponseBytes)
	}
	if err != nil {
		return nil, transportFailure(c.nodeName(node), r.method != http.MethodGet, err)
	}
	return body, nil
}

// watchConnection returns a flag that is set once the request has a connection. From then on the node may have received
// it.
func watchConnection(ctx context.Context) (context.Context, *atomic.Bool) {
	connected := new(atomic.Bool)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}), connected
}

// responseFailure classifies an error response. A read, unlike a write, never has an unknown outcome.
func responseFailure(r *request, e *session.Error) *failure {
	if e.Code == session.CodeOutcomeUnknown && r.method == http.MethodGet {
		e.Code = session.CodeUnavailable
	}
	return &failure{
		Error:      e,
		fromNode:   true,
		notApplied: isSafeToRetry(e.Code),
		unknown:    e.Code == session.CodeOutcomeUnknown,
	}
}

// transportFailure classifies a request without a response. If it was a write and had a connection, its outcome is
// unknown.
func transportFailure(node string, maybeApplied bool, err error) *failure {
	// http.Client adds the URL and its query to the error; keep only the cause.
	var wrapped interface{ Unwrap() error }
	if errors.As(err, &wrapped) && wrapped.Unwrap() != nil {
		err = wrapped.Unwrap()
	}
	cause := fmt.Errorf("%s: %w", node, err)
	if maybeApplied {
		return &failure{unknown: true, Error: &session.Error{Code: session.CodeOutcomeUnknown,
			Message: "the connection was lost or timed out before the node responded; a change may have been applied",
			Err:     cause}}
	}
	return &failure{
		notApplied: true,
		Error:      &session.Error{Code: session.CodeUnavailable, Message: transportMessage(err), Err: cause},
	}
}
