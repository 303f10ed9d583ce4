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

// attemptError is the error of one attempt.
type attemptError struct {
	*session.Error
	// notApplied means that the request definitely had no effect, so even a non-idempotent one can be retried.
	notApplied bool
	// unknown means that the request may have been applied.
	unknown bool
	// fromNode means that the node returned the error, as opposed to a timeout or network failure.
	fromNode bool
}

// sendOnceToNode sends the request to one node once.
func (c *Client) sendOnceToNode(ctx context.Context, node string, r *request) (rawResponse, *attemptError) {
	if r.longRunning {
		return c.sendAndRead(ctx, node, r, nil)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	return c.sendAndRead(ctx, node, r, nil)
}

// sendAndRead sends a request with sendForStreamingResponse and reads the whole response.
func (c *Client) sendAndRead(
	ctx context.Context, node string, r *request, body io.Reader,
) (rawResponse, *attemptError) {
	response, failed := c.sendForStreamingResponse(ctx, node, r, body)
	if failed != nil {
		return rawResponse{}, failed
	}
	text, failed := c.readBody(node, r, response)
	return rawResponse{header: response.Header, body: text}, failed
}

// sendForStreamingResponse sends a request with a body of any length and returns a successful response without reading
// it.
func (c *Client) sendForStreamingResponse(
	ctx context.Context, node string, r *request, body io.Reader,
) (*http.Response, *attemptError) {
	ctx, connected := withConnectedFlag(ctx)
	h, err := r.toHTTPRequest(ctx, node, c.config.UserAgent)
	if err != nil {
		invalid := &session.Error{Code: session.CodeInvalid, Message: "the request cannot be built", Err: err}
		return nil, &attemptError{Error: invalid}
	}
	if body != nil {
		h.Body = io.NopCloser(body)
		h.Header["Content-Type"] = []string{"application/octet-stream"}
	}
	response, err := c.http.Do(h)
	if err != nil {
		return nil, classifyTransportError(c.nodeName(node), connected.Load() && r.method != http.MethodGet, err)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	text, failed := c.readBody(node, r, response)
	if failed != nil {
		return nil, failed
	}
	return nil, classifyResponseError(r, responseError(response, text, c.nodeName(node)))
}

// readBody reads and closes the body of a response.
func (c *Client) readBody(node string, r *request, response *http.Response) ([]byte, *attemptError) {
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err == nil && len(body) > maxResponseBytes {
		err = fmt.Errorf("the response exceeds %d bytes", maxResponseBytes)
	}
	if err != nil {
		return nil, classifyTransportError(c.nodeName(node), r.method != http.MethodGet, err)
	}
	return body, nil
}

// withConnectedFlag returns a flag that is set once the request has a connection. From then on the node may have
// received it.
func withConnectedFlag(ctx context.Context) (context.Context, *atomic.Bool) {
	connected := new(atomic.Bool)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}), connected
}

// classifyResponseError classifies an error response. A read, unlike a write, never has an unknown outcome.
func classifyResponseError(r *request, e *session.Error) *attemptError {
	if e.Code == session.CodeOutcomeUnknown && r.method == http.MethodGet {
		e.Code = session.CodeUnavailable
	}
	return &attemptError{
		Error:      e,
		fromNode:   true,
		notApplied: isSafeToRetry(e.Code),
		unknown:    e.Code == session.CodeOutcomeUnknown,
	}
}

// classifyTransportError classifies a request without a response. If it was a write and had a connection, its outcome
// is unknown.
func classifyTransportError(node string, maybeApplied bool, err error) *attemptError {
	// http.Client adds the URL and its query to the error; keep only the cause.
	var wrapped interface{ Unwrap() error }
	if errors.As(err, &wrapped) && wrapped.Unwrap() != nil {
		err = wrapped.Unwrap()
	}
	cause := fmt.Errorf("%s: %w", node, err)
	if maybeApplied {
		return &attemptError{unknown: true, Error: &session.Error{Code: session.CodeOutcomeUnknown,
			Message: "the connection was lost or timed out before the node responded; a change may have been applied",
			Err:     cause}}
	}
	return &attemptError{
		notApplied: true,
		Error:      &session.Error{Code: session.CodeUnavailable, Message: describeTransportError(err), Err: cause},
	}
}
