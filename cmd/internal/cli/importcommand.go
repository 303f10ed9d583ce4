package cli

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/importer"
)

func (p *Program) importCommand() *cobra.Command {
	var from, to string
	var o importer.Options
	c := &cobra.Command{
		Use:   "import --from-file FILE --to-file FILE",
		Short: "Import a running application's sessions from Redis",
		Long: `Copies the sessions and all other keys of a web application from Redis to Hydrastore, with their TTLs.
Redis is only read. Nobody is logged out:

1. Run the import. The application still uses Redis.
2. Run it again. It brings only what has changed, and so takes less time.
3. Give the application its new address and restart it.
4. Run the import a last time, within ten minutes.

--from-file has the address of the old Redis, and --to-file the one that "hydrastore app add" printed. They are files,
because a list of processes would show the passwords. Several lines in --from-file are several servers of one Redis
Cluster, or several databases. All sessions go to the database that the new address names.

It omits locks, streams, and values over 4 MiB or 100,000 elements, and counts them. Stop queue workers before
step 2, or jobs may run twice.

What happens in Hydrastore counts: a session that was changed there stays as it is, and one that has ended there is not
brought again. A session that has ended in Redis between two runs ends in Hydrastore, too, if nobody has used it there.
For this, --checkpoint-file holds what was brought. It is encrypted with the application's key. Delete it when you have finished.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if from == "" || to == "" {
				return usagef("import: --from-file and --to-file are required")
			}
			var err error
			if o.From, err = redisAddresses(from); err != nil {
				return err
			}
			targets, err := redisAddresses(to)
			if err != nil {
				return err
			}
			if o.To = targets[0]; len(targets) > 1 || o.To.Password == "" {
				return usagef("import: %s must contain one URL with a key, as printed by \"hydrastore app add\"", to)
			}
			if slices.ContainsFunc(o.From, func(f *goredis.Options) bool { return f.Addr == o.To.Addr }) {
				return usagef("import: %s and %s name the same server", from, to)
			}
			if o.CheckpointFile == "" {
				o.CheckpointFile = from + ".checkpoint"
			}
			start, lastReport := time.Now(), time.Now()
			o.Progress = func(s *importer.Summary) {
				if time.Since(lastReport) >= progressInterval {
					lastReport = time.Now()
					fmt.Fprintf(p.Stderr, "%s read, %d of them written\n", plural(s.Sessions(), "key"), s.Imported+s.Updated)
				}
			}
			s, err := importer.Run(c.Context(), o)
			p.printImport(&s, o.CheckpointFile)
			if err != nil {
				return fmt.Errorf("%w (the import is incomplete: run it again to continue)", err)
			}
			fmt.Fprintf(p.Stderr, "took %v\n", time.Since(start).Round(time.Millisecond))
			return nil
		},
	}
	c.Flags().StringVar(&from, "from-file", "", "file with the source Redis URL: redis://NAME:PASSWORD@HOST:PORT/0")
	c.Flags().StringVar(&to, "to-file", "", "file with the application's new URL, including its key")
	c.Flags().StringSliceVar(&o.Prefixes, "prefix", nil, "copy only keys with this prefix (default: all)")
	c.Flags().StringVar(&o.CheckpointFile, "checkpoint-file", "",
		"file that records the imported keys (default: --from-file with the suffix .checkpoint)")
	return c
}

// redisAddresses reads a file with one URL per line. Errors omit the URLs, which contain passwords.
func redisAddresses(path string) ([]*goredis.Options, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, usagef("%s cannot be read: %v", path, errors.Unwrap(err))
	}
	defer file.Close()
	var all []*goredis.Options
	lines := bufio.NewScanner(file)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		o, err := goredis.ParseURL(line)
		if err != nil {
			return nil, usagef("line %d of %s is not a URL like redis://NAME:PASSWORD@HOST:PORT/DATABASE. In a password, "+
				"escape characters such as / and @ as %%2F and %%40", n, path)
		}
		all = append(all, o)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if len(all) == 0 {
		return nil, usagef("no URL in %s", path)
	}
	return all, nil
}

// printImport prints the number of keys for each outcome.
func (p *Program) printImport(s *importer.Summary, notes string) {
	printf := func(n int, format string, args ...any) {
		if n > 0 {
			fmt.Fprintf(p.Stdout, "%8d  "+format+"\n", append([]any{n}, args...)...)
		}
	}
	fmt.Fprintf(p.Stdout, "%8d  imported\n", s.Imported)
	printf(s.Updated, "updated: changed in Redis since the last import")
	printf(s.Unchanged, "unchanged since the last import")
	printf(s.LoggedOut, "deleted: ended in Redis since the last import")
	printf(s.Changed, "kept: changed in Hydrastore")
	printf(s.Ended, "skipped: ended in Hydrastore (according to %s)", notes)
	printf(s.TooLarge, "skipped: larger than 4 MiB or 100,000 elements")
	for _, reason := range slices.Sorted(maps.Keys(s.Rejected)) {
		printf(s.Rejected[reason], "skipped: rejected by Hydrastore: %s", reason)
	}
	printf(s.Locks, "skipped: locks")
	printf(s.OtherTypes, "skipped: unsupported types, such as streams")
	printf(s.Unselected, "skipped: not selected by --prefix")
}
