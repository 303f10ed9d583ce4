package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) sessionDelegateCommand() *cobra.Command {
	f := &connection{program: p}
	var d session.Delegation
	var idle durationFlag
	c := &cobra.Command{
		Use: "delegate --label TEXT", Short: "Make a session for a program that acts for you, and print its key",
		Args: cobra.NoArgs,
		Long: `Makes a session for a program, such as a script or an agent, and prints its key on standard output.
The program may do what you may. Its session ends when the session ends that you are logged in with, or before:
"hydrastore session revoke ID".`,
		Example: `  hydrastore session delegate --label "backup script" > backup.key`,
	}
	f.define(c)
	c.Flags().StringVar(&d.Label, "label", "", "what the program is; lists show it")
	c.Flags().Var(&idle, "idle-timeout", "end the session when the program does not use it for so long, such as 1h")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if f.user != "" {
			return usagef("a session that --user makes ends with this command, and the program's with it: " +
				"log in first, with hydrastore login, and leave out --user")
		}
		if d.Label == "" {
			return usagef("--label is needed: say what the program is")
		}
		d.IdleTimeout = idle.value
		return f.withLogin(c.Context(), func(ctx context.Context, r *remote) error {
			if r.key.IsZero() {
				return usagef("over --socket there is no session that a program could act for")
			}
			issued, err := r.Delegate(ctx, d)
			if err != nil {
				return err
			}
			view := apiv1.FromIssued(issued)
			if err := r.say(view, "%s", view.Key); err != nil || r.output.format == "json" {
				return err
			}
			_, err = fmt.Fprintf(p.Stderr, "This is the key of %q, which is not shown again. Its session is %s.\n",
				issued.Label, issued.ID)
			return err
		})
	}
	return c
}
