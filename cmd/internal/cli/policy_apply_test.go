package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
)

// TestPolicyApply checks that the differences are shown and applied, and that policies missing from the file are kept.
func TestPolicyApply(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	x.deleteFlowTraqPolicy()
	file := func(name, text string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	changed := file("hydrastore.yaml", "policies: {default: {idle_timeout_s: 900}}\nuserdata: {maxsessionkeyage: 60}\n")
	shown := x.must("policy apply --dry-run --from-config " + changed)
	for _, want := range []string{
		"default   idle_timeout_s", "1800", "900", "flowtraq  bind_address              none     strict",
		"2 policy changes pending; run without --dry-run",
	} {
		if !strings.Contains(shown, want) {
			t.Errorf("got:\n%s\nwant in it: %q", shown, want)
		}
	}
	x.wantRequests("")
	var result struct {
		Differences []struct{ Policy, Field string }
		Applied     bool
	}
	if err := json.Unmarshal([]byte(x.must("policy apply -o json --from-config "+changed)), &result); err != nil ||
		!result.Applied ||
		len(result.Differences) < 2 {
		t.Errorf("got %+v, %v", result, err)
	}
	for name, want := range map[string]string{"default": "15m0s 12h0m0s", "flowtraq": "1m0s 0s", "web": "30m0s 12h0m0s"} {
		p, err := x.node.GetPolicy(t.Context(), operator, name)
		if got := fmt.Sprint(p.IdleTimeout, p.AbsoluteLifetime); err != nil || got != want {
			t.Errorf("%s has the timeouts %s (%v), want %s", name, got, err, want)
		}
	}
	same := file("same.yaml", "policies: {web: {}, default: {idle_timeout_s: 900}}")
	if got := x.must("policy apply --from-config " + same); !strings.Contains(
		got,
		"the cluster's policies match the file",
	) {
		t.Errorf("got %s", got)
	}
	for line, want := range map[string]string{
		"policy apply": "--from-config FILE", "policy apply --from-config " + file("bad.yaml",
			"polices: {}"): "did you mean policies?",
	} {
		if _, stderr, code := x.run(line); code != cli.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, %s; want %d and %q", line, code, stderr, cli.ExitUsage, want)
		}
	}
}
