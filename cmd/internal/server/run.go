package server

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// shutdownTimeout bounds the shutdown after the drain delay: in-flight requests, pending writes and the leadership
// transfer. Requests get all but nodeShutdownTime of it.
const shutdownTimeout = 15 * time.Second

// auditReopenTimeout bounds the flush of pending records before an audit file is reopened.
const auditReopenTimeout = 10 * time.Second

// Run runs a node until ctx is done, then shuts it down gracefully. It returns an error if the node cannot start,
// fails, or does not stop in time. The process must then exit, because parts of the node may still be running.
// Options.Fatal is also called if it is set.
func Run(ctx context.Context, o Options) error {
	signal.Ignore(syscall.SIGPIPE) // otherwise the process would die with the reader of its log or audit output
	failed := make(chan error, 1)
	onFatal := o.Fatal
	o.Fatal = func(err error) {
		failed <- err
		if onFatal != nil {
			onFatal(err)
		}
	}
	s, err := Start(ctx, o)
	if err != nil {
		return err
	}
	if o.Notify == nil {
		o.Notify = func(string) {}
	}
	stopNotifying := s.notifyWhenReady(ctx, o.Notify)
	defer stopNotifying()
	if o.Config.Audit.WritesToFile() {
		stopListening := s.reopenAuditOnSIGHUP()
		defer stopListening()
	}
	select {
	case err := <-failed:
		s.log.Error(
			"fatal error, stopping immediately; the node's data is safe on disk",
			"node",
			s.node.NodeID(),
			"error",
			err.Error(),
		)
		return fmt.Errorf("fatal node error: %w", err)
	case <-ctx.Done():
	}
	stopNotifying()
	o.Notify(notifyStopping)
	s.log.Info("stopping: draining first", "node", s.node.NodeID(), "drain_delay", s.drain.String())
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.drain+shutdownTimeout)
	defer cancel()
	if err := s.Shutdown(stopping); err != nil {
		return fmt.Errorf("the shutdown failed: %w", err)
	}
	s.log.Info("stopped", "node", s.node.NodeID())
	return nil
}

// reopenAuditOnSIGHUP reopens the audit file on each SIGHUP, for log rotation. Without an audit file, SIGHUP keeps its
// default effect and terminates the process.
func (s *Server) reopenAuditOnSIGHUP() (stop func()) {
	hangups, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	var listening sync.WaitGroup
	listening.Go(func() {
		for {
			select {
			case <-hangups:
				s.ReopenAuditLog()
			case <-done:
				return
			}
		}
	})
	return func() {
		signal.Stop(hangups)
		close(done)
		listening.Wait()
	}
}

// ReopenAuditLog reopens the audit file after rotation and logs the result.
func (s *Server) ReopenAuditLog() {
	ctx, cancel := context.WithTimeout(context.Background(), auditReopenTimeout)
	defer cancel()
	if err := s.node.ReopenAudit(ctx); err != nil {
		s.log.Error(
			"reopening the audit file failed; the old one stays in use",
			"node",
			s.node.NodeID(),
			"error",
			err.Error(),
		)
		return
	}
	s.log.Info("audit file reopened", "node", s.node.NodeID())
}
