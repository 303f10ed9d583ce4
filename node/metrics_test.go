package node_test

import (
	"fmt"
	"io"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// The metrics exist and change when the cluster is used.
func TestMetrics_ReflectActivity(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	c := startCluster(t, 3, func(i int, config *node.Config) {
		if i == 0 {
			config.Registerer = registry
			config.Audit = audit.Config{File: audit.Stdout, Output: io.Discard}
		}
	})
	if _, err := c.nodes[0].Peek(t.Context(), c.admin(0)); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "all figures to have moved", func() error {
		families, err := registry.Gather()
		if err != nil {
			return err
		}
		sums := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				sums[f.GetName()] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetHistogram().GetSampleSum()
			}
		}
		for _, name := range []string{
			"batch_commands", "apply_seconds", "read_index_reads", "read_index_rounds_total", "sessions", "users",
			"replicated_clock_seconds",
			"raft_term", "raft_commit_index", "raft_applied_index", "members", "members_alive", "log_writes_total",
			"log_write_seconds_total",
			"log_entries_total", "log_bytes_total", "peer_bytes_total", "peer_calls_total", "peer_connections",
			"gossip_members", "audit_lines_total",
			"password_attempts_total", "logins_total", "failures_tolerated", "data_dir_bytes", "data_disk_free_bytes",
		} {
			if sums["hydrastore_"+name] <= 0 {
				return fmt.Errorf("%s is %v", name, sums["hydrastore_"+name])
			}
		}
		return nil
	})
}

// series reads a counter or gauge by the value of its only label; "" = no label.
func series(t *testing.T, registry *prometheus.Registry, name, label string) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && (label == "" || m.GetLabel()[0].GetValue() == label) {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	t.Fatalf("there is no series %s %s", name, label)
	return 0
}

// Every node reports the tolerated failures and counts the logouts of all nodes.
func TestMetrics_AlertSeriesOnEveryNode(t *testing.T) {
	t.Parallel()
	var registries [3]*prometheus.Registry
	c := startCluster(t, 3, func(i int, config *node.Config) {
		registries[i] = prometheus.NewRegistry()
		config.Registerer = registries[i]
	})
	everywhere := func(what, name, label string, want float64) {
		t.Helper()
		for i, r := range registries {
			testutil.Eventually(t, fmt.Sprintf("node %d: %s", i+1, what), func() error {
				if got := series(t, r, name, label); got != want {
					return fmt.Errorf("%s is %v, want %v", name, got, want)
				}
				return nil
			})
		}
	}
	everywhere("to know that one may fail", "hydrastore_failures_tolerated", "", 1)
	key := c.admin(0)
	if _, err := c.nodes[0].Login(t.Context(), contract.Call{}, session.Login{User: "admin",
		Password: "a wrong one"}); err == nil {
		t.Fatal("a wrong password was taken")
	}
	if _, err := c.nodes[0].Logout(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	everywhere("to count the logout", "hydrastore_sessions_ended_total", "logout", 1)
	for outcome, want := range map[string]float64{"success": 1, "rejected": 1, "failed": 0} {
		if got := series(t, registries[0], "hydrastore_logins_total", outcome); got != want {
			t.Errorf("logins %s: got %v, want %v", outcome, got, want)
		}
	}
	c.isolate((c.leader() + 1) % 3)
	everywhere("to know that none may fail", "hydrastore_failures_tolerated", "", 0)
}
