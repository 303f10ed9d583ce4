package cli

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/importer"
)

func (p *Program) importCommand() *cobra.Command {
	var from, to string
	var o importer.Options
	ca := redisCAFlags{program: p}
	c := &cobra.Command{
		Use:   "import --from-file FILE --to-file FILE",
		Short: "Import a running application's sessions from Redis",
		Long: `Copies the sessions and all other keys of a web application from Redis to Hydrastore, with their TTLs.
Redis is only read, and users stay logged in:

1. Run the import while the application still uses Redis.
2. Run it again. It copies only the changes, so it is faster.
3. Configure the application with its new URL and restart it.
4. Run the import a last time, within ten minutes.

--from-file contains the old Redis URL, and --to-file the URL that "hydrastore app add" printed. Files keep the
passwords out of process lists. For a Redis Cluster or several databases, put one URL per line in --from-file.
All sessions go to the database in the new URL.

Locks, streams with consumer groups, and values over 4 MiB or 100,000 elements are skipped and counted. Stop
queue workers before step 2, or jobs may run twice.

Changes in Hydrastore win: a session that was modified there is not overwritten, and one that ended there is not
imported again. A session that ended in Redis between two runs is deleted from Hydrastore unless it was used there.
--checkpoint-file records the imported keys, encrypted with the application's key. Delete it when you have finished.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if from == "" || to == "" {
				return usageErrorf("import: --from-file and --to-file are required")
			}
			var err error
			if o.From, err = ca.readSources(from); err != nil {
				return err
			}
			targets, err := ca.readTargets(to)
			if err != nil {
				return err
			}
			if o.To = targets[0]; len(targets) > 1 || !o.To.HasPassword {
				return usageErrorf("import: %s must contain one URL with a key, as printed by \"hydrastore app add\"", to)
			}
			if slices.ContainsFunc(o.From, func(f importer.URL) bool { return f.Address == o.To.Address }) {
				return usageErrorf("import: %s and %s name the same server", from, to)
			}
			if o.CheckpointFile == "" {
				o.CheckpointFile = from + ".checkpoint"
			}
			start, lastReport := time.Now(), time.Now()
			o.Progress = func(s *importer.Summary) {
				if time.Since(lastReport) >= progressInterval {
					lastReport = time.Now()
					fmt.Fprintf(p.Stderr, "%s read, %d of them written\n", pluralize(s.SessionCount(), "key"), s.Imported+s.Updated)
				}
			}
			s, err := importer.Run(c.Context(), o)
			p.printImportSummary(&s, o.CheckpointFile)
			if s.Evicted > 0 {
				fmt.Fprintf(p.Stderr, "warning: a memory quota or a session limit has evicted %s during the import; "+
					"`hydrastore app show NAME` says which. To copy them again, raise it, delete %s, and repeat the "+
					"import before the application uses Hydrastore.\n", pluralize(s.Evicted, "key"), o.CheckpointFile)
			}
			if err != nil {
				return fmt.Errorf("%w (the import is incomplete: run it again to continue)", err)
			}
			if s.NoSessions {
				fmt.Fprintln(p.Stderr, "warning: none of the keys is a session, so no user can be listed or revoked. "+
					"`hydrastore app show NAME` proposes the settings; the import need not be repeated.")
			}
			fmt.Fprintf(p.Stderr, "took %v\n", time.Since(start).Round(time.Millisecond))
			return nil
		},
	}
	c.Flags().StringVar(&from, "from-file", "", "file with the source Redis URL: redis://NAME:PASSWORD@HOST:PORT/0")
	c.Flags().StringVar(&to, "to-file", "", "file with the application's new URL, including its key")
	ca.register(c)
	c.Flags().StringSliceVar(&o.Prefixes, "prefix", nil, "copy only keys with this prefix (default: all)")
	c.Flags().StringVar(&o.CheckpointFile, "checkpoint-file", "",
		"file that records the imported keys (default: --from-file with the suffix .checkpoint)")
	return c
}

// printImportSummary prints the number of keys for each outcome.
func (p *Program) printImportSummary(s *importer.Summary, checkpointFile string) {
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
	printf(s.Ended, "skipped: ended in Hydrastore (according to %s, or deleted there in the last ten minutes)",
		checkpointFile)
	printf(s.TooLarge, "skipped: the value or the name is too large")
	for _, reason := range slices.Sorted(maps.Keys(s.Rejected)) {
		printf(s.Rejected[reason], "skipped: rejected by Hydrastore: %s", reason)
	}
	printf(s.Locks, "skipped: locks")
	printf(s.OtherTypes, "skipped: unsupported types, such as streams with consumer groups")
	printf(s.Unselected, "skipped: not selected by --prefix")
}
