package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/fsm/backup"
)

const (
	// standardOutput is the file name that selects standard output.
	standardOutput = "-"
	// maxBackupAttempts bounds the downloads of one backup. It lets each of three nodes try once.
	maxBackupAttempts = 3
)

func (p *Program) backupCommand() *cobra.Command {
	var s periodicBackup
	c := &cobra.Command{
		Use: "backup FILE | --dir DIR [--keep 48] [--every 1h]", Short: "Back up the cluster",
		Args: cobra.MaximumNArgs(1),
		Long: `Saves a point-in-time copy of users, policies and sessions, including every acknowledged write. The cluster keeps
serving, and any node can make the backup. Requires the role backup or admin, or --socket.

FILE gets mode 0600 and is replaced atomically when the backup is complete. - is standard output.

With --dir, the command names the file by its time and deletes its oldest files beyond --keep. With --every, it repeats
that until it is stopped, and reports and retries failed backups.

The node encrypts the file with its current encryption key. Keep a copy of that key apart from the backups. Without a
key, the file is unencrypted and can contain valid session IDs. To restore it:
hydrastore restore FILE`,
	}
	f := &connectionFlags{program: p}
	f.register(c)
	c.Flags().DurationVar(&s.every, "every", 0, "with --dir: back up at this interval until stopped")
	c.Flags().IntVar(&s.keep, "keep", 48, "with --dir: number of files to keep")
	c.Flags().StringVar(&s.dir, "dir", "", "directory for a series of backups")
	c.RunE = func(c *cobra.Command, args []string) error {
		save := func(ctx context.Context, name string) error {
			return f.withAuthenticatedClient(ctx,
				func(ctx context.Context, r *clusterClient) error { return r.backUp(ctx, name) })
		}
		repeats := c.Flags().Changed("every")
		hasSeriesFlags := repeats || s.dir != "" || c.Flags().Changed("keep")
		validSeries := s.dir != "" && s.keep > 0 && (!repeats || s.every > 0)
		switch {
		case len(args) == 1 && !hasSeriesFlags:
			return save(c.Context(), args[0])
		case len(args) == 0 && validSeries:
			s.save = save
			s.logf = func(format string, args ...any) { fmt.Fprintf(p.Stderr, format+"\n", args...) }
			if s.every == 0 {
				return s.backUpAndPrune(c.Context())
			}
			return s.run(c.Context())
		}
		return usageErrorf("backup: specify either FILE, or --dir with positive values for --every and --keep")
	}
	return c
}

// backUp writes one backup to a file, or to standard output. If a node aborts that for a file, it starts again.
func (r *clusterClient) backUp(ctx context.Context, path string) error {
	for attempt := 1; ; attempt++ {
		err := r.downloadBackup(ctx, path)
		if !errors.Is(err, client.ErrBackupAborted) || path == standardOutput || attempt == maxBackupAttempts {
			return err
		}
		fmt.Fprintf(r.program.Stderr, "warning: %v; starting again\n", err)
	}
}

func (r *clusterClient) downloadBackup(ctx context.Context, path string) error {
	file, err := r.Backup(ctx)
	if err != nil {
		return err
	}
	defer file.Close()
	from := &progressReader{Reader: file, label: "saved", out: r.program.Stderr, lastReport: time.Now()}
	start := time.Now()
	var info backup.Info
	if path == standardOutput {
		if err := restrictFileModeToOwner(r.program.Stdout); err != nil {
			return err
		}
		if info, err = backup.Copy(r.program.Stdout, from); err != nil {
			return fmt.Errorf("the backup on standard output is unusable: %w", err)
		}
	} else if info, err = saveBackup(path, from); err != nil {
		return fmt.Errorf("%s was not written: %w", path, err)
	}
	fmt.Fprintf(r.program.Stderr, "%s: %s, %s as of %s, %s in %v\n",
		path, pluralize(info.Users, "account"), pluralize(info.Sessions, "session"),
		info.Time.Format(time.RFC3339), formatMegabytes(from.bytes), time.Since(start).Round(time.Millisecond))
	if info.Key == "" {
		fmt.Fprintln(r.program.Stderr, "warning: the backup is not encrypted, because the node has no encryption.keys_file")
	}
	return nil
}

// saveBackup writes a backup atomically: the file appears only after it is complete, verified and synced.
func saveBackup(path string, from io.Reader) (info backup.Info, err error) {
	part, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".part-*") // mode 0600
	if err != nil {
		return info, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(part.Name()))
		}
	}()
	info, err = backup.Copy(part, from)
	if err == nil {
		err = part.Sync()
	}
	if err = errors.Join(err, part.Close()); err != nil {
		return info, err
	}
	return info, os.Rename(part.Name(), path)
}

// progressReader periodically prints the number of bytes read.
type progressReader struct {
	io.Reader
	label      string
	out        io.Writer
	lastReport time.Time
	bytes      int64
}

func (t *progressReader) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	t.bytes += int64(n)
	if time.Since(t.lastReport) >= progressInterval {
		t.lastReport = time.Now()
		fmt.Fprintf(t.out, "%s %s\n", t.label, formatMegabytes(t.bytes))
	}
	return n, err
}

func formatMegabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }
