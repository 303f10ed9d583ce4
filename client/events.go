package client

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// maxEventBytes limits one line of an event stream.
const maxEventBytes = 64 << 10

// Subscribe returns a stream of the cluster's events. If a node fails or sends nothing for session.EventStreamTimeout,
// the stream resumes on the next node: every event is delivered once, in order. Next fails only if its context ends or
// with an error that every node would return, such as an invalid key.
//
// A cache that relies on the stream may serve from memory for session.EventStreamTimeout after each batch whose At
// field is set. After that it must query the cluster until the next such batch.
func (c *Client) Subscribe(f session.SubscribeOptions, options ...Option) session.EventStream {
	return &eventSubscription{client: c, position: f, options: options}
}

// eventSubscription implements session.EventStream with failover between nodes.
type eventSubscription struct {
	client   *Client
	options  []Option
	position session.SubscribeOptions // where the next stream starts
	failures int                      // consecutive streams that delivered nothing

	node  uint32 // index of the current node
	body  *idleTimeoutReader
	lines *bufio.Scanner // nil = no open stream
}

// Next implements session.EventStream.
func (s *eventSubscription) Next(ctx context.Context) (session.EventBatch, error) {
	for {
		var failed *attemptError
		if s.lines == nil {
			failed = s.openStream(ctx)
		}
		if failed == nil {
			batch, err := s.readBatch(ctx)
			if err == nil {
				s.failures = 0
				return batch, nil
			}
			failed = err
		}
		s.Close()
		if err := ctx.Err(); err != nil {
			return session.EventBatch{}, &session.Error{
				Code: session.CodeUnavailable, Message: "the wait for events was canceled", Err: err,
			}
		}
		if isSameErrorOnEveryNode(failed.Code) {
			return session.EventBatch{}, failed.Error
		}
		s.client.preferNodeAfter(s.node)
		s.failures++
		rounds := s.failures / len(s.client.nodes)
		triedEveryNode := s.failures%len(s.client.nodes) == 0
		if triedEveryNode && !backoff(ctx, rounds, failed.RetryAfter) {
			return session.EventBatch{}, failed.Error
		}
	}
}

// isSameErrorOnEveryNode reports whether every node would return the same error.
func isSameErrorOnEveryNode(code session.Code) bool {
	switch code {
	case session.CodeUnauthenticated, session.CodeForbidden, session.CodeInvalid, session.CodeNotFound:
		return true
	}
	return false
}

// Close implements session.EventStream. A later Next opens a new stream.
func (s *eventSubscription) Close() {
	if s.body != nil {
		_ = s.body.Close()
	}
	s.body, s.lines = nil, nil
}

// openStream opens a stream on the preferred node. The stream outlives ctx, which limits only one call of Next.
func (s *eventSubscription) openStream(ctx context.Context) *attemptError {
	r := s.client.newRequest(http.MethodGet, "/v1/events", s.options)
	r.setQueryFlag("state", s.position.State)
	if s.position.After != "" {
		r.setHeader("Last-Event-Id", string(s.position.After))
	}
	s.node = s.client.preferred.Load()
	open, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	body, failed := s.client.openStream(open, s.client.nodes[s.node], r, session.EventStreamTimeout)
	if failed != nil {
		return failed
	}
	s.body = body
	s.lines = bufio.NewScanner(s.body)
	s.lines.Buffer(nil, maxEventBytes)
	return nil
}

// sseMessage is one server-sent message: the lines up to a blank line.
type sseMessage struct{ name, id, data, comment string }

// readBatch returns the next event or heartbeat.
func (s *eventSubscription) readBatch(ctx context.Context) (batch session.EventBatch, failed *attemptError) {
	defer context.AfterFunc(ctx, s.body.cancel)()
	for {
		m, err := s.readMessage()
		if err != nil {
			return batch, classifyTransportError(s.client.nodeName(s.client.nodes[s.node]), false, err)
		}
		switch {
		case m.name == "end":
			return batch, parseStreamError(m.data)
		case m.name != "":
			batch.Events = make([]session.Event, 1)
			if err := json.Unmarshal([]byte(m.data), &batch.Events[0]); err != nil {
				return session.EventBatch{}, classifyTransportError(s.client.nodeName(s.client.nodes[s.node]), false, err)
			}
		case m.comment != "":
			if batch.At, err = time.Parse(time.RFC3339, m.comment); err != nil {
				continue // a comment added by a proxy
			}
			batch.Through = session.EventID(m.id)
		default:
			continue
		}
		if m.id != "" {
			// messages of the initial state have no IDs, so a stream that breaks during them restarts from the beginning
			s.position.After = session.EventID(m.id)
		}
		return batch, nil
	}
}

func (s *eventSubscription) readMessage() (m sseMessage, err error) {
	for s.lines.Scan() {
		field, value, _ := strings.Cut(s.lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case s.lines.Text() == "":
			return m, nil
		case field == "":
			m.comment = value
		case field == "event":
			m.name = value
		case field == "id":
			m.id = value
		case field == "data":
			m.data = value
		}
	}
	if err = s.lines.Err(); err == nil {
		err = io.ErrUnexpectedEOF
	}
	return m, err
}

// parseStreamError parses the error with which a node ended a stream.
func parseStreamError(data string) *attemptError {
	var p apiv1.Problem
	if err := json.Unmarshal([]byte(data), &p); err != nil {
		return &attemptError{Error: &session.Error{Code: session.CodeUnavailable, Message: "the node has ended the stream"}}
	}
	e := &session.Error{Code: session.Code(p.Code), Message: p.Detail, Field: p.Field}
	e.RetryAfter = time.Duration(p.RetryAfterS)
	return &attemptError{Error: e, fromNode: true}
}
