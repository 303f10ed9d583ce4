package cli

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

func (p *Program) configCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "config", Short: "Inspect a node's configuration"})
	c.AddCommand(p.configCheckCommand())
	return c
}

func (p *Program) configCheckCommand() *cobra.Command {
	var flags *config.Flags
	var probe bool
	c := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Validate a configuration",
		Long: `Loads the file, HYDRASTORE_… variables and flags as hydrastore server does, and lists all errors with file and line.
Nothing is started or changed. The exit code is 2 if there are errors. Warnings do not affect it.

With --probe, it also asks each identity provider what it supports and whether it accepts the client secret.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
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
			if probe {
				if err := p.probeProviders(c.Context(), settings.OIDC); err != nil {
					return err
				}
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
	c.Flags().BoolVar(&probe, "probe", false, "contact the identity providers, and list what will not work")
	flags = config.AddFlags(c.Flags())
	return c
}

// probeProviders prints what will not work with each identity provider.
func (p *Program) probeProviders(ctx context.Context, c idp.Config) error {
	if len(c.Issuers) == 0 {
		return usageErrorf("config check: --probe needs oidc.issuers")
	}
	providers, err := idp.New(ctx, c)
	if err != nil {
		return err
	}
	defer providers.Close()
	failed := 0
	for _, r := range providers.Probe(ctx) {
		list := func(severity string, findings []string) {
			for _, finding := range findings {
				fmt.Fprintf(p.Stderr, "%s: %s: %s\n", severity, r.Issuer.URL, finding)
			}
		}
		list("error", r.Errors)
		list("warning", r.Warnings)
		list("hint", r.Notes)
		failed += len(r.Errors)
	}
	if failed > 0 {
		return usageErrorf("config check: errors at identity providers: %d", failed)
	}
	return nil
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
