package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
)

// createTableTimeout bounds table creation, which takes DynamoDB a few seconds.
const createTableTimeout = 5 * time.Minute

func (p *Program) backendCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "backend", Short: "Set up an external storage backend"})
	c.AddCommand(p.createDynamoDBTableCommand())
	return c
}

func (p *Program) createDynamoDBTableCommand() *cobra.Command {
	var flags *config.Flags
	c := &cobra.Command{
		Use:   "create-table",
		Short: "Create the DynamoDB table named by storage.table",
		Long: `Creates the table and waits until it is active. Loads the same configuration as server;
storage.type must be dynamodb. An existing table is validated and left unchanged.
Required permissions: ` + dynamodb.TablePermissions + `.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := config.Load(flags.Sources(p.Environ, p.getenv))
			if err != nil {
				return err
			}
			if settings.DynamoDB.Table == "" {
				return usageErrorf(
					"backend create-table: storage.type is not dynamodb: pass the node's configuration with --config")
			}
			ctx, cancel := context.WithTimeoutCause(
				c.Context(),
				createTableTimeout,
				fmt.Errorf("timed out after %v; it is safe to repeat the command", createTableTimeout),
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
