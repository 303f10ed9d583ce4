package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) limitsCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "limits", Short: "Manage cluster-wide limits"})
	c.AddCommand(p.limitsShowCommand(), p.limitsSetCommand())
	return c
}

func (p *Program) limitsShowCommand() *cobra.Command {
	c := &cobra.Command{Use: "show", Short: "Show the limits", Args: cobra.NoArgs}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		result, err := r.GetLimits(ctx)
		if err != nil {
			return err
		}
		return r.printLimits(result.ClusterLimits, "")
	})
}

func (p *Program) limitsSetCommand() *cobra.Command {
	var given session.PolicyChange // a policy has limits of the same names
	c := &cobra.Command{
		Use: "set", Short: "Update the limits", Args: cobra.NoArgs,
		Long: `Updates the given limits on all nodes. A lower limit applies from the next login and does not revoke sessions.
For limits per user, address or policy, use hydrastore policy set.`,
	}
	help := map[string]string{
		"max_sessions": "maximum sessions in the cluster, across all policies: a number, or none",
		"on_limit":     "action when a login would exceed the limit: reject, evict_oldest or evict_idle",
	}
	for _, field := range policyfield.All() {
		if text, isClusterLimit := help[field.Name]; isClusterLimit {
			c.Flags().Var(policyFieldFlag{field, &given}, policyFieldWords(field, "-"), text)
		}
	}
	var userMemory config.ByteSize
	c.Flags().Var(&userMemory, "max-user-memory",
		"memory quota of one user's sessions, such as 16MiB; 0 = 1/1024 of the memory budget")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		change := session.ClusterLimitsChange{MaxSessions: given.MaxSessions, OnLimit: given.OnLimit}
		if c.Flags().Changed("max-user-memory") {
			change.MaxUserBytes = new(int64(userMemory))
		}
		result, err := r.PatchLimits(ctx, change)
		if err != nil {
			return err
		}
		return r.printLimits(result.ClusterLimits, "changed")
	})
}

func (r *clusterClient) printLimits(l session.ClusterLimits, footer string) error {
	return r.print(apiv1.FromLimits(l), func() *table {
		t := limitsTable(l)
		t.footer = footer
		return t
	})
}
