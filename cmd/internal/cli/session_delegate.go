package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) sessionDelegateCommand() *cobra.Command {
	f := &connectionFlags{program: p}
	var d session.DelegationRequest
	var idle durationFlag
	var roles []string
	c := &cobra.Command{
		Use: "delegate --label TEXT", Short: "Create a delegated session and print its key",
		Args: cobra.NoArgs,
		Long: `Creates a delegated session for a script or agent and prints its key on standard output.
It has your roles, or those of --role, and ends with your current session. To revoke it
earlier: "hydrastore session revoke ID".`,
		Example: `  hydrastore session delegate --label "backup script" --role backup > backup.key`,
	}
	f.register(c)
	c.Flags().StringVar(&d.Label, "label", "", "description shown in session lists")
	c.Flags().StringSliceVar(&roles, "role", nil, "comma-separated roles, which yours must include (default: yours)")
	c.Flags().Var(&idle, "idle-timeout", "idle timeout of the delegated session, such as 1h")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if f.user != "" {
			return usageErrorf(
				"a --user session ends with this command, and so would the delegated session: run hydrastore login " +
					"first and omit --user")
		}
		if d.Label == "" {
			return usageErrorf("--label is required")
		}
		d.IdleTimeout = idle.value
		if c.Flags().Changed("role") {
			d.Roles = toRoles(roles)
		}
		return f.withAuthenticatedClient(c.Context(), func(ctx context.Context, r *clusterClient) error {
			if r.key.IsZero() {
				return usageErrorf("--socket has no session to delegate")
			}
			issued, err := r.Delegate(ctx, d)
			if err != nil {
				return err
			}
			view := apiv1.FromIssuedSession(issued)
			if err := r.printMessage(view, "%s", view.Key); err != nil || r.output.format == "json" {
				return err
			}
			_, err = fmt.Fprintf(p.Stderr, "This key for %q is shown only once. Its session ID is %s.\n",
				issued.Label, issued.ID)
			return err
		})
	}
	return c
}
