package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node"
)

// peerDialTimeout is how long recover tries to connect to each of the other members.
const peerDialTimeout = 2 * time.Second

func (p *Program) recoverCommand() *cobra.Command {
	var dir, keysFile string
	var yes bool
	c := &cobra.Command{
		Use: "recover --data-dir DIR FILE", Short: "Write a backup from a node's data directory after quorum loss",
		Args: cobra.ExactArgs(1),
		Long: `Reads the data directory of a stopped node and writes a backup to FILE. Load it into a new cluster with:
hydrastore restore FILE

Use this only if a majority of the cluster's disks is lost. Writes that this node had not received are missing. The
command fails if the node is running or another member is reachable. It does not modify the data directory.`,
		RunE: func(c *cobra.Command, args []string) error {
			if dir == "" {
				return usageErrorf("recover: --data-dir is required: the node.data_dir of a surviving node")
			}
			keys, err := p.loadKeyringForRecovery(keysFile)
			if err != nil {
				return err
			}
			found, err := node.Recover(dir, keys)
			if errors.Is(err, encryption.ErrKey) {
				return fmt.Errorf("%w, and pass that file as --encryption-keys-file", err)
			} else if err != nil {
				return err
			}
			return p.recoverCluster(c.Context(), found, args[0], yes)
		},
	}
	c.Flags().StringVar(&dir, "data-dir", "", "data directory of a surviving node")
	c.Flags().StringVar(&keysFile, "encryption-keys-file", "", "the node's encryption.keys_file; also encrypts FILE")
	c.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	return c
}

// loadKeyringForRecovery reads the keys from a file, or from the environment as a server does.
func (p *Program) loadKeyringForRecovery(file string) (encryption.Keyring, error) {
	if file = cmp.Or(file, p.getenv("HYDRASTORE_ENCRYPTION_KEYS_FILE")); file != "" {
		return encryption.ReadKeyFile(file)
	}
	keys, err := encryption.ParseKeyring(
		strings.Split(cmp.Or(p.getenv("HYDRASTORE_ENCRYPTION_KEYS"), encryption.None), ",")...)
	if err != nil {
		return keys, usageErrorf("HYDRASTORE_ENCRYPTION_KEYS: %v", err)
	}
	return keys, nil
}

func (p *Program) recoverCluster(ctx context.Context, found *node.RecoveredState, name string, skipConfirm bool) error {
	if at := firstReachable(ctx, found.Others); at != "" {
		return fmt.Errorf(
			"another cluster member is reachable at %s: restart this node, because together they may have quorum; if not, "+
				"stop the other member and recover from the more recent of the two",
			at,
		)
	}
	fmt.Fprintf(p.Stderr, "%s contains %s and %s, up to log index %d.\nChanges after %s may be missing.\n",
		found.Dir, pluralize(found.Users, "account"), pluralize(found.Sessions, "session"), found.Index,
		found.Time.Format(time.RFC3339))
	if !skipConfirm && !p.confirm("Are the other members' disks permanently lost? Type yes: ") {
		return errors.New("nothing was written: confirm with yes, or pass --yes")
	}
	reading, writing := io.Pipe()
	go func() { writing.CloseWithError(found.WriteBackup(writing)) }()
	defer reading.Close()
	if _, err := saveBackup(name, reading); err != nil {
		return fmt.Errorf("%s was not written: %w", name, err)
	}
	fmt.Fprintf(
		p.Stdout,
		"%s written. Start a new cluster with empty data directories, then run: hydrastore restore %s --sessions keep "+
			"--socket SOCKET\n",
		name,
		name,
	)
	return nil
}

// confirm prompts the user and reports whether the reply is "yes".
func (p *Program) confirm(prompt string) bool {
	fmt.Fprint(p.Stderr, prompt)
	line, _ := bufio.NewReader(p.Stdin).ReadString('\n')
	return strings.TrimSpace(line) == "yes"
}

// firstReachable returns the first address that accepts a connection, or "".
func firstReachable(ctx context.Context, addresses []string) string {
	dialer := net.Dialer{Timeout: peerDialTimeout}
	for _, address := range addresses {
		if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
			_ = conn.Close()
			return address
		}
	}
	return ""
}
