package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/client/internal/wire"
	"github.com/hydrastore/hydrastore/session"
)

// Backup asks one node after the other for a backup, until one begins to send it. It has no time limit as long as bytes
// come. The caller must close the file. Only a file that ends with its checksum is whole: package fsm/backup verifies
// that.
func (c *Client) Backup(ctx context.Context, options ...Option) (file io.ReadCloser, err error) {
	var failed *failure
	r := c.request(http.MethodGet, "/v1/cluster/backup", options)
	for range c.nodes {
		at := c.preferred.Load()
		if file, failed = c.backupFrom(ctx, c.nodes[at], r); failed == nil {
			return file, nil
		}
		if !failed.notDone {
			break
		}
		c.next(at)
	}
	return nil, failed.Error
}

func (c *Client) backupFrom(ctx context.Context, node string, r *request) (io.ReadCloser, *failure) {
	ctx, cancel := context.WithCancel(ctx)
	silence := time.AfterFunc(c.config.AttemptTimeout, cancel)
	response, failed := c.open(ctx, node, r, nil) //nolint:bodyclose // stream closes it
	if failed != nil {
		silence.Stop()
		cancel()
		return nil, failed
	}
	return &stream{ReadCloser: response.Body, silence: silence, timeout: c.config.AttemptTimeout, cancel: cancel}, nil
}

// stream is an answer that may take long, but not be silent for long.
type stream struct {
	io.ReadCloser
	silence *time.Timer
	timeout time.Duration
	cancel  context.CancelFunc
}

func (s *stream) Read(p []byte) (int, error) {
	s.silence.Reset(s.timeout)
	n, err := s.ReadCloser.Read(p)
	s.silence.Stop() // the caller may take its time
	if errors.Is(err, context.Canceled) {
		err = fmt.Errorf("the connection was lost, or the node was silent for %v: %w", s.timeout, err)
	}
	return n, err
}

func (s *stream) Close() error {
	defer s.cancel()
	s.silence.Stop()
	return s.ReadCloser.Close()
}

// Restore replaces all that the cluster holds by a backup. It asks one node once, and waits until the cluster serves
// again. It is for operators: see Config.Socket.
func (c *Client) Restore(
	ctx context.Context, file io.Reader, o session.RestoreOptions, options ...Option,
) (session.Restored, error) {
	r := c.request(http.MethodPost, "/v1/cluster/restore", options)
	r.query("sessions", string(o.Sessions))
	r.query("extend", strconv.FormatBool(o.Extend))
	if o.Move != "" {
		r.query("move", string(o.Move))
		r.query("replace", strconv.FormatBool(o.Replace))
	}
	response, failed := c.open(ctx, c.nodes[c.preferred.Load()], r, file)
	if failed != nil {
		return session.Restored{}, failed.Error
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return session.Restored{}, lost(c.nameOf(c.nodes[c.preferred.Load()]), true, err).Error
	}
	var w wire.Restored
	meta, err := answer{header: response.Header, body: body}.read(&w)
	restored := session.Restored{
		Time: w.Time.UTC(), Users: w.Users, Sessions: w.Sessions, TimedOut: w.TimedOut, Origin: orEmpty(w.Origin), Meta: meta,
		RegainedTotal: w.RegainedTotal,
	}
	for _, a := range w.Regained {
		restored.Regained = append(restored.Regained,
			session.RegainedAccess{User: a.User, SessionID: orEmpty(a.SessionID), Reasons: a.Reasons})
	}
	if w.Filling != nil {
		restored.Filling = *w.Filling
	}
	return restored, err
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
		return nil, lost(c.nameOf(node), connected.Load() && body != nil, err)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return nil, lost(c.nameOf(node), body != nil, err)
	}
	return nil, refused(r, answerError(response, text, c.nameOf(node)))
}
