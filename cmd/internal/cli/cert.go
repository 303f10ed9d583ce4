package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/certs"
)

// certDir is the certificate directory in the printed example settings.
const certDir = "/etc/hydrastore/"

func (p *Program) certCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "cert", Short: "Manage TLS certificates for the CA and the nodes"})
	c.AddCommand(p.certCACommand(), p.certNodeCommand())
	return c
}

// certDirFlag defines --dir.
func certDirFlag(c *cobra.Command) *string {
	return c.Flags().String("dir", ".", "directory for the CA and node files")
}

func (p *Program) certCACommand() *cobra.Command {
	c := &cobra.Command{
		Use: "ca", Short: "Create or renew the cluster CA", Args: cobra.NoArgs,
		Long: `Creates a CA: the certificate ca.pem, for nodes and clients, and the key ca.key. Works offline.

ca.key lets its holder join as a node and gain admin access. Keep it where you issue certificates, not on the nodes.

The CA is valid for ten years. The same command renews it in the last third of that period and otherwise does nothing.
Renewal keeps the key, so node certificates stay valid.`,
	}
	dir := certDirFlag(c)
	c.RunE = func(*cobra.Command, []string) error {
		created, err := certs.Store{Dir: *dir}.EnsureCA()
		if err != nil {
			return certUsageError(err)
		}
		p.printCert(created)
		if created.Outcome != certs.Kept {
			fmt.Fprintf(p.Stdout, `
Copy %s to all nodes and clients. Keep %s secret and off the nodes.
Next, create a certificate for each node: hydrastore cert node node1.example --address 10.0.0.1
`, created.CertFile, created.KeyFile)
		}
		return nil
	}
	return c
}

func (p *Program) certNodeCommand() *cobra.Command {
	var node certs.NodeSubject
	c := &cobra.Command{
		Use: "node NAME", Short: "Create or renew a node certificate", Args: cobra.ExactArgs(1),
		Long: `Creates the certificate NAME.pem and the key NAME.key, signed by the CA in the same directory. NAME is the node's host
name. The node presents the certificate to clients and peers. Works offline.

The certificate is valid for 13 months. The same command renews it in the last third of that period, or if you add an
--address, and otherwise does nothing, so it is safe to run weekly. Renewal keeps the key. Copy the new NAME.pem over
the old one: the node reloads it without a restart.`,
		Example: `  hydrastore cert node node1.example --address 10.0.0.1,sessions.example`,
	}
	c.Flags().StringSliceVar(&node.Hosts, "address", nil,
		"additional host names and IP addresses at which clients reach this node, such as the load balancer's")
	c.Flags().StringVar(&node.Cluster, "cluster-name", "hydrastore", "cluster.name in the nodes' configuration")
	dir := certDirFlag(c)
	c.RunE = func(_ *cobra.Command, args []string) error {
		node.Name = args[0]
		created, err := certs.Store{Dir: *dir}.IssueNodeCertificate(node)
		if err != nil {
			return certUsageError(err)
		}
		p.printCert(created)
		if created.Outcome == certs.Created {
			p.printCertInstallInstructions(created, node.Cluster)
		}
		return nil
	}
	return c
}

// certUsageError reports invalid names, or invalid files in the directory, as a usage error.
func certUsageError(err error) error { return &usageError{text: err.Error()} }

func (p *Program) printCert(r certs.IssuedCertificate) {
	what := map[certs.IssuanceStatus]string{
		certs.Created: "created", certs.Renewed: "renewed", certs.Kept: "still valid, unchanged",
	}
	fmt.Fprintf(p.Stdout, "%s: %s; expires on %s", r.CertFile, what[r.Outcome], r.NotAfter.UTC().Format(time.DateOnly))
	if len(r.Names) > 0 {
		fmt.Fprintf(p.Stdout, "\nValid for %s.", strings.Join(r.Names, ", "))
	}
	fmt.Fprintln(p.Stdout)
}

// printCertInstallInstructions prints the files to copy and the settings that the node needs.
func (p *Program) printCertInstallInstructions(r certs.IssuedCertificate, cluster string) {
	caFile := filepath.Join(filepath.Dir(r.CertFile), "ca.pem")
	cert, key := certDir+filepath.Base(r.CertFile), certDir+filepath.Base(r.KeyFile)
	fmt.Fprintf(p.Stdout, `
Copy %s, %s and %s to %s on that node.
Only the node's user may read the key. Then put this into the node's configuration:

api:
  tls: {cert_file: %s, key_file: %s}
peer:
  tls: {ca_file: %sca.pem, cert_file: %s, key_file: %s}
`, caFile, r.CertFile, r.KeyFile, certDir, cert, key, certDir, cert, key)
	if cluster != "hydrastore" {
		fmt.Fprintf(p.Stdout, "cluster:\n  name: %s\n", cluster)
	}
	fmt.Fprintf(p.Stdout, "\nSet peer.tls on all nodes or on none. Clients need the CA: --ca-file %s\n", caFile)
}
