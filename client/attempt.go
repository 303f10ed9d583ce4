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

// maxAnswerBytes bounds what a node may make the client read.
const maxAnswerBytes = 32 << 20

// answer is a 2xx answer, read to its end.
type answer struct {
	header http.Header
	body   []byte
}

// failure of one attempt.
type failure struct {
	*session.Error
	// repeatable without harm even for requests that are not idempotent: it was certainly not done.
	notDone bool
	// unknown: it may have been done.
	unknown bool
	// answered: it is what the node said, not what its silence was taken for.
	answered bool
}

// attempt asks one node once.
func (c *Client) attempt(ctx context.Context, node string, r *request) (answer, *failure) {
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	return c.send(ctx, node, r, nil)
}

// send is open followed by reading the whole response.
func (c *Client) send(ctx context.Context, node string, r *request, body io.Reader) (answer, *failure) {
	response, failed := c.open(ctx, node, r, body) //nolint:bodyclose // readBody closes it
	if failed != nil {
		return answer{}, failed
	}
	text, failed := c.readBody(node, r, response)
	return answer{header: response.Header, body: text}, failed
}

// open sends a request with a body of any length, and returns an answer that says yes, unread.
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
		return nil, lost(c.nameOf(node), connected.Load() && r.method != http.MethodGet, err)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	text, failed := c.readBody(node, r, response)
	if failed != nil {
		return nil, failed
	}
	return nil, refused(r, answerError(response, text, c.nameOf(node)))
}

// readBody reads and closes the body of a response.
func (c *Client) readBody(node string, r *request, response *http.Response) ([]byte, *failure) {
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
	if err == nil && len(body) > maxAnswerBytes {
		err = fmt.Errorf("the answer has more than %d bytes", maxAnswerBytes)
	}
	if err != nil {
		return nil, lost(c.nameOf(node), r.method != http.MethodGet, err)
	}
	return body, nil
}

// watchConnection reports when a request has a connection. From then on the node may have got the request.
func watchConnection(ctx context.Context) (context.Context, *atomic.Bool) {
	connected := new(atomic.Bool)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}), connected
}

// refused is a request with an answer that says no. A read, unlike a change, has no outcome that could stay unknown.
func refused(r *request, e *session.Error) *failure {
	if e.Code == session.CodeOutcomeUnknown && r.method == http.MethodGet {
		e.Code = session.CodeUnavailable
	}
	return &failure{
		Error:    e,
		answered: true,
		notDone:  certainlyNotDone(e.Code),
		unknown:  e.Code == session.CodeOutcomeUnknown,
	}
}

// lost is a request without an answer. When it was a change and had a connection, nobody knows what became of it.
func lost(node string, mayBeDone bool, err error) *failure {
	// http.Client wraps the URL with its query into the error; the cause is enough.
	var wrapped interface{ Unwrap() error }
	if errors.As(err, &wrapped) && wrapped.Unwrap() != nil {
		err = wrapped.Unwrap()
	}
	cause := fmt.Errorf("%s: %w", node, err)
	if mayBeDone {
		return &failure{unknown: true, Error: &session.Error{Code: session.CodeOutcomeUnknown,
			Message: "the connection was lost or the node was silent before it answered; a change may have been done",
			Err:     cause}}
	}
	return &failure{
		notDone: true,
		Error:   &session.Error{Code: session.CodeUnavailable, Message: lostMessage(err), Err: cause},
	}
}
