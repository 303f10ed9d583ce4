package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

func (p *Program) healthCommand() *cobra.Command {
	f := &connectionFlags{program: p, rounds: 1}
	var local bool
	c := &cobra.Command{
		Use: "health", Short: "Check whether a node is ready", Args: cobra.NoArgs,
		Long: `Sends one GET /readyz request. The exit code is 0 if the node is ready and 4 if it is not. Use it in container health
checks and scripts. With several addresses, one ready node is enough.`,
		RunE: func(c *cobra.Command, _ []string) error {
			return f.checkHealth(c.Context(), local)
		},
	}
	f.register(c)
	c.Flags().BoolVar(&local, "local", false, "only require readiness for reads with consistency=local")
	return c
}

func (f *connectionFlags) checkHealth(ctx context.Context, local bool) error {
	r, err := f.connect()
	if err != nil {
		return err
	}
	defer r.Close()
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	if err := r.Ready(ctx, local); err != nil {
		return &hintSuppressingError{fmt.Errorf("not ready: %w", err)}
	}
	return r.printMessage(map[string]string{"status": "ready"}, "ready")
}
