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

	"github.com/hydrastore/hydrastore/fsm/backup"
)

// standardOutput is the name of a file that is none.
const standardOutput = "-"

func (p *Program) backupCommand() *cobra.Command {
	var s backupSeries
	c := &cobra.Command{
		Use: "backup FILE | --every 1h --keep 48 --dir DIR", Short: "Save all that the cluster holds",
		Args: cobra.MaximumNArgs(1),
		Long: `Saves users, policies and sessions as they are at one moment: everything that was acknowledged before. The cluster
goes on serving. Any node will do. Admins and operators (--socket) may do this.

FILE has mode 0600 and appears when it is whole. It replaces a file of that name. - is standard output.

With --every the command goes on until it is stopped. It names each file by its time, and deletes the oldest of its
files beyond --keep. A backup that fails is reported and tried again.

The node encrypts the file with its current encryption key. Keep a copy of that key apart from the backups. Without a
key, the file is unencrypted and can contain valid session IDs. To restore it:
hydrastore restore FILE`,
	}
	f := &connection{program: p}
	f.define(c)
	c.Flags().DurationVar(&s.every, "every", 0, "make a backup this often, until the command is stopped")
	c.Flags().IntVar(&s.keep, "keep", 48, "with --every: keep so many files")
	c.Flags().StringVar(&s.dir, "dir", "", "with --every: the folder for the files")
	c.RunE = func(c *cobra.Command, args []string) error {
		save := func(ctx context.Context, name string) error {
			return f.withLogin(ctx, func(ctx context.Context, r *remote) error { return r.backUp(ctx, name) })
		}
		switch {
		case !c.Flags().Changed("every") && len(args) == 1 && s.dir == "" && !c.Flags().Changed("keep"):
			return save(c.Context(), args[0])
		case s.every > 0 && len(args) == 0 && s.dir != "" && s.keep > 0:
			s.save, s.say = save, func(format string, args ...any) { fmt.Fprintf(p.Stderr, format+"\n", args...) }
			return s.run(c.Context())
		}
		return usagef("backup: give a FILE, or --every, --keep and --dir, all of them positive")
	}
	return c
}

// backUp writes one backup to a file, or to standard output.
func (r *remote) backUp(ctx context.Context, name string) error {
	file, err := r.Backup(ctx)
	if err != nil {
		return err
	}
	defer file.Close()
	from := &toldReader{Reader: file, what: "saved", to: r.program.Stderr, told: time.Now()}
	begun := time.Now()
	var info backup.Info
	if name == standardOutput {
		if err := keepPrivate(r.program.Stdout); err != nil {
			return err
		}
		info, err = backup.Copy(r.program.Stdout, from)
	} else {
		info, err = saveWhole(name, from)
	}
	if err != nil {
		return fmt.Errorf("%s is not written: %w", name, err)
	}
	fmt.Fprintf(r.program.Stderr, "%s: %s, %s as of %s, %s in %v\n",
		name, plural(info.Users, "account"), plural(info.Sessions, "session"),
		info.Time.Format(time.RFC3339), megabytes(from.bytes), time.Since(begun).Round(time.Millisecond))
	if info.Key == "" {
		fmt.Fprintln(r.program.Stderr, "warning: the backup is not encrypted, because the node has no encryption.keys_file")
	}
	return nil
}

// saveWhole writes a backup that appears under its name when it is whole, verified and on the disk.
func saveWhole(name string, from io.Reader) (info backup.Info, err error) {
	part, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".part-*") // mode 0600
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
	return info, os.Rename(part.Name(), name)
}

// toldReader says from time to time how far it is.
type toldReader struct {
	io.Reader
	what  string
	to    io.Writer
	told  time.Time
	bytes int64
}

func (t *toldReader) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	if t.bytes += int64(n); time.Since(t.told) >= progressPause {
		t.told = time.Now()
		fmt.Fprintf(t.to, "%s %s\n", t.what, megabytes(t.bytes))
	}
	return n, err
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }
