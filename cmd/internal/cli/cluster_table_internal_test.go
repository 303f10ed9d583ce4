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

func TestFaultTolerance_CountsFailures(t *testing.T) {
	t.Parallel()
	s := session.ClusterStatus{
		LeaderID: "a1", Term: 3, CommitIndex: 40, Sessions: 2, Healthy: true, Failures: 1,
		Members: []session.Member{{ID: "a1", Name: "one", Role: "leader"}, {ID: "b2", Name: "two", Role: "follower"}},
	}
	const want = "leader one, term 3, index 40, 2 sessions\nThe cluster keeps working if 1 more server fails."
	if got := clusterSummary(s); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
