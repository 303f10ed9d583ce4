package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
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
	var maxSessions, onLimit string
	c := &cobra.Command{
		Use: "set", Short: "Update the limits", Args: cobra.NoArgs,
		Long: `Updates the given limits on all nodes. A lower limit applies from the next login and does not revoke sessions.
For limits per user, address or policy, use hydrastore policy set.`,
	}
	c.Flags().StringVar(&maxSessions, "max-sessions", "",
		"maximum sessions in the cluster, across all policies: a number, or none")
	c.Flags().StringVar(&onLimit, "on-limit", "",
		"action when a login would exceed the limit: reject, evict_oldest or evict_idle")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		var change session.ClusterLimitsChange
		if err := parseLimitFlag(&change.MaxSessions, "--max-sessions", maxSessions); err != nil {
			return err
		}
		setIfNotEmpty(&change.OnLimit, onLimit)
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
