package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) policyCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "policy", Short: "Manage session policies"})
	c.AddCommand(
		p.policyListCommand(),
		p.policyShowCommand(),
		p.policyPresetsCommand(),
		p.policySetCommand(),
		p.policyApplyCommand(),
		p.policyDeleteCommand(),
	)
	return c
}

func (p *Program) policyListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List policies", Args: cobra.NoArgs}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		list, err := r.ListPolicies(ctx)
		if err != nil {
			return err
		}
		return r.print(apiv1.FromPolicies(list.Items), func() *table { return policyTable(list.Items) })
	})
}

func (p *Program) policyShowCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "show NAME", Short: "Show a policy", Args: cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(policyNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		policy, err := r.GetPolicy(ctx, args[0])
		if err != nil {
			return err
		}
		return r.print(apiv1.FromPolicy(policy.Policy), func() *table { return policyDetailsTable(policy.Policy) })
	})
}

func (p *Program) policyPresetsCommand() *cobra.Command {
	var output outputFlag
	c := &cobra.Command{
		Use: "presets", Short: "List policy presets", Args: cobra.NoArgs,
		Long: "Lists the presets for `policy set NAME --preset PRESET` and for `preset:` in the configuration file. Works offline.",
		RunE: func(*cobra.Command, []string) error {
			all := contract.Presets()
			return output.print(p.Stdout, apiv1.FromPolicies(all), func() *table { return policyTable(all) })
		},
	}
	output.register(c)
	return c
}

func (p *Program) policySetCommand() *cobra.Command {
	var flags policyFlags
	var create, dryRun bool
	c := &cobra.Command{
		Use: "set NAME", Short: "Update a policy, or create one with --create", Args: cobra.ExactArgs(1),
		Long: `Updates the given fields on all nodes, including for existing sessions. Other fields are left unchanged.
Expired sessions stay expired. The absolute lifetime of an existing session can be shortened but not extended.
--dry-run shows the resulting policy and how many sessions would expire, without changing anything.
--create creates the policy if it does not exist, with defaults for the fields that are not given.`,
		ValidArgsFunction: p.completeName(policyNames),
	}
	flags.register(c)
	c.Flags().BoolVar(&create, "create", false, "create the policy if it does not exist")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect on sessions without changing anything")
	c.MarkFlagsMutuallyExclusive("create", "dry-run")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		change := flags.toPolicyChange()
		if dryRun {
			return previewPolicy(ctx, r, args[0], change)
		}
		verb := "changed"
		result, err := r.PatchPolicy(ctx, args[0], change)
		if session.CodeOf(err) == session.CodeNotFound {
			if !create {
				return policyNotFoundError(ctx, r, args[0])
			}
			verb = "created"
			result, err = r.PutPolicy(ctx, args[0], change)
		}
		if err != nil {
			return err
		}
		return r.print(apiv1.FromPolicy(result.Policy), func() *table {
			t := policyDetailsTable(result.Policy)
			t.footer = verb
			return t
		})
	})
}

func previewPolicy(ctx context.Context, r *clusterClient, name string, change session.PolicyChange) error {
	preview, err := r.PreviewPolicy(ctx, name, change)
	if session.CodeOf(err) == session.CodeNotFound {
		return policyNotFoundError(ctx, r, name)
	}
	if err != nil {
		return err
	}
	return r.print(apiv1.FromPolicyPreview(preview), func() *table {
		t := policyDetailsTable(preview.Policy.Policy)
		t.footer = fmt.Sprintf(
			"Nothing was changed. Of %d sessions, %d would expire immediately and %d would expire earlier.",
			preview.Sessions, preview.EndNow, preview.EndSooner)
		return t
	})
}

// policyNotFoundError returns a not-found error that lists the existing policies, in case of a typo.
func policyNotFoundError(ctx context.Context, r *clusterClient, name string) error {
	list, err := r.ListPolicies(ctx)
	if err != nil {
		return err
	}
	names := make([]string, len(list.Items))
	for i, p := range list.Items {
		names[i] = p.Name
	}
	return session.Errorf(
		session.CodeNotFound,
		"policy %q not found (existing: %s); add --create to create it",
		name,
		strings.Join(names, ", "),
	)
}

func (p *Program) policyDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a policy that no session or user refers to",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(policyNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if _, err := r.DeletePolicy(ctx, args[0]); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "policy %s deleted", args[0])
	})
}
