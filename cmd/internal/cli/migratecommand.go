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

// progressPause is how often a long command says how far it is.
const progressPause = 2 * time.Second

func (p *Program) migrateCommand() *cobra.Command {
	var from, to string
	m := migration{say: func(format string, args ...any) { fmt.Fprintf(p.Stderr, format+"\n", args...) }}
	c := &cobra.Command{
		Use:   "migrate --from CONFIG|SOCKET --to CONFIG|SOCKET",
		Short: "Move everything to another cluster, or to another kind of storage",
		Long: `Moves users, policies and sessions. The keys that clients have stay good. Each side is a running server, named by
its configuration file or by its Unix socket (api.socket). Any kind of storage can be on either side (storage.type).

1. The new cluster reads a backup and says whether anything stands in the way. The old cluster still serves.
2. The old cluster closes: it answers every request with 503. A check extends a session, so checks are refused, too.
3. The new cluster takes everything. Then it serves, and the old one stays closed. Both never serve at once.

If the move fails or is interrupted, the old cluster serves again. If this command was killed, run it again: it goes on.
To give the move up instead: hydrastore cluster open --socket SOCKET, at the old cluster.

The new cluster must hold no users and sessions, unless --drop-target is given. Sealed attributes need the old cluster's
encryption.passphrase there, at least in encryption.previous_passphrases. Idempotency-Keys and counts of wrong
passwords are not moved. Settings in the environment are not read: they could not say which side they mean.

The new cluster's encryption.keys_file must contain the old cluster's current key, or "none" if that has no key.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if from == "" || to == "" {
				return usagef("migrate: --from and --to are needed")
			}
			var err error
			if m.from, err = newSide(from); err != nil {
				return err
			}
			defer m.from.Close()
			if m.to, err = newSide(to); err != nil {
				return err
			}
			defer m.to.Close()
			begun := time.Now()
			if err := m.run(c.Context()); err != nil {
				return err
			}
			if m.moved.Filling == 0 {
				fmt.Fprintln(p.Stdout, "moved already, by an earlier run")
			} else {
				fmt.Fprintf(p.Stdout, "moved: %s, %s\n", plural(m.moved.Users, "account"), plural(m.moved.Sessions, "session"))
			}
			m.say("Took %v. The new cluster serves, and the old one stays closed.\nTo go back: %s",
				time.Since(begun).Round(time.Millisecond), "hydrastore migrate --from "+to+" --to "+from+" --drop-target")
			return nil
		},
	}
	c.Flags().StringVar(&from, "from", "", "configuration or socket of a server of the old cluster")
	c.Flags().StringVar(&to, "to", "", "configuration or socket of a server of the new cluster")
	c.Flags().BoolVar(&m.replace, "drop-target", false, "delete the users and sessions that the new cluster holds")
	return c
}

// side is one cluster of a move, through the operator's socket of one of its servers.
type side struct {
	*client.Client
	socket string
}

// newSide finds the socket of a server, by its configuration or by itself.
func newSide(name string) (*side, error) {
	socket := name
	switch info, err := os.Stat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, usagef("migrate: %s does not exist: name a server's configuration, or its socket while it runs", name)
	case err != nil:
		return nil, fmt.Errorf("migrate: %w", err)
	case info.Mode()&fs.ModeSocket == 0:
		settings, err := config.Load(config.Input{File: name}) // the environment would speak for both sides
		if err != nil {
			return nil, err
		}
		socket = settings.Socket
	}
	c, err := client.New(client.Config{Socket: socket, UserAgent: "hydrastore-cli"})
	if err != nil {
		return nil, fmt.Errorf("migrate: %w", err)
	}
	return &side{c, socket}, nil
}

// id asks for the id of the cluster, and so whether the server can be asked at all.
func (s *side) id(ctx context.Context) (string, error) {
	status, err := s.ClusterStatus(ctx)
	var unconnected *net.OpError
	if errors.As(err, &unconnected) {
		return "", &session.Error{Code: session.CodeOf(err), Message: fmt.Sprintf(
			"cannot reach the server with the socket %s (api.socket), which must run on this machine: %v",
			s.socket, unconnected.Err)}
	}
	if err != nil {
		return "", err
	}
	return status.ClusterID, nil
}
