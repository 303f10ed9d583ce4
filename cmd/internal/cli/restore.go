package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) restoreCommand() *cobra.Command {
	var o session.RestoreOptions
	c := &cobra.Command{
		Use: "restore FILE --sessions keep|drop", Short: "Restore the cluster from a backup",
		Args: cobra.ExactArgs(1),
		Long: `Replaces all users, policies and sessions with those in a backup. Requires --socket, on one of the nodes.
The cluster may be empty or in use.

The node verifies the whole file before it changes anything. The cluster is then unavailable until the restore is
complete. It continues if you interrupt the command. If the restore or that node fails, repeat the command; it
starts over. - is standard input.

A backup can contain sessions that were revoked later. --sessions=keep makes their keys valid again; --sessions=drop
omits all sessions, but keeps application keys. The time since the backup counts as idle time, unless --extend is
given. The output lists the accounts and application keys that regain access.

The node's encryption.keys_file must contain the backup's key. Sealed attributes need the encryption.passphrase of
the cluster that made the backup.`,
	}
	c.Flags().Var(newEnumFlag(&o.Sessions, session.KeepSessions, session.DropSessions), "sessions",
		"keep or drop the sessions in the backup (required)")
	c.Flags().BoolVar(&o.Extend, "extend", false, "extend all session expiry times by the age of the backup")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		socketFromEnvironment := !c.Flags().Changed("address") && p.getenv("HYDRASTORE_SOCKET") != ""
		if c.Flags().Changed("socket") || socketFromEnvironment {
			return nil
		}
		return &usageError{
			text: "restore requires a node's socket: use --socket FILE on the machine of one of the nodes",
			hint: "FILE is operator.sock in the node's data directory, such as /var/lib/hydrastore/operator.sock.",
		}
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if o.Sessions == "" {
			return usageErrorf(
				"restore: choose --sessions=keep or --sessions=drop: the backup can contain sessions that were revoked later")
		}
		return r.restore(ctx, args[0], o)
	})
}

func (r *clusterClient) restore(ctx context.Context, name string, o session.RestoreOptions) error {
	file := r.program.Stdin
	if name != "-" {
		opened, err := os.Open(name)
		if err != nil {
			return fmt.Errorf("open the backup: %w", err)
		}
		defer opened.Close()
		file = opened
	}
	start := time.Now()
	sent := &progressReader{
		Reader: bufio.NewReader(file), label: "the node has read", out: r.program.Stderr, lastReport: start,
	}
	restored, err := r.Restore(ctx, sent, o)
	if err != nil {
		return explainRestoreError(name, err)
	}
	fmt.Fprintf(r.program.Stderr, "took %v\n", time.Since(start).Round(time.Millisecond))
	r.program.printWarnings(quotaWarnings(ctx, r.Client))
	return r.printMessage(apiv1.FromRestoreResult(restored),
		"restored as of %s: %s, %s; skipped as expired: %d. The cluster is serving again%s",
		restored.Time.Format(time.RFC3339), pluralize(restored.Users, "account"), pluralize(restored.Sessions, "session"),
		restored.TimedOut, formatAccountsRegainingAccess(restored))
}

func formatAccountsRegainingAccess(r session.RestoreResult) string {
	if r.RegainedTotal == 0 {
		return ""
	}
	lines := []string{"", "Review these accounts and application keys, which regain access:"}
	for _, a := range r.Regained {
		reasons := strings.ReplaceAll(strings.Join(a.Reasons, ", "), "_", " ")
		lines = append(lines, "  "+a.User+": "+strings.TrimSpace(reasons+" "+a.SessionID))
	}
	if more := r.RegainedTotal - len(r.Regained); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more, which the node's log lists", more))
	}
	return strings.Join(lines, "\n")
}

// explainRestoreError adds the file name if the backup is invalid, and a hint if the outcome is unknown.
func explainRestoreError(name string, err error) error {
	var coded *session.Error
	if session.CodeOf(err) == session.CodeOutcomeUnknown {
		return fmt.Errorf(
			"the restore may be continuing; see the node's log. If that node has stopped, the cluster stays unavailable. "+
				"Repeat the command on any node in that case; it starts over. Cause: %w",
			err,
		)
	}
	if !errors.As(err, &coded) || coded.Field != "body" {
		return err
	}
	return &session.Error{
		Code: coded.Code, Message: name + " cannot be restored, and nothing was changed: " + coded.Message,
	}
}
