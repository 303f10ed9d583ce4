package cli

import (
	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
)

func (p *Program) serverCommand() *cobra.Command {
	var flags *config.Flags
	c := &cobra.Command{
		Use: "server", Short: "Run a node", Args: cobra.NoArgs,
		Long: `Runs a node until SIGTERM or SIGINT. The node then drains: /readyz returns 503, the drain delay elapses, in-flight
requests finish, and leadership is transferred.

Settings come from --config FILE, HYDRASTORE_… variables and the flags below, in increasing order of precedence.
See docs/configuration.md. To validate them without starting: hydrastore config check FILE

If the cluster has no admin, the node creates the user "admin" with the password in HYDRASTORE_ADMIN_PASSWORD, or in
the file HYDRASTORE_ADMIN_PASSWORD_FILE.`,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := config.Load(flags.Sources(p.Environ, p.getenv))
			if err != nil {
				return err
			}
			password, err := p.adminPassword()
			if err != nil {
				return err
			}
			if p.LimitMemory != nil {
				p.LimitMemory(settings.MemoryLimit())
			}
			logger := p.startLog(settings.Log)
			return server.Run(c.Context(), server.Options{
				Config: settings, AdminPassword: password, Version: p.version().Version,
				Logger: logger, DroppedLogLines: p.log.Dropped, Notify: p.Notify,
			})
		},
	}
	flags = config.AddFlags(c.Flags())
	return c
}

// adminPassword returns the initial admin password, or "" if none is set.
func (p *Program) adminPassword() (string, error) {
	password, file := p.getenv("HYDRASTORE_ADMIN_PASSWORD"), p.getenv("HYDRASTORE_ADMIN_PASSWORD_FILE")
	switch {
	case password != "" && file != "":
		return "", usageErrorf("set HYDRASTORE_ADMIN_PASSWORD or HYDRASTORE_ADMIN_PASSWORD_FILE, not both")
	case file != "":
		var err error
		if password, err = p.secretFromFile(file); err != nil {
			return "", err
		}
	}
	if password == "" {
		return "", nil
	}
	if err := (passwordpolicy.Rules{}).Validate(password); err != nil {
		return "", usageErrorf("HYDRASTORE_ADMIN_PASSWORD: %s", errorMessage(err))
	}
	return password, nil
}
