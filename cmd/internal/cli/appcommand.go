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
	c := group(&cobra.Command{
		Use: "app", Short: "Let applications keep their sessions here with the library that they use for Redis",
	})
	c.AddCommand(
		p.appAddCommand(), p.appSetCommand(), p.appListCommand(), p.appShowCommand(), p.appKeyCommand(), p.appDeleteCommand(),
		p.appCheckCommand(),
	)
	return c
}

// appFlags are what can be chosen of an application.
type appFlags struct {
	sessionPatterns                    []string
	policy, userField, realm, eviction string
	framework, profile                 string
	maxMemory                          config.Size
	scripts                            bool
}

func (f *appFlags) define(c *cobra.Command) {
	c.Flags().StringVar(&f.framework, "framework", "",
		"built-in profile, such as laravel (default: detected at the first login)")
	c.Flags().Func("profile-file", "YAML `file` with an own profile", func(name string) error {
		source, err := os.ReadFile(name)
		f.profile = string(source)
		return err
	})
	c.Flags().StringArrayVar(&f.sessionPatterns, "session-pattern", nil, "name of its session keys, such as myapp:{id}; "+
		"* matches any text. Repeatable; '' clears the list. Not needed for the default names of well-known libraries")
	c.Flags().Var(&f.maxMemory, "max-memory", "memory quota, such as 256MiB (default: 0, an equal share of the budget)")
	c.Flags().StringVar(&f.eviction, "eviction", "", "what is evicted at the quota: anonymous (anonymous sessions), "+
		"volatile-ttl (also plain keys with a TTL) or noeviction (default: anonymous)")
	c.Flags().BoolVar(&f.scripts, "scripts", true, "allow Lua scripts; --scripts=false rejects them")
	c.Flags().StringVar(&f.policy, "policy", "", "policy of its sessions (default: application)")
	c.Flags().StringVar(&f.userField, "user-field", "", "where a session's value names its user, such as passport.user; "+
		"none = nowhere (default: as in the profile)")
	c.Flags().StringVar(&f.realm, "realm", "", "name of the table of users, where applications share one; "+
		"cluster = the "+
		"users of this cluster (default: the application's own)")
}

// over changes what the flags name.
func (f *appFlags) over(c *cobra.Command, a session.Application) session.Application {
	if c.Flags().Changed("framework") || c.Flags().Changed("profile-file") {
		a.Framework, a.Profile = f.framework, f.profile
	}
	if c.Flags().Changed("session-pattern") {
		a.SessionPatterns = slices.DeleteFunc(f.sessionPatterns, func(p string) bool { return p == "" })
	}
	if c.Flags().Changed("max-memory") {
		a.MaxMemoryBytes = int64(f.maxMemory)
	}
	if c.Flags().Changed("eviction") {
		a.Eviction = session.Eviction(f.eviction)
	}
	if c.Flags().Changed("scripts") {
		a.ScriptsDisabled = !f.scripts
	}
	if c.Flags().Changed("policy") {
		a.Policy = f.policy
	}
	if c.Flags().Changed("user-field") {
		a.UserField = f.userField
	}
	if c.Flags().Changed("realm") {
		a.People = f.realm
	}
	return a
}

func (p *Program) appAddCommand() *cobra.Command {
	var flags appFlags
	c := &cobra.Command{
		Use: "add NAME", Short: "Make an application and print the address that its session library needs",
		Long: "Makes an application and prints the address that its session library needs in place of that of a Redis.\n" +
			"The address holds the application's key, which is not shown again.",
		Args: cobra.ExactArgs(1),
	}
	flags.define(c)
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		made, err := r.CreateApplication(ctx, flags.over(c, session.Application{Name: args[0]}))
		if err != nil {
			return r.notAdded(ctx, args[0], err)
		}
		return r.showAddress(made)
	})
}

// notAdded says how to get an address for an application that exists.
func (r *remote) notAdded(ctx context.Context, name string, err error) error {
	if session.CodeOf(err) != session.CodeExists {
		return err
	}
	if _, _, missing := r.GetApplication(ctx, name); missing != nil {
		return err // a user has the name
	}
	return &session.Error{Code: session.CodeExists, Message: fmt.Sprintf(
		"there is an application %s already: hydrastore app key %s prints its address, with another key", name, name)}
}

// showAddress prints the address alone on standard output, so that a script can take it.
func (r *remote) showAddress(a session.NewApplication) error {
	shown := a.Address
	advice := fmt.Sprintf("Give %s this address in place of that of its Redis, often as REDIS_URL. It holds a key, "+
		"which is not shown again.", a.Name)
	if shown == "" {
		shown = a.Key.Reveal()
		advice = fmt.Sprintf("This is the key of %s, which is not shown again. The node that was asked does not speak the "+
			"Redis protocol: set protocols.redis.listen to :8703. Then the address is redis://%s:KEY@HOST:8703", a.Name, a.Name)
	}
	if err := r.say(apiv1.FromIssuedApplication(a), "%s", shown); err != nil || r.output.format == "json" {
		return err
	}
	_, err := fmt.Fprintln(r.program.Stderr, advice)
	return err
}

func (p *Program) appSetCommand() *cobra.Command {
	var flags appFlags
	c := &cobra.Command{
		Use: "set NAME", Short: "Change an application", Args: cobra.ExactArgs(1),
		Long: "Changes the given settings. A change of the profile, patterns or users reclassifies the stored keys.",
	}
	flags.define(c)
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		a, _, err := r.GetApplication(ctx, args[0])
		if err != nil {
			return err
		}
		if a, _, err = r.UpdateApplication(ctx, flags.over(c, a)); err != nil {
			return err
		}
		return r.say(apiv1.FromApplication(a), "application %s is changed", a.Name)
	})
}

func (p *Program) appListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List applications", Args: cobra.NoArgs}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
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
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		a, _, err := r.GetApplication(ctx, args[0])
		if err != nil {
			return err
		}
		return r.print(apiv1.FromApplication(a), func() *table { return appDetails(a) })
	})
}

func (p *Program) appKeyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "key NAME", Short: "Give an application another key, and print its address with that", Args: cobra.ExactArgs(1),
		Long: "Gives an application another key, and prints its address with that. " +
			"Earlier keys work on. They are sessions:\n" +
			"\"hydrastore session list --permanent --of-user NAME\" shows them, \"hydrastore session revoke ID\" ends one.",
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		issued, err := r.IssueApplicationKey(ctx, args[0])
		if err != nil {
			return err
		}
		return r.showAddress(issued)
	})
}

func (p *Program) appDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Remove an application, with its keys and all of its sessions", Args: cobra.ExactArgs(1),
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		revoked, err := r.DeleteApplication(ctx, args[0])
		var refused *session.Error
		if errors.As(err, &refused) && refused.Code == session.CodeOutcomeUnknown {
			return fmt.Errorf("%w (repeat the command to go on)", err)
		}
		if err != nil {
			return err
		}
		return r.say(apiv1.FromRevoked(revoked), "application %s removed; %s ended", args[0],
			plural(revoked.Count, "session"))
	})
}
