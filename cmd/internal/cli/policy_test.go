package cli_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
)

// otherValues returns valid values of a field that differ from its default, as flags take them and as they print.
func otherValues(f policyfield.Field) (values []string) {
	candidates := map[policyfield.Kind][]string{
		policyfield.Bool: {"true", "false"}, policyfield.Limit: {"7"}, policyfield.Enum: f.Choices,
		policyfield.Duration: {"7m1s"}, policyfield.AutoDuration: {"7s"},
	}
	for _, value := range candidates[f.Kind] {
		if value != fmt.Sprint(f.Get(contract.DefaultPolicy())) {
			values = append(values, value)
		}
	}
	return values
}

// Each value passes the flag, the REST API, the log and the table, and changes no other field.
func TestPolicySet_StoresEveryField(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	for _, f := range policyfield.All() {
		name := strings.TrimSuffix(f.Name, "_s")
		for _, value := range otherValues(f) {
			policy := name + "." + value
			x.must("policy set " + policy + " --create")
			x.must("policy set " + policy + " --" + strings.ReplaceAll(name, "_", "-") + "=" + value)
			stored, err := x.node.GetPolicy(t.Context(), operator, policy)
			check(t, err)
			if got := fmt.Sprint(f.Get(stored.Policy)); got != value {
				t.Fatalf("%s is %s, want %s: map it in PatchPolicyCommand and parsePolicy in package fsm", f.Name, got, value)
			}
			want := contract.DefaultPolicy()
			f.Set(&want, f.Get(stored.Policy))
			if !contract.SamePolicyRules(stored.Policy, want) {
				t.Errorf("%s has changed another field: %+v", f.Name, stored.Policy)
			}
			shown := strings.Join(strings.Fields(x.must("policy show "+policy)), " ")
			if row := strings.ReplaceAll(name, "_", " ") + " " + value; !strings.Contains(shown, row) {
				t.Errorf("policy show lacks the row %q: %s", row, shown)
			}
		}
	}
}

func TestPolicySet_TypoCreatesNothing(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	const want = `policy "defualt" not found (existing: app, default, flowtraq, web); add --create to create it`
	_, stderr, code := x.run("policy set defualt --idle-timeout 5m")
	if code != cli.ExitFailure || !strings.Contains(stderr, want) {
		t.Errorf("exit code %d and %q, want %q", code, stderr, want)
	}
	x.wantRequests(`PATCH /v1/policies/defualt {"idle_timeout_s":300}`)
}

func TestPolicySet_PresetReplacesAllFieldsThatAreNotGiven(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	for _, f := range policyfield.All() {
		flag := strings.ReplaceAll(strings.TrimSuffix(f.Name, "_s"), "_", "-")
		x.must("policy set web --" + flag + "=" + otherValues(f)[0])
	}
	x.must("policy set web --idle-timeout 4m --preset high-value")
	want, _ := contract.Preset("high-value")
	want.IdleTimeout = 4 * time.Minute
	got, err := x.node.GetPolicy(t.Context(), operator, "web")
	if err != nil || !contract.SamePolicyRules(got.Policy, want) {
		t.Errorf("got %+v (%v), want %+v", got.Policy, err, want)
	}
}
