package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) limitsCommand() *cobra.Command {
	c := group(&cobra.Command{Use: "limits", Short: "Look at and change what caps the whole cluster"})
	c.AddCommand(p.limitsShowCommand(), p.limitsSetCommand())
	return c
}

func (p *Program) limitsShowCommand() *cobra.Command {
	c := &cobra.Command{Use: "show", Short: "Show the limits", Args: cobra.NoArgs}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
		result, err := r.GetLimits(ctx)
		if err != nil {
			return err
		}
		return r.printLimits(result.ClusterLimits, "")
	})
}

func (p *Program) limitsSetCommand() *cobra.Command {
	var most, onLimit string
	c := &cobra.Command{
		Use: "set", Short: "Change the limits", Args: cobra.NoArgs,
		Long: `Changes the named limits on all nodes at once. The other limits stay. A lower limit ends no session: it counts from the
next log-in on. For limits on one user, one address or one policy, use hydrastore policy set.`,
	}
	c.Flags().StringVar(&most, "max-sessions", "", "sessions in the cluster, under whatever policy: a number, or none")
	c.Flags().
		StringVar(&onLimit, "on-limit", "", "what a log-in does that would exceed it: reject, evict_oldest or evict_idle")
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
		var change session.ClusterLimitsChange
		if err := setLimit(&change.MaxSessions, "--max-sessions", most); err != nil {
			return err
		}
		setString(&change.OnLimit, onLimit)
		result, err := r.PatchLimits(ctx, change)
		if err != nil {
			return err
		}
		return r.printLimits(result.ClusterLimits, "changed")
	})
}

func (r *remote) printLimits(l session.ClusterLimits, foot string) error {
	return r.print(apiv1.FromLimits(l), func() *table {
		t := limitsTable(l)
		t.foot = foot
		return t
	})
}
