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

// ErrBackupAborted is wrapped by the error of a read if the node stops sending a backup. The client then prefers the
// next node, so the caller can start again at once.
var ErrBackupAborted = errors.New("the node stopped sending the backup")

// Backup retries like a read until a node starts to send a backup. Then there is no overall timeout as long as data
// arrives. The caller must close the file. It is complete only if it ends with its checksum, which package fsm/backup
// verifies.
func (c *Client) Backup(ctx context.Context, options ...Option) (io.ReadCloser, error) {
	r := c.newRequest(http.MethodGet, "/v1/cluster/backup", options)
	file := &backupReader{client: c, cancelCause: func() error { return context.Cause(ctx) }}
	err := c.tryNodes(ctx, r, func(_ context.Context, node uint32) (failed *attemptError) {
		file.node = node
		file.ReadCloser, failed = c.openStream(ctx, c.nodes[node], r, c.config.AttemptTimeout) // it outlives the retries
		return failed
	})
	if err != nil {
		return nil, err
	}
	return file, nil
}

// backupReader reports the premature end of a response as ErrBackupAborted.
type backupReader struct {
	io.ReadCloser
	client      *Client
	node        uint32       // an index of client.nodes
	cancelCause func() error // of the caller's context
}

func (r *backupReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	if cause := r.cancelCause(); cause != nil {
		return n, cause
	}
	r.client.preferNodeAfter(r.node)
	return n, fmt.Errorf("%w (%w); see the log of %s", ErrBackupAborted, err, r.client.nodeName(r.client.nodes[r.node]))
}

// openStream sends r to one node. Reading the response fails when no bytes arrive for the timeout, or when ctx ends.
func (c *Client) openStream(
	ctx context.Context, node string, r *request, timeout time.Duration,
) (*idleTimeoutReader, *attemptError) {
	ctx, cancel := context.WithCancel(ctx)
	idleTimer := time.AfterFunc(c.config.AttemptTimeout, cancel)
	response, failed := c.sendForStreamingResponse(ctx, node, r, nil) //nolint:bodyclose // stream closes it
	if failed != nil {
		idleTimer.Stop()
		cancel()
		return nil, failed
	}
	return &idleTimeoutReader{ReadCloser: response.Body, idleTimer: idleTimer, timeout: timeout, cancel: cancel}, nil
}

// idleTimeoutReader is a response body with a timeout per read instead of an overall one.
type idleTimeoutReader struct {
	io.ReadCloser
	idleTimer *time.Timer
	timeout   time.Duration
	cancel    context.CancelFunc
}

func (r *idleTimeoutReader) Read(p []byte) (int, error) {
	r.idleTimer.Reset(r.timeout)
	n, err := r.ReadCloser.Read(p)
	r.idleTimer.Stop() // the timeout runs only during Read, not between calls
	if errors.Is(err, context.Canceled) {
		err = fmt.Errorf("the connection was lost, or the node sent nothing for %v: %w", r.timeout, err)
	}
	return n, err
}

func (r *idleTimeoutReader) Close() error {
	defer r.cancel()
	r.idleTimer.Stop()
	return r.ReadCloser.Close()
}

// Restore replaces the cluster's state with a backup. It makes one attempt on one node and waits until the cluster
// serves again. It requires the operator socket: see Config.Socket.
func (c *Client) Restore(
	ctx context.Context, file io.Reader, o session.RestoreOptions, options ...Option,
) (session.RestoreResult, error) {
	r := c.newRequest(http.MethodPost, "/v1/cluster/restore", options)
	r.setQuery("sessions", string(o.Sessions))
	r.setQueryFlag("extend", o.Extend)
	if o.Migration != "" {
		r.setQuery("migration", string(o.Migration))
		r.setQueryFlag("replace", o.Replace)
	}
	a, failed := c.sendAndRead(ctx, c.nodes[c.preferred.Load()], r, file)
	if failed != nil {
		return session.RestoreResult{}, failed.Error
	}
	var model apiv1.Restored
	meta, err := a.decode(&model)
	return model.ToDomain(meta), err
}
