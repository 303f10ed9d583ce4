package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) appCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{
		Use: "app", Short: "Manage applications that store sessions through a Redis client library",
	})
	c.AddCommand(
		p.appAddCommand(), p.appSetCommand(), p.appListCommand(), p.appShowCommand(), p.appIssueKeyCommand(),
		p.appDeleteCommand(),
		p.appCheckCommand(),
	)
	return c
}

// appFlags are the settings of an application.
type appFlags struct {
	sessionPatterns          []string
	policy, userField, realm string
	eviction                 session.Eviction
	framework, profile       string
	maxMemory                config.ByteSize
	scripts                  bool
}

func (f *appFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.framework, "framework", "",
		"built-in profile, such as laravel (default: detected at the first login)")
	c.Flags().Func("profile-file", "YAML `file` with a custom profile", func(name string) error {
		source, err := os.ReadFile(name)
		f.profile = string(source)
		return err
	})
	c.Flags().StringVar(&f.profile, "profile", "", "a custom profile as `YAML` text, as app check and app show propose it")
	c.MarkFlagsMutuallyExclusive("profile", "profile-file")
	c.Flags().StringArrayVar(&f.sessionPatterns, "session-pattern", nil, "session key `pattern`, such as myapp:{id}; a "+
		"leading * matches any text. Repeatable; '' clears the list. Not needed for well-known libraries' default keys")
	c.Flags().Var(&f.maxMemory, "max-memory", "memory quota, such as 256MiB (default: 0, an equal share of the budget)")
	eviction := newEnumFlag(&f.eviction, session.EvictAnonymous, session.EvictVolatileTTL, session.EvictNothing)
	c.Flags().Var(eviction, "eviction", "what is evicted at the quota: anonymous (anonymous sessions), "+
		"volatile-ttl (also plain keys with a TTL) or noeviction (default: anonymous)")
	c.Flags().BoolVar(&f.scripts, "scripts", true, "allow Lua scripts; --scripts=false rejects them")
	c.Flags().StringVar(&f.policy, "policy", "", "policy for the application's sessions (default: application)")
	c.Flags().StringVar(&f.userField, "user-field", "",
		"path to the user ID in a session's value, such as passport.user; none disables it (default: from the profile)")
	c.Flags().StringVar(&f.realm, "realm", "", "user realm, for applications that share users; cluster means the "+
		"cluster's users (default: one realm per application)")
}

// change returns the settings that were given on the command line.
func (f *appFlags) change(c *cobra.Command) (ch session.ApplicationChange) {
	if slices.ContainsFunc([]string{"framework", "profile", "profile-file"}, c.Flags().Changed) {
		ch.Framework, ch.Profile = &f.framework, &f.profile
	}
	if c.Flags().Changed("session-pattern") {
		ch.SessionPatterns = new(slices.DeleteFunc(f.sessionPatterns, func(p string) bool { return p == "" }))
	}
	if c.Flags().Changed("max-memory") || c.Flags().Changed("eviction") {
		ch.MaxMemoryBytes = new(int64(f.maxMemory))
	}
	if c.Flags().Changed("eviction") {
		ch.Eviction = &f.eviction
	}
	if c.Flags().Changed("scripts") {
		ch.ScriptsDisabled = new(!f.scripts)
	}
	if c.Flags().Changed("policy") {
		ch.Policy = &f.policy
	}
	if c.Flags().Changed("user-field") {
		ch.UserField = &f.userField
	}
	if c.Flags().Changed("realm") {
		ch.Realm = &f.realm
	}
	return ch
}

func (p *Program) appAddCommand() *cobra.Command {
	var flags appFlags
	c := &cobra.Command{
		Use: "add NAME", Short: "Create an application and print its Redis URL",
		Long: "Creates an application and prints the URL that replaces the Redis URL in its session library.\nThe URL " +
			"contains the application's key, which is shown only once.",
		Args: cobra.ExactArgs(1),
	}
	flags.register(c)
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		created, err := r.CreateApplication(ctx, flags.change(c).Apply(session.Application{Name: args[0]}))
		if err != nil {
			return r.addHintIfApplicationExists(ctx, args[0], err)
		}
		r.program.printWarnings(quotaWarnings(ctx, r.Client))
		return r.printApplicationRedisURL(created)
	})
}

// addHintIfApplicationExists adds a hint on how to get a URL if the application already exists.
func (r *clusterClient) addHintIfApplicationExists(ctx context.Context, name string, err error) error {
	if session.CodeOf(err) != session.CodeExists {
		return err
	}
	if _, _, missing := r.GetApplication(ctx, name); missing != nil {
		return err // the name belongs to a user
	}
	return &session.Error{Code: session.CodeExists, Message: fmt.Sprintf(
		"application %s already exists: hydrastore app key %s prints its URL with a new key", name, name)}
}

// printApplicationRedisURL prints only the URL on standard output, so that scripts can capture it.
func (r *clusterClient) printApplicationRedisURL(a session.ApplicationWithKey) error {
	text := a.Address
	advice := fmt.Sprintf("Configure %s with this URL instead of its Redis URL (often REDIS_URL). It contains a key "+
		"that is shown only once.", a.Name)
	if text == "" {
		text = a.Key.Reveal()
		advice = fmt.Sprintf("This is the key of %s. It is shown only once. The node does not serve the Redis protocol: "+
			"set protocols.redis.listen to :8703. The URL is then redis://%s:KEY@HOST:8703", a.Name, a.Name)
	}
	if err := r.printMessage(apiv1.FromIssuedApplication(a), "%s", text); err != nil || r.output.format == "json" {
		return err
	}
	_, err := fmt.Fprintln(r.program.Stderr, advice)
	return err
}

func (p *Program) appSetCommand() *cobra.Command {
	var flags appFlags
	c := &cobra.Command{
		Use: "set NAME", Short: "Update an application", Args: cobra.ExactArgs(1),
		Long: "Updates the given settings. " +
			"Changing the profile, patterns or realm reclassifies the stored keys.",
		ValidArgsFunction: p.completeName(applicationNames),
	}
	flags.register(c)
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		a, _, err := r.UpdateApplication(ctx, args[0], flags.change(c))
		if err != nil {
			return err
		}
		if c.Flags().Changed("max-memory") {
			r.program.printWarnings(quotaWarnings(ctx, r.Client))
		}
		return r.printMessage(apiv1.FromApplication(a), "application %s updated", a.Name)
	})
}

func (p *Program) appListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List applications", Args: cobra.NoArgs}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		all, _, err := r.ListApplications(ctx)
		if err != nil {
			return err
		}
		return r.print(apiv1.FromApplications(all), func() *table { return appTable(all) })
	})
}

func (p *Program) appShowCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "show NAME", Short: "Show an application's settings, memory and incidents", Args: cobra.ExactArgs(1),
		Long: "Shows an application's settings, memory and incidents, and the shapes of a sample of its keys. If no user\n" +
			"is recognised, the last line is the command that makes users known. It prints no value or session ID.",
		ValidArgsFunction: p.completeName(applicationNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		a, _, err := r.GetApplication(ctx, args[0])
		if err != nil {
			return err
		}
		return r.print(apiv1.FromApplication(a), func() *table {
			t := appDetailsTable(a)
			if survey, _, err := r.SurveyApplication(ctx, a.Name); err != nil {
				t.addRow("key shapes", "unknown: "+err.Error())
			} else {
				addSurvey(t, a, survey)
			}
			return t
		})
	})
}

func (p *Program) appIssueKeyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "key NAME", Short: "Issue a new key for an application and print its URL", Args: cobra.ExactArgs(1),
		Long: "Issues a new key for an application and prints the URL that contains it. Existing keys stay valid. Keys are " +
			"sessions:\nlist them with \"hydrastore session list --permanent --of-user NAME\" and revoke one with " +
			"\"hydrastore session revoke ID\".",
		ValidArgsFunction: p.completeName(applicationNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		issued, err := r.IssueApplicationKey(ctx, args[0])
		if err != nil {
			return err
		}
		return r.printApplicationRedisURL(issued)
	})
}

func (p *Program) appDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete an application with its keys and sessions", Args: cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(applicationNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		revoked, err := r.DeleteApplication(ctx, args[0])
		var coded *session.Error
		if errors.As(err, &coded) && coded.Code == session.CodeOutcomeUnknown {
			return fmt.Errorf("%w (repeat the command to continue)", err)
		}
		if err != nil {
			return err
		}
		return r.printMessage(apiv1.FromRevokeResult(revoked), "application %s deleted; %s revoked", args[0],
			pluralize(revoked.Count, "session"))
	})
}
