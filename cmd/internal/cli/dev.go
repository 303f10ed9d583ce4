package cli

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/dev"
)

func (p *Program) devCommand() *cobra.Command {
	o := dev.Options{Version: p.version().Version, Out: p.Stdout}
	var file string
	var verbose bool
	c := &cobra.Command{
		Use: "dev", Short: "Run a three-node development cluster in one process", Args: cobra.NoArgs,
		Long: `Runs a three-node cluster on 127.0.0.1, with APIs on ports 8700, 8710 and 8720.

It creates the users admin and demo. The admin password is HYDRASTORE_ADMIN_PASSWORD, or is generated and printed. It
then logs in on one node, checks the session on the others, logs out, and prints the equivalent curl commands.

It runs until Ctrl-C. With --once it exits after the checks. The exit code is 1 if a check fails.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.Validate(); err != nil {
				return usageErrorf("%v", err)
			}
			var err error
			if o.AdminPassword, err = p.adminPassword(); err != nil {
				return err
			}
			if file == "" {
				file = p.getenv("HYDRASTORE_CONFIG")
			}
			if o.Base, err = config.Load(config.Sources{File: file, Environ: p.Environ, Dev: true}); err != nil {
				return err
			}
			o.Logger = slog.New(slog.DiscardHandler) // important failures are returned as errors
			if verbose {
				o.Base.Log.Format = "text"
				o.Logger = p.startLog(o.Base.Log)
				o.DroppedLogLines = p.log.Dropped
			}
			return dev.Run(c.Context(), o)
		},
	}
	c.Flags().BoolVar(&o.Once, "once", false, "exit after the checks")
	c.Flags().IntVar(&o.PortBase, "port-base", dev.DefaultPortBase, "first port; 0 picks free ports")
	c.Flags().StringVar(&o.Data, "data", "", "data directory (default: a temporary directory, removed on exit)")
	config.AddFileFlag(c.Flags(), &file, "YAML file with policies and limits; its addresses and directories are ignored")
	c.Flags().BoolVarP(&verbose, "verbose", "v", false, "print the nodes' logs")
	return c
}
