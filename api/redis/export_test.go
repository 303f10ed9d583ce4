package redis

import (
	"context"
	"testing"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// HoldReportSlot takes an application's slot for commands such as INFO, until the test ends.
func (s *Server) HoldReportSlot(t *testing.T, application string) {
	release, err := s.reportSlots.Acquire(t.Context(), application)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
}

// SetIOTurns replaces the turns for output and their pass through the run queue. No connection may be open.
func (s *Server) SetIOTurns(slots int, yield func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ioTurns = fairqueue.NewSemaphore(slots, "connections")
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
