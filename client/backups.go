package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Backup asks one node after the other for a backup, until one begins to send it. It has no time limit as long as bytes
// come. The caller must close the file. Only a file that ends with its checksum is whole: package fsm/backup verifies
// that.
func (c *Client) Backup(ctx context.Context, options ...Option) (io.ReadCloser, error) {
	var failed *failure
	r := c.request(http.MethodGet, "/v1/cluster/backup", options)
	for range c.nodes {
		at := c.preferred.Load()
		var s *stream
		if s, failed = c.openStream(ctx, c.nodes[at], r, c.config.AttemptTimeout); failed == nil {
			return s, nil
		}
		if !failed.notDone {
			break
		}
		c.next(at)
	}
	return nil, failed.Error
}

// openStream sends r to one node. Reading the response fails when no bytes arrive for the timeout, or when ctx ends.
func (c *Client) openStream(ctx context.Context, node string, r *request, timeout time.Duration) (*stream, *failure) {
	ctx, cancel := context.WithCancel(ctx)
	silence := time.AfterFunc(c.config.AttemptTimeout, cancel)
	response, failed := c.open(ctx, node, r, nil) //nolint:bodyclose // stream closes it
	if failed != nil {
		silence.Stop()
		cancel()
		return nil, failed
	}
	return &stream{ReadCloser: response.Body, silence: silence, timeout: timeout, cancel: cancel}, nil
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
	r.flag("extend", o.Extend)
	if o.Move != "" {
		r.query("migration", string(o.Move))
		r.flag("replace", o.Replace)
	}
	a, failed := c.send(ctx, c.nodes[c.preferred.Load()], r, file)
	if failed != nil {
		return session.Restored{}, failed.Error
	}
	var model apiv1.Restored
	meta, err := a.read(&model)
	return model.ToDomain(meta), err
}
