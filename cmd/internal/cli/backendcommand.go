package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
)

// tablePatience is how long a table may take to be made. DynamoDB needs some seconds.
const tablePatience = 5 * time.Minute

func (p *Program) backendCommand() *cobra.Command {
	c := group(&cobra.Command{Use: "backend", Short: "Prepare a store outside the cluster for sessions"})
	c.AddCommand(p.createTableCommand())
	return c
}

func (p *Program) createTableCommand() *cobra.Command {
	var flags *config.Flags
	c := &cobra.Command{
		Use:   "create-table",
		Short: "Make the table of DynamoDB that storage.table names",
		Long: `Makes the table and waits until it serves. Reads the configuration as server would; storage.type must be dynamodb.
The command checks a table that is there already, and leaves it as it is. Permissions: ` + dynamodb.TablePermissions + `.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := config.Load(flags.Input(p.Environ, p.getenv))
			if err != nil {
				return err
			}
			if settings.DynamoDB.Table == "" {
				return usagef("backend create-table: storage.type is not dynamodb: name the node's configuration with --config")
			}
			ctx, cancel := context.WithTimeoutCause(
				c.Context(),
				tablePatience,
				fmt.Errorf("given up after %v; the command may be repeated", tablePatience),
			)
			defer cancel()
			return dynamodb.CreateTable(
				ctx,
				settings.DynamoDB,
				func(format string, args ...any) { fmt.Fprintf(p.Stdout, format+"\n", args...) },
			)
		},
	}
	flags = config.AddFlags(c.Flags())
	return c
}
