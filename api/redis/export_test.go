package redis

import "testing"

// HoldReportSlot takes an application's slot for commands such as INFO, until the test ends.
func (s *Server) HoldReportSlot(t *testing.T, application string) {
	release, err := s.reportSlots.Acquire(t.Context(), application)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
}
