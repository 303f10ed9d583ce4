package redis

import (
	"context"
	"testing"
)

// HoldReportSlot takes an application's slot for commands such as INFO, until the test ends.
func (s *Server) HoldReportSlot(t *testing.T, application string) {
	release, err := s.reportSlots.Acquire(t.Context(), application)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
}

// SetYield replaces a turn's pass through the run queue. No connection may be open.
func (s *Server) SetYield(yield func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.yield = yield
}

// HoldParseSlots takes all slots for long pipelines that an application can get.
func (s *Server) HoldParseSlots(application string) (release func()) {
	done, cancel := context.WithCancel(context.Background())
	cancel()
	first, err := s.parseSlots.Acquire(done, application)
	if err != nil {
		return func() {}
	}
	rest := s.HoldParseSlots(application)
	return func() {
		first()
		rest()
	}
}

// CountServedConnections also counts the closed connections whose goroutines have not returned.
func (s *Server) CountServedConnections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}
