package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/session"
)

// progressInterval is how often a long-running command prints its progress.
const progressInterval = 2 * time.Second

func (p *Program) migrateCommand() *cobra.Command {
	var from, to string
	m := migration{logf: func(format string, args ...any) { fmt.Fprintf(p.Stderr, format+"\n", args...) }}
	c := &cobra.Command{
		Use:   "migrate --from CONFIG|SOCKET --to CONFIG|SOCKET",
		Short: "Migrate all data to another cluster or storage backend",
		Long: `Migrates users, policies and sessions. Session keys stay valid. Each side is a running server, given by
its configuration file or its Unix socket (api.socket). Either side can use any storage backend (storage.type).

1. The new cluster validates a backup. The old cluster keeps serving.
2. The old cluster closes and responds to every request with 503. This includes checks, because they extend sessions.
3. The new cluster loads all data and starts serving. The old one stays closed. They never serve at the same time.

If the migration fails or is interrupted, the old cluster reopens. If this command was killed, run it again to resume.
To abort instead, run this on the old cluster: hydrastore cluster open --socket SOCKET

The new cluster must have no users or sessions, unless --drop-target is given. To read sealed attributes, it needs the
old cluster's encryption.passphrase as its current or a previous passphrase. Idempotency keys and failed login counters
are not migrated. Environment variables are ignored, because they would apply to both sides.

The new cluster's encryption.keys_file must contain the old cluster's current key, or "none" if that has no key.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if from == "" || to == "" {
				return usageErrorf("migrate: --from and --to are required")
			}
			var err error
			if m.from, err = newMigrationEndpoint(from); err != nil {
				return err
			}
			defer m.from.Close()
			if m.to, err = newMigrationEndpoint(to); err != nil {
				return err
			}
			defer m.to.Close()
			start := time.Now()
			if err := m.run(c.Context()); err != nil {
				return err
			}
			if m.restored.RestoreNumber == 0 {
				fmt.Fprintln(p.Stdout, "already migrated by an earlier run")
			} else {
				fmt.Fprintf(p.Stdout, "migrated: %s, %s\n", pluralize(m.restored.Users, "account"),
					pluralize(m.restored.Sessions, "session"))
			}
			p.printWarnings(quotaWarnings(c.Context(), m.to.Client))
			m.logf("Took %v. The new cluster is serving, and the old one stays closed.\nTo roll back: %s",
				time.Since(start).Round(time.Millisecond), "hydrastore migrate --from "+to+" --to "+from+" --drop-target")
			return nil
		},
	}
	c.Flags().StringVar(&from, "from", "", "configuration file or socket of a server in the old cluster")
	c.Flags().StringVar(&to, "to", "", "configuration file or socket of a server in the new cluster")
	c.Flags().BoolVar(&m.replace, "drop-target", false, "delete the new cluster's existing users and sessions")
	return c
}

// migrationEndpoint is the source or target of a migration, reached through a server's operator socket.
type migrationEndpoint struct {
	*client.Client
	socket string
}

// newMigrationEndpoint connects to a server given by its configuration file or its socket.
func newMigrationEndpoint(name string) (*migrationEndpoint, error) {
	socket := name
	switch info, err := os.Stat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, usageErrorf(
			"migrate: %s does not exist: pass a server's configuration file, or the socket of a running server", name)
	case err != nil:
		return nil, fmt.Errorf("migrate: %w", err)
	case info.Mode()&fs.ModeSocket == 0:
		settings, err := config.Load(config.Sources{File: name}) // the environment would apply to both sides
		if err != nil {
			return nil, err
		}
		socket = settings.Socket
	}
	c, err := client.New(client.Config{Socket: socket, UserAgent: "hydrastore-cli"})
	if err != nil {
		return nil, fmt.Errorf("migrate: %w", err)
	}
	return &migrationEndpoint{c, socket}, nil
}

// status is ClusterStatus with an explanation if the server is unreachable.
func (s *migrationEndpoint) status(ctx context.Context) (session.ClusterStatus, error) {
	status, err := s.ClusterStatus(ctx)
	if unconnected, ok := errors.AsType[*net.OpError](err); ok {
		return status, &session.Error{Code: session.CodeOf(err), Message: fmt.Sprintf(
			"cannot reach the server with the socket %s (api.socket), which must run on this machine: %v",
			s.socket, unconnected.Err)}
	}
	return status, err
}
