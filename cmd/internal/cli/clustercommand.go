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
	c := group(&cobra.Command{Use: "cluster", Short: "Look at and change the cluster's servers"})
	c.AddCommand(
		p.clusterMembersCommand(),
		p.clusterActivityCommand(),
		p.clusterKeyCommand(),
		p.clusterAddCommand(),
		p.clusterRemoveCommand(),
		p.clusterTransferCommand(),
		p.clusterResealCommand(),
		p.clusterOpenCommand(),
	)
	return c
}

func (p *Program) clusterMembersCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "members", Aliases: []string{"status"}, Short: "Show the servers, who leads, how far each is behind, and why " +
			"a cluster serves nobody", Args: cobra.NoArgs,
		Long: `Shows the cluster as the asked node sees it. With --socket this works without a majority, and during a move.`,
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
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

func (p *Program) clusterKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "key", Short: "Make a key that the nodes of a new cluster share", Args: cobra.NoArgs,
		Long: `Prints a new random key. Asks no node. Every node of a cluster needs the same key: write it to a file, copy
the file to each node, and name it there in gossip.keys_file. A file that this command writes to gets mode 0600.

	hydrastore cluster key > cluster.key

A node that was started alone has drawn its key already: it is in the file gossip.keys in its data folder. Nodes
that are to join it need a copy of that file.`,
		RunE: func(*cobra.Command, []string) error {
			if err := keepPrivate(p.Stdout); err != nil {
				return err
			}
			_, err := fmt.Fprintln(p.Stdout, node.NewGossipKey())
			return err
		},
	}
}

// keepPrivate takes a file away from other users before a secret is written to it. A terminal or a pipe stays as it is.
func keepPrivate(out io.Writer) error {
	file, ok := out.(*os.File)
	if !ok {
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	if err := file.Chmod(0o600); err != nil {
		return fmt.Errorf("keep the key from other users of this machine: %w", err)
	}
	return nil
}

func (p *Program) clusterAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "add HOST:PORT", Short: "Invite the node that waits at this peer address", Args: cobra.ExactArgs(1),
		Long: `Invites a node that was started with an empty data folder and cluster.bootstrap_expect: 0. It gets a vote when it has
caught up. If its cluster.join names a member, the node joins without this command.`,
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		if _, err := r.AddMember(ctx, args[0]); err != nil {
			return err
		}
		return r.say(done{true}, "%s is invited; `hydrastore cluster members` shows when it has its vote", args[0])
	})
}

func (p *Program) clusterRemoveCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "remove ID|NAME", Short: "Remove a server for good", Args: cobra.ExactArgs(1),
		Long: `Removes a server for good. Stop it first. The cluster does not take it back with its old data folder.`,
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		id, err := memberID(ctx, r, args[0])
		if err != nil {
			return err
		}
		if _, err := r.RemoveMember(ctx, id); err != nil {
			return err
		}
		return r.say(done{true}, "%s is removed", args[0])
	})
}

func (p *Program) clusterTransferCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "transfer [ID|NAME]", Short: "Hand leadership to another server", Args: cobra.MaximumNArgs(1),
		Long: `Makes the named server the leader, or the one that is most up to date. Requests wait for a moment; none fails.`,
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		id, to := "", "another server"
		if len(args) == 1 {
			var err error
			if id, err = memberID(ctx, r, args[0]); err != nil {
				return err
			}
			to = args[0]
		}
		if _, err := r.TransferLeadership(ctx, id); err != nil {
			return err
		}
		return r.say(done{true}, "leadership is handed to %s", to)
	})
}

func (p *Program) clusterResealCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "reseal", Short: "Seal attributes anew after encryption.passphrase was changed", Args: cobra.NoArgs,
		Long: `Encrypts sealed attributes again with the present encryption.passphrase. The cluster goes on serving. Progress is shown
on standard error.

When nothing is left under an earlier password, remove it from encryption.previous_passphrases on all nodes. Where
sessions are kept in a store, nothing is left when this command reports 0 values.`,
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
		var all apiv1.Resealed // the sum of all pages
		for cursor := ""; ; {
			page, err := r.Reseal(ctx, cursor)
			if err != nil {
				return err
			}
			page.Count += all.Resealed
			all = apiv1.FromResealed(page)
			if cursor = page.NextCursor; cursor == "" {
				break
			}
			fmt.Fprintln(p.Stderr, resealText(all))
		}
		if all.Left == nil && all.Resealed > 0 {
			return r.say(
				all,
				"%s. Nobody counts what is left here: once all servers have the new password, run this again until it seals 0 anew",
				resealText(all),
			)
		}
		return r.say(all, "%s", resealText(all))
	})
}

func (p *Program) clusterOpenCommand() *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "open", Short: "Let a closed cluster serve again, and give a move up", Args: cobra.NoArgs,
		Long: `hydrastore migrate closes the cluster that it moves sessions out of. If the move does not go on, this opens the cluster
again. The move cannot end after that. Needs --socket, at one of the nodes.

Some clusters need --force. If the sessions were moved already, the new cluster serves them. Make sure that it never
serves again: this cluster does not know what was changed there. If a move or a restore into this cluster broke off,
--force deletes what has arrived, and the cluster serves empty.`,
	}
	c.Flags().BoolVar(&force, "force", false, "also open a cluster whose sessions were moved, or one that is half filled")
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
		moving, err := r.Move(ctx, session.MoveStep{Kind: session.MoveReopen, Force: force})
		if err != nil {
			return err
		}
		return r.say(
			done{true},
			"the cluster serves again: %s, %s",
			plural(moving.Users, "user"),
			plural(moving.Sessions, "session"),
		)
	})
}

func resealText(v apiv1.Resealed) string {
	if v.Left == nil {
		return fmt.Sprintf("%d values are sealed anew", v.Resealed)
	}
	return fmt.Sprintf("%d values are sealed anew, %d are left", v.Resealed, *v.Left)
}

// memberID finds a server by id, or by its name when only one has it.
func memberID(ctx context.Context, r *remote, text string) (string, error) {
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
			"no server has the id or the name %q; `hydrastore cluster members` shows them",
			text,
		)
	}
	return "", usagef("%d servers have the name %q: use the id", len(named), text)
}
