package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) userLinkCommand() *cobra.Command {
	var steps session.SetupSteps
	c := &cobra.Command{
		Use: "link NAME", Short: "Issue a one-time link for a password or the first second factor",
		Long: "Prints a link that works once, for 24 hours, and invalidates the user's earlier one. Pass it to the user\n" +
			"alone. A link for a password also enrolls a second factor if a policy requires one.",
		Args: func(c *cobra.Command, args []string) error {
			if steps == (session.SetupSteps{}) {
				return usageErrorf("specify --new-password, --second-factor or both")
			}
			return cobra.ExactArgs(1)(c, args)
		},
		ValidArgsFunction: p.completeName(userNames),
	}
	c.Flags().BoolVar(&steps.Password, "new-password", false, "the user chooses a new password")
	c.Flags().BoolVar(&steps.SecondFactor, "second-factor", false, "the user enrolls the first second factor")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		return r.printSetupLink(ctx, args[0], steps)
	})
}

// printSetupLink issues a link. Only the link goes to standard output, so that a script can send it.
func (r *clusterClient) printSetupLink(ctx context.Context, user string, steps session.SetupSteps) error {
	link, err := r.IssueSetupLink(ctx, user, steps)
	if err != nil {
		return err
	}
	if strings.HasPrefix(link.URL, "/") {
		fmt.Fprintln(r.program.Stderr, "There is no login host. Put the address of a protected site in front of this path.")
	}
	return r.printMessage(apiv1.FromSetupLink(link), "%s", link.URL)
}
