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

// maxEventBytes bounds one line of a stream.
const maxEventBytes = 64 << 10

// Follow follows what the cluster does. When the node that tells it fails, or falls silent for session.EventSilence,
// the next one goes on where it stopped: every event comes once, in order. Only an error that another node would
// repeat, such as that of a key that has ended, ends the stream; Next returns it, and the end of its context.
//
// Whoever answers from memory by what the stream says may do so for session.EventSilence after a batch with a time At,
// and asks the cluster from then on until the next one.
func (c *Client) Follow(f session.Follow, options ...Option) session.EventStream {
	return &follower{client: c, begin: f, options: options}
}

// follower implements session.EventStream over streams of many nodes.
type follower struct {
	client  *Client
	options []Option
	begin   session.Follow // where the next stream begins
	failed  int            // streams in a row that have told nothing

	node  uint32 // that tells
	body  *stream
	lines *bufio.Scanner // nil = there is no stream
}

// Next implements session.EventStream.
func (f *follower) Next(ctx context.Context) (session.EventBatch, error) {
	for {
		var met *failure
		if f.lines == nil {
			met = f.open(ctx)
		}
		if met == nil {
			batch, err := f.read(ctx)
			if err == nil {
				f.failed = 0
				return batch, nil
			}
			met = err
		}
		f.Close()
		if err := ctx.Err(); err != nil {
			return session.EventBatch{}, session.AsError("follow events", err)
		}
		if isFinal(met.Code) {
			return session.EventBatch{}, met.Error
		}
		f.client.next(f.node)
		if f.failed++; f.failed%len(f.client.nodes) == 0 && !pause(ctx, f.failed/len(f.client.nodes), met.RetryAfter) {
			return session.EventBatch{}, met.Error
		}
	}
}

// isFinal reports whether every node would say the same.
func isFinal(code session.Code) bool {
	switch code {
	case session.CodeUnauthenticated, session.CodeForbidden, session.CodeInvalid, session.CodeNotFound:
		return true
	}
	return false
}

// Close implements session.EventStream. Next would go on with a new stream.
func (f *follower) Close() {
	if f.body != nil {
		_ = f.body.Close()
	}
	f.body, f.lines = nil, nil
}

// open asks the preferred node for a stream. It outlives the context, which bounds each Next alone.
func (f *follower) open(ctx context.Context) *failure {
	r := f.client.request(http.MethodGet, "/v1/events", f.options)
	r.flag("state", f.begin.State)
	if f.begin.After != "" {
		r.header("Last-Event-Id", string(f.begin.After))
	}
	f.node = f.client.preferred.Load()
	open, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	body, met := f.client.openStream(open, f.client.nodes[f.node], r, session.EventSilence)
	if met != nil {
		return met
	}
	f.body = body
	f.lines = bufio.NewScanner(f.body)
	f.lines.Buffer(nil, maxEventBytes)
	return nil
}

// message is what stands between two empty lines of a stream.
type message struct{ name, id, data, comment string }

// read returns the next event, or the next word on how far the stream has come.
func (f *follower) read(ctx context.Context) (batch session.EventBatch, met *failure) {
	defer context.AfterFunc(ctx, f.body.cancel)()
	for {
		m, err := f.message()
		if err != nil {
			return batch, lost(f.client.nameOf(f.client.nodes[f.node]), false, err)
		}
		switch {
		case m.name == "end":
			return batch, endOf(m.data)
		case m.name != "":
			batch.Events = make([]session.Event, 1)
			if err := json.Unmarshal([]byte(m.data), &batch.Events[0]); err != nil {
				return session.EventBatch{}, lost(f.client.nameOf(f.client.nodes[f.node]), false, err)
			}
		case m.comment != "":
			if batch.At, err = time.Parse(time.RFC3339, m.comment); err != nil {
				continue // a comment of somebody on the way
			}
			batch.Through = session.EventID(m.id)
		default:
			continue
		}
		if m.id != "" { // while the state is told there is none: a stream that is lost there begins again
			f.begin.After = session.EventID(m.id)
		}
		return batch, nil
	}
}

func (f *follower) message() (m message, err error) {
	for f.lines.Scan() {
		field, value, _ := strings.Cut(f.lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case f.lines.Text() == "":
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
	if err = f.lines.Err(); err == nil {
		err = io.ErrUnexpectedEOF
	}
	return m, err
}

// endOf is the failure that a node gives as the reason for the end of a stream.
func endOf(data string) *failure {
	var p apiv1.Problem
	if err := json.Unmarshal([]byte(data), &p); err != nil {
		return &failure{Error: &session.Error{Code: session.CodeUnavailable, Message: "the node has ended the stream"}}
	}
	e := &session.Error{Code: session.Code(p.Code), Message: p.Detail, Field: p.Field}
	e.RetryAfter = time.Duration(p.RetryAfterS)
	return &failure{Error: e, answered: true}
}
