package wiring

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
)

// OnApply must be called for each entry that the state machine has applied. It does not block.
func (s *Services) OnApply(a *fsm.ApplyResult) {
	s.sealing.OnApply(a)
	s.Hub.OnApply(a)
	s.Sessions.OnApply(a)
	if a.Emptied {
		s.Sessions.OnReplace()
	}
}

// OnRestore must be called after a snapshot has replaced the state.
func (s *Services) OnRestore() {
	s.Hub.OnRestore()
	s.Sessions.OnReplace()
}

// Flush writes the pending touches, reports the failed logins that are still only counted, and waits for both or until
// ctx is done. Later touches are synchronous. Call it before the log stops accepting writes.
func (s *Services) Flush(ctx context.Context) {
	if unwritten := s.core.CloseTouches(ctx); unwritten > 0 {
		s.logger.Warn("stopping with touches that may not be replicated; their sessions keep the previous recorded use",
			slog.Int("touches", unwritten))
	}
	s.passwords.Flush(ctx)
}

// Close stops background work and closes the authenticators. No request may be in flight.
func (s *Services) Close() {
	s.Manager.Close()
	s.kv.Close()
	s.passwords.Close()
}

// Collectors returns the metrics of all services and of the state machine.
func (s *Services) Collectors() []prometheus.Collector { return s.collectors }

// PendingTouches returns the number of touches that are acknowledged but not yet replicated.
func (s *Services) PendingTouches() int { return s.core.PendingTouches() }

// AcquireLease acquires or renews a lease for a task that only one node may run; see core.Core.AcquireLease.
func (s *Services) AcquireLease(
	ctx context.Context, serverID, name string, d time.Duration, note []byte,
) (held bool, currentNote []byte, err error) {
	return s.core.AcquireLease(ctx, serverID, name, d, note)
}

// Defragment moves or drops the objects outside the state machine that clients can make a node keep for any time:
// node-local attributes and compiled scripts. It takes time in proportion to Config.LocalAttributeBytes.
func (s *Services) Defragment() {
	s.DefragmentLocalAttributes()
	s.kv.Defragment()
}
