package cli

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

func (p *Program) configCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "config", Short: "Inspect a node's configuration"})
	c.AddCommand(p.configCheckCommand())
	return c
}

func (p *Program) configCheckCommand() *cobra.Command {
	var flags *config.Flags
	c := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Validate a configuration",
		Long: `Loads the file, HYDRASTORE_… variables and flags as hydrastore server does, and lists all errors with file and line.
Nothing is started or changed. The exit code is 2 if there are errors. Warnings do not affect it.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			in := flags.Sources(p.Environ, p.getenv)
			if len(args) == 1 {
				if in.File = args[0]; in.File == "" {
					return usageErrorf("config check: the name of a file is needed")
				}
			}
			settings, err := config.Load(in)
			if err != nil {
				return err
			}
			for _, w := range settings.Warnings {
				fmt.Fprintln(p.Stderr, "warning:", w)
			}
			if hint := trustedProxiesHint(settings.API); hint != "" {
				fmt.Fprintln(p.Stderr, "hint:", hint)
			}
			if settings.API.ServesLoginPages() && settings.Sealing.Password == "" {
				fmt.Fprintln(p.Stderr, "hint: users cannot add a second factor without encryption.passphrase")
			}
			what := in.File
			if what == "" {
				what = "no file, the environment and flags"
			}
			peers := "none"
			if settings.Backend == config.BackendRaft {
				peers = settings.Cluster.PeerListen + ", gossip " + settings.Cluster.GossipListen
			}
			fmt.Fprintf(p.Stdout, "ok: %s: node %s of cluster %s, API %s, peers %s, data in %s\n", what, settings.Cluster.Name,
				settings.Cluster.ClusterName, settings.API.Listen, peers, settings.Cluster.Dir)
			return nil
		},
	}
	flags = config.AddFlags(c.Flags())
	return c
}

// trustedProxiesHint returns a reminder to set api.trusted_proxies if the API accepts remote connections, because the
// command cannot detect whether a load balancer is in use.
func trustedProxiesHint(a config.API) string {
	host, _, _ := net.SplitHostPort(a.Listen) // validated by Load
	address, err := netip.ParseAddr(host)
	isLoopback := err == nil && address.Unmap().IsLoopback()
	if len(a.TrustedProxies) > 0 || host == "localhost" || isLoopback {
		return ""
	}
	return "api.trusted_proxies is empty. If this node is behind a load balancer, add its address: otherwise all " +
		"clients share one address, and one client's failed logins lock out all others"
}
