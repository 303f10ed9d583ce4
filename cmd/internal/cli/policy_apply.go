package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// policyDifference is a field that differs between the cluster and a file. From is null if the cluster lacks the
// policy.
type policyDifference struct {
	Policy string `json:"policy"`
	Field  string `json:"field"`
	From   any    `json:"from"`
	To     any    `json:"to"`
}

type policyApplyResult struct {
	Differences []policyDifference `json:"differences"`
	Applied     bool               `json:"applied"`
}

func (p *Program) policyApplyCommand() *cobra.Command {
	var file string
	var dryRun bool
	c := &cobra.Command{
		Use: "apply --from-config FILE", Short: "Apply the policies of a configuration file",
		Args: cobra.NoArgs,
		Long: `Shows how the policies in a configuration file differ from the cluster's, then applies them on all nodes, including to
existing sessions. Policies that are not in the file are left unchanged.
HYDRASTORE_… variables apply as they do for hydrastore server.`,
	}
	c.Flags().StringVar(&file, "from-config", "", "the configuration file")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only show the differences")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		if file == "" {
			return usageErrorf("--from-config FILE is required")
		}
		settings, err := config.Load(config.Sources{File: file, Environ: p.Environ})
		if err != nil {
			return err
		}
		view := policyApplyResult{Differences: []policyDifference{}, Applied: !dryRun}
		policies := 0
		for _, wanted := range settings.ConfiguredPolicies() {
			found, err := r.applyPolicy(ctx, wanted, dryRun)
			if err != nil {
				return fmt.Errorf("policy %s, after %s: %w", wanted.Name, pluralize(policies, "policy change"), err)
			}
			if len(found) > 0 {
				policies++
			}
			view.Differences = append(view.Differences, found...)
		}
		return r.print(view, func() *table { return policyDiffTable(view, policies) })
	})
}

// applyPolicy updates one policy to match wanted and returns the differences.
func (r *clusterClient) applyPolicy(
	ctx context.Context, wanted session.Policy, dryRun bool,
) ([]policyDifference, error) {
	change := contract.PolicyAsChange(wanted)
	current, err := r.GetPolicy(ctx, wanted.Name)
	var before *session.Policy
	switch session.CodeOf(err) {
	case "":
		before, change.IfMatch = &current.Policy, &current.Version
	case session.CodeNotFound:
	default:
		return nil, err
	}
	if before != nil && contract.SamePolicyRules(*before, wanted) {
		return nil, nil
	}
	if !dryRun {
		if _, err := r.PutPolicy(ctx, wanted.Name, change); err != nil {
			return nil, err
		}
	}
	return policyDifferences(before, wanted)
}

// policyDifferences compares two policies by their JSON fields. before is nil if the policy does not exist.
func policyDifferences(before *session.Policy, after session.Policy) ([]policyDifference, error) {
	to, err := policyFieldsByName(after)
	if err != nil {
		return nil, err
	}
	from := map[string]any{}
	if before != nil {
		if from, err = policyFieldsByName(*before); err != nil {
			return nil, err
		}
	}
	var found []policyDifference
	for _, field := range slices.Sorted(maps.Keys(to)) {
		if from[field] != to[field] {
			found = append(found, policyDifference{Policy: after.Name, Field: field, From: from[field], To: to[field]})
		}
	}
	return found, nil
}

// policyFieldsByName returns a policy's settings by JSON field name.
func policyFieldsByName(p session.Policy) (map[string]any, error) {
	text, err := json.Marshal(apiv1.FromPolicy(p))
	if err != nil {
		return nil, err
	}
	fields := map[string]any{}
	if err := json.Unmarshal(text, &fields); err != nil {
		return nil, err
	}
	for _, derived := range []string{"name", "version", "effective_touch_window_s"} {
		delete(fields, derived)
	}
	return fields, nil
}

func policyDiffTable(view policyApplyResult, policyCount int) *table {
	t := &table{header: []string{"policy", "field", "cluster", "file"}}
	for _, d := range view.Differences {
		from := "none"
		if d.From != nil {
			from = fmt.Sprint(d.From)
		}
		t.addRow(d.Policy, d.Field, from, fmt.Sprint(d.To))
	}
	switch {
	case policyCount == 0:
		return &table{footer: "the cluster's policies match the file"}
	case view.Applied:
		t.footer = pluralize(policyCount, "policy change") + " made"
	default:
		t.footer = pluralize(policyCount, "policy change") + " pending; run without --dry-run to apply"
	}
	return t
}
