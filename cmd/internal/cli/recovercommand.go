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

// peerPatience is how long recover waits for each of the other members to answer.
const peerPatience = 2 * time.Second

func (p *Program) recoverCommand() *cobra.Command {
	var dir, keysFile string
	var yes bool
	c := &cobra.Command{
		Use: "recover --data-dir DIR FILE", Short: "Save what a node's folder holds, when the majority is lost for good",
		Args: cobra.ExactArgs(1),
		Long: `Reads the data folder of a node that does not run, and writes a backup of it to FILE. A new cluster then takes over
with: hydrastore restore FILE

Use this only when the majority of the cluster's disks is lost. What this node had not heard of yet is missing. The
command refuses while the node runs, or while another member answers. It leaves the data folder as it is.`,
		RunE: func(c *cobra.Command, args []string) error {
			if dir == "" {
				return usagef("recover: --data-dir is needed: the node.data_dir of a node that is left")
			}
			keys, err := p.recoveryKeys(keysFile)
			if err != nil {
				return err
			}
			found, err := node.Recover(dir, keys)
			if errors.Is(err, encryption.ErrKey) {
				return fmt.Errorf("%w, and pass that file as --encryption-keys-file", err)
			} else if err != nil {
				return err
			}
			return p.recover(c.Context(), found, args[0], yes)
		},
	}
	c.Flags().StringVar(&dir, "data-dir", "", "the data folder of a node that is left")
	c.Flags().StringVar(&keysFile, "encryption-keys-file", "", "the node's encryption.keys_file; also encrypts FILE")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return c
}

// recoveryKeys reads the keys from a file, or from the environment as a server does.
func (p *Program) recoveryKeys(file string) (encryption.Keyring, error) {
	if file = cmp.Or(file, p.getenv("HYDRASTORE_ENCRYPTION_KEYS_FILE")); file != "" {
		return encryption.ReadFile(file)
	}
	keys, err := encryption.Parse(strings.Split(cmp.Or(p.getenv("HYDRASTORE_ENCRYPTION_KEYS"), encryption.None), ",")...)
	if err != nil {
		return keys, usagef("HYDRASTORE_ENCRYPTION_KEYS: %v", err)
	}
	return keys, nil
}

func (p *Program) recover(ctx context.Context, found *node.Recovered, name string, yes bool) error {
	if at := firstReachable(ctx, found.Others); at != "" {
		return fmt.Errorf(
			"another member of the cluster answers at %s: start this node again, for together they may be a majority; "+
				"if they are not, stop the other one and recover from the newer of the two",
			at,
		)
	}
	fmt.Fprintf(p.Stderr, "%s holds %s and %s, up to entry %d of the log.\nWhat was changed after %s may be missing.\n",
		found.Dir, plural(found.Users, "account"), plural(found.Sessions, "session"), found.Index,
		found.Time.Format(time.RFC3339))
	if !yes && !p.confirmed("Are the disks of the other members lost for good? Type yes: ") {
		return errors.New("nothing was written: recover needs a yes, or --yes")
	}
	reading, writing := io.Pipe()
	go func() { writing.CloseWithError(found.Save(writing)) }()
	defer reading.Close()
	if _, err := saveWhole(name, reading); err != nil {
		return fmt.Errorf("%s is not written: %w", name, err)
	}
	fmt.Fprintf(
		p.Stdout,
		"%s is written. Start a new cluster with empty data folders, and run: hydrastore restore %s --sessions keep "+
			"--socket SOCKET\n",
		name,
		name,
	)
	return nil
}

// confirmed asks a person. Who does not answer has not said yes.
func (p *Program) confirmed(question string) bool {
	fmt.Fprint(p.Stderr, question)
	line, _ := bufio.NewReader(p.Stdin).ReadString('\n')
	return strings.TrimSpace(line) == "yes"
}

// firstReachable returns the first of the addresses where somebody answers; "" = none.
func firstReachable(ctx context.Context, addresses []string) string {
	dialer := net.Dialer{Timeout: peerPatience}
	for _, address := range addresses {
		if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
			_ = conn.Close()
			return address
		}
	}
	return ""
}
