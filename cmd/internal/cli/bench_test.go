package cli_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/bench"
	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const shortBench = " --duration 100ms --clients 2 --sessions 5 -un ada -up " + password

func TestBench_Report(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	out := x.must("bench mixed -o json" + shortBench)
	var report bench.Report
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatalf("%v in\n%s", err, out)
	}
	if len(report.Operations) == 0 || report.Operations[0].Count == 0 || report.Clients != 2 || report.Nodes != 1 {
		t.Errorf("got %+v", report)
	}
	const cleanup = "DELETE /v1/sessions?policy=bench; DELETE /v1/policies/bench; DELETE /v1/session"
	if got := x.takeRequests(); !strings.Contains(got, "PUT /v1/policies/bench ") || !strings.HasSuffix(got, cleanup) {
		t.Errorf("requests: %.200s … %s", got, got[max(0, len(got)-200):])
	}
	out = x.must("bench check" + shortBench)
	if !strings.Contains(out, "OPERATION") ||
		!strings.Contains(out, "check, linearizable reads, 2 clients on 1 node") {
		t.Errorf("got %s", out)
	}
}

// A script must not mistake a run with errors for a successful one.
func TestBench_FailsOnErrors(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.node.SetHook(func(_ context.Context, _ string, c contract.Call) error {
		if c.Consistency == contract.Local {
			return session.Errorf(session.CodeTooStale, "too old")
		}
		return nil
	})
	stdout, stderr, code := x.run("bench check --consistency local -q" + shortBench)
	if code != cli.ExitFailure || !strings.Contains(stdout, string(session.CodeTooStale)+":") ||
		!strings.Contains(stderr, "failed") {
		t.Errorf("got exit code %d\n%s\n%s", code, stdout, stderr)
	}
}
