package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) clusterCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "cluster", Short: "Inspect and manage cluster members"})
	c.AddCommand(
		p.clusterMembersCommand(),
		p.clusterActivityCommand(),
		p.generateClusterKeyCommand(),
		p.clusterAddMemberCommand(),
		p.clusterRemoveMemberCommand(),
		p.transferLeadershipCommand(),
		p.clusterResealCommand(),
		p.reopenClusterCommand(),
		p.repairLogCommand(),
	)
	return c
}

func (p *Program) clusterMembersCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "members", Aliases: []string{
			"status",
		}, Short: "Show members, the leader, replication lag and cluster health", Args: cobra.NoArgs,
		Long: `Shows the cluster as the contacted node sees it. With --socket, this also works without quorum and during a migration.`,
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		status, err := r.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		slices.SortFunc(status.Members, func(a, b session.Member) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
		})
		return r.print(apiv1.FromClusterStatus(status), func() *table { return clusterTable(status) })
	})
}

func (p *Program) generateClusterKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "key", Short: "Generate the shared key for a new cluster", Args: cobra.NoArgs,
		Long: `Prints a new random key. Works offline. All nodes of a cluster need the same key: write it to a file, copy the file to
each node, and set gossip.keys_file. If the output is redirected to a file, its mode is set to 0600.

	hydrastore cluster key > cluster.key

A node that was started standalone has already generated a key, in the file gossip.keys in its data directory. Copy
that file to the nodes that will join it.`,
		RunE: func(*cobra.Command, []string) error {
			if err := restrictFileModeToOwner(p.Stdout); err != nil {
				return err
			}
			_, err := fmt.Fprintln(p.Stdout, node.NewGossipKey())
			return err
		},
	}
}

// restrictFileModeToOwner sets the mode of out to 0600 before a secret is written. Terminals and pipes are left
// unchanged.
func restrictFileModeToOwner(out io.Writer) error {
	file, ok := out.(*os.File)
	if !ok {
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	if err := file.Chmod(0o600); err != nil {
		return fmt.Errorf("restrict file permissions: %w", err)
	}
	return nil
}

func (p *Program) clusterAddMemberCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "add HOST:PORT", Short: "Add the node at this peer address to the cluster", Args: cobra.ExactArgs(1),
		Long: `Adds a node that was started with an empty data directory and cluster.bootstrap_expect: 0. It becomes a voter when it
has caught up. If its cluster.join lists a member, the node joins without this command.`,
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if _, err := r.AddMember(ctx, args[0]); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true},
			"%s invited; `hydrastore cluster members` shows when it becomes a voter", args[0])
	})
}

func (p *Program) clusterRemoveMemberCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "remove ID|NAME", Short: "Remove a member permanently", Args: cobra.ExactArgs(1),
		Long:              `Removes a member permanently. Stop it first. It cannot rejoin with its old data directory.`,
		ValidArgsFunction: p.completeName(memberNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		id, err := resolveMemberID(ctx, r, args[0])
		if err != nil {
			return err
		}
		if _, err := r.RemoveMember(ctx, id); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "%s removed", args[0])
	})
}

func (p *Program) transferLeadershipCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "transfer [ID|NAME]", Short: "Transfer leadership to another member", Args: cobra.MaximumNArgs(1),
		Long:              `Transfers leadership to the given member, or to an up-to-date one. Requests wait briefly; none fails.`,
		ValidArgsFunction: p.completeName(memberNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		id, to := "", "another server"
		if len(args) == 1 {
			var err error
			if id, err = resolveMemberID(ctx, r, args[0]); err != nil {
				return err
			}
			to = args[0]
		}
		if _, err := r.TransferLeadership(ctx, id); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "leadership transferred to %s", to)
	})
}

func (p *Program) repairLogCommand() *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "repair", Short: "Replace a broken log in Redis or DynamoDB with one server's data", Args: cobra.NoArgs,
		Long: `Writes the data in one server's memory to a store that is empty or has lost a part of the log. Changes that this
server has not applied are lost, so choose the server whose /readyz names the highest entry. Requires --socket.
The command changes nothing if the server can read the log. Without --force it also changes nothing while another
server may still be using the log, because that server has newer data and closes a gap by itself.`,
	}
	c.Flags().BoolVar(&force, "force", false, "repair even if another server may still be using the log")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		if _, err := r.RepairLog(ctx, force); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "log repaired from this server's data")
	})
}

func (p *Program) clusterResealCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "reseal", Short: "Reseal attributes after a change of encryption.passphrase", Args: cobra.NoArgs,
		Long: `Re-encrypts sealed attributes with the current encryption.passphrase. The cluster keeps serving.
Progress is printed on standard error.

When no values remain under an old passphrase, remove it from encryption.previous_passphrases on all nodes. With an
external storage backend, none remain when this command reports 0 values.`,
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		var all apiv1.Resealed // the sum of all pages
		for cursor := ""; ; {
			page, err := r.Reseal(ctx, cursor)
			if err != nil {
				return err
			}
			page.Count += all.Resealed
			all = apiv1.FromResealResult(page)
			if cursor = page.NextCursor; cursor == "" {
				break
			}
			fmt.Fprintln(p.Stderr, formatResealResult(all))
		}
		if all.Left == nil && all.Resealed > 0 {
			return r.printMessage(
				all,
				"%s. The remaining count is unknown: once all servers have the new passphrase, repeat until it reports 0 values",
				formatResealResult(all),
			)
		}
		return r.printMessage(all, "%s", formatResealResult(all))
	})
}

func (p *Program) reopenClusterCommand() *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "open", Short: "Abort a migration and resume serving", Args: cobra.NoArgs,
		Long: `hydrastore migrate closes the source cluster. If the migration does not continue, this command reopens the cluster.
The migration cannot complete after that. Requires --socket, on one of the nodes.

Two cases need --force. If the sessions have already been migrated, the new cluster serves them: make sure that it never
serves again, because this cluster lacks its changes. If a migration or restore into this cluster was interrupted,
--force deletes the partial data and the cluster starts empty.`,
	}
	c.Flags().BoolVar(&force, "force", false, "also open a cluster that was already migrated or is partially restored")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		state, err := r.Migrate(ctx, session.MigrationStep{Kind: session.MigrationReopen, Force: force})
		if err != nil {
			return err
		}
		return r.printMessage(
			emptyResultJSON{true},
			"cluster reopened: %s, %s",
			pluralize(state.Users, "user"),
			pluralize(state.Sessions, "session"),
		)
	})
}

func formatResealResult(v apiv1.Resealed) string {
	if v.Left == nil {
		return fmt.Sprintf("%d values resealed", v.Resealed)
	}
	return fmt.Sprintf("%d values resealed, %d remaining", v.Resealed, *v.Left)
}

// resolveMemberID resolves a member's ID or unique name to its ID.
func resolveMemberID(ctx context.Context, r *clusterClient, text string) (string, error) {
	status, err := r.ClusterStatus(ctx)
	if err != nil {
		return "", err
	}
	var named []session.Member
	for _, m := range status.Members {
		if m.ID == text {
			return m.ID, nil
		}
		if m.Name == text {
			named = append(named, m)
		}
	}
	switch len(named) {
	case 1:
		return named[0].ID, nil
	case 0:
		return "", session.Errorf(
			session.CodeNotFound,
			"no member has the ID or name %q; see `hydrastore cluster members`",
			text,
		)
	}
	return "", usageErrorf("%d members are named %q: use the ID", len(named), text)
}
