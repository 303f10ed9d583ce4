package server

import (
	"context"
	"sync"
	"time"
)

const (
	// readyNotifyTimeout bounds how long the service manager waits. The first node of a new cluster waits for the others,
	// which an operator may start one at a time.
	readyNotifyTimeout = 30 * time.Second
	readyPollInterval  = 50 * time.Millisecond
)

// States for sd_notify(3).
const (
	notifyReady    = "READY=1"
	notifyWaiting  = "READY=1\nSTATUS=Running, but not ready to serve: hydrastore cluster members shows who is missing."
	notifyStopping = "STOPPING=1"
)

// notifyWhenReady notifies the service manager once the node is ready, so a rolling restart waits for each node. It
// sends nothing after stop returns.
func (s *Server) notifyWhenReady(ctx context.Context, notify func(state string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		if state := s.awaitReady(ctx); state != "" {
			notify(state)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// awaitReady returns the state to report, or "" if ctx is done.
func (s *Server) awaitReady(ctx context.Context) string {
	timeout := time.NewTimer(readyNotifyTimeout)
	defer timeout.Stop()
	ticker := time.NewTicker(readyPollInterval)
	defer ticker.Stop()
	for s.Ready() != nil {
		select {
		case <-ticker.C:
		case <-timeout.C:
			return notifyWaiting
		case <-ctx.Done():
			return ""
		}
	}
	return notifyReady
}
