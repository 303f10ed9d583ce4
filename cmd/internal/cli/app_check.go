package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/importer"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) appCheckCommand() *cobra.Command {
	var file string
	var o profile.Options
	var maxKeys int
	ca := redisCAFlags{program: p}
	c := &cobra.Command{
		Use: "check --from-file FILE", Short: "Inspect an existing Redis before a migration", Args: cobra.NoArgs,
		Long: "Samples an existing Redis and reports the framework, the share of sessions with a user, unsupported\n" +
			"commands, the largest values and the memory needed. Its last line is the command that creates the\n" +
			"application so that its users are known. It only reads, needs no Hydrastore cluster, and prints no value,\n" +
			"session ID or password.",
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" || maxKeys < 1 {
				return usageErrorf("app check: --from-file is required, and --sample must be positive")
			}
			from, err := ca.readSources(file)
			if err != nil {
				return err
			}
			report, err := importer.CheckCompatibility(c.Context(), from, o, maxKeys)
			if err != nil {
				return err
			}
			printRedisCompatibilityReport(p.Stdout, &report)
			_, err = fmt.Fprintf(p.Stdout, "\n%s\n", suggestAppAddCommand(&report, o))
			return err
		},
	}
	c.Flags().StringVar(&file, "from-file", "", "file with one URL for each database: redis://NAME:PASSWORD@HOST:PORT/0")
	ca.register(c)
	c.Flags().IntVar(&maxKeys, "sample", 20_000, "number of keys to sample in each database")
	c.Flags().StringVar(&o.Framework, "framework", "", "try this profile instead of detecting one")
	c.Flags().StringVar(&o.UserField, "user-field", "", "try this path to the user ID")
	c.Flags().StringArrayVar(&o.Patterns, "session-pattern", nil, "try this session key `pattern`, such as myapp:{id}")
	return c
}

func printRedisCompatibilityReport(w io.Writer, r *importer.CompatibilityReport) {
	row := func(name, format string, args ...any) {
		fmt.Fprintf(w, "%-12s %s\n", name, fmt.Sprintf(format, args...))
	}
	row("keys", "%d, of which %d were read", r.Keys, r.Sampled)
	describeSurvey(r.Survey, func(name, text string) { row(name, "%s", text) })
	switch {
	case r.Survey.Proposal != nil:
		row("framework", "no built-in profile finds a user by itself; the counts assume the command below")
	case r.Profile == nil:
		row("framework", "not detected; log a user in, or name the user and the keys with --user-field and --session-pattern")
	default:
		row("framework", "%s (%s)", r.Profile.Name, r.Profile.Title)
	}
	row("sessions", "%d, %d%% with a user, %d unreadable, %d without a TTL",
		r.Sessions, 100*r.WithUser/max(r.Sessions, 1), r.Unreadable, r.WithoutTTL)
	for _, k := range r.Largest {
		class := "plain"
		if k.Group.IsSession {
			class = "session"
		}
		row("largest", "%s (%s %s) among the keys %s", humanize.IBytes(uint64(k.Bytes)), class, k.Group.Type, k.Group.Start)
	}
	row("memory", "about %s of quota", humanize.IBytes(uint64(r.MemoryBytes)))
	row("unsupported", "%s", formatUnsupportedCommands(r.Unsupported))
	for _, warning := range redisCompatibilityWarnings(r) {
		row("warning", "%s", warning)
	}
	if r.WithoutTTL > 0 {
		row("note", "%s", contract.UnlimitedSessionsNote(contract.PresetApplication))
	}
}

func formatUnsupportedCommands(calls map[string]int64) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		all = append(all, fmt.Sprintf("%s (%s)", name, pluralize(int(calls[name]), "call")))
	}
	switch {
	case calls == nil:
		return "unknown: the server does not reply to INFO with command statistics"
	case len(all) == 0:
		return "none since the server started"
	}
	return strings.Join(all, ", ") + ", by any client of the server"
}

func redisCompatibilityWarnings(r *importer.CompatibilityReport) (all []string) {
	if r.TooLarge+r.OtherTypes > 0 {
		all = append(all, fmt.Sprintf(
			"An import would omit keys: %d too large, %d of an unsupported type such as a stream with consumer groups.",
			r.TooLarge, r.OtherTypes))
	}
	for _, name := range r.OtherProfiles {
		all = append(all, "Some sessions belong to "+name+". Give each framework its own application.")
	}
	for _, db := range r.OtherDatabases {
		all = append(all, "Database "+db+" also has keys and was not read.")
	}
	if r.Profile != nil {
		all = append(all, r.Profile.Warnings()...)
	}
	return all
}

// suggestAppAddCommand returns the command that creates an application with the settings that the report assumes.
func suggestAppAddCommand(r *importer.CompatibilityReport, o profile.Options) string {
	if p := r.Survey.Proposal; p != nil {
		return proposalAdvice(p) + "\n" + profileCommand("add NAME", session.Application{}, *p)
	}
	settings := session.ProfileProposal{UserField: o.UserField, SessionPatterns: o.Patterns}
	if r.Profile != nil {
		settings.Framework = r.Profile.Name
	}
	return profileCommand("add NAME", session.Application{}, settings)
}
