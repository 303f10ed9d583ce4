package cli

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

// With a shared store, the summary does not mention a leader or a majority.
func TestFaultTolerance_SharedStore(t *testing.T) {
	t.Parallel()
	s := session.ClusterStatus{Members: []session.Member{{Role: session.Peer}}, CommitIndex: 7, Sessions: 2}
	for healthy, want := range map[bool]string{true: "one server is enough", false: "cannot use the shared store"} {
		s.Healthy = healthy
		got := clusterSummary(s)
		if !strings.Contains(got, want) || strings.Contains(got, "leader") || strings.Contains(got, "majority") {
			t.Errorf("healthy %v: got %q, want %q and nothing of leaders", healthy, got, want)
		}
	}
}
