package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

func TestFormatDuration(t *testing.T) {
	t.Parallel()
	cases := map[time.Duration]string{
		0: "none", time.Second: "1s", 10 * time.Second: "10s", 90 * time.Second: "1m30s", 30 * time.Minute: "30m",
		12 * time.Hour: "12h", 90 * time.Minute: "1h30m", 1500 * time.Millisecond: "1.5s", 20 * time.Millisecond: "20ms",
		time.Hour + 20*time.Second: "1h0m20s", 100 * time.Second: "1m40s", 10 * time.Minute: "10m", 20 * time.Hour: "20h",
	}
	for d, want := range cases {
		if got := formatDuration(d); got != want {
			t.Errorf("span(%v): got %q, want %q", d, got, want)
		}
	}
}

func TestTable(t *testing.T) {
	t.Parallel()
	tab := table{header: []string{"user", "agent"}, footer: "1 more"}
	tab.addRow("ada", "curl\x1b[2J\tx")
	tab.addRow("bartholomew", "")
	var out strings.Builder
	if err := tab.write(&out); err != nil {
		t.Fatal(err)
	}
	want := "USER         AGENT\nada          curl\uFFFD[2J\uFFFDx\nbartholomew  -\n1 more\n"
	if out.String() != want {
		t.Errorf("got\n%q\nwant\n%q", out.String(), want)
	}
}

// With a shared store, the summary does not ask for a majority.
func TestClusterSummary_SharedStore(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		healthy bool
		role    string
		want    string
	}{
		{healthy: true, role: session.Peer, want: "one server is enough"},
		{role: session.Peer, want: "cannot use the shared store"},
		{role: "follower", want: "a majority must be alive"},
	} {
		members := []session.Member{{ID: "a1", Role: c.role}}
		got := formatFaultTolerance(session.ClusterStatus{Healthy: c.healthy, Members: members})
		if !strings.Contains(got, c.want) {
			t.Errorf("healthy %v, role %q: got %q, want %q", c.healthy, c.role, got, c.want)
		}
	}
}
