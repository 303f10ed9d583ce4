package cli

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// filterFlags select sessions.
type filterFlags struct {
	user, prefix, clientIP, policy, application string
	idleLongerThan                              time.Duration
	permanent                                   bool
	flags                                       *pflag.FlagSet // that were given
}

func (f *filterFlags) define(c *cobra.Command) {
	f.flags = c.Flags()
	c.Flags().StringVar(&f.user, "of-user", "", "sessions of this user; shop/42 is whom the application shop knows as 42")
	c.Flags().StringVar(&f.prefix, "search", "", "sessions of users whose names begin with this")
	c.Flags().StringVar(&f.clientIP, "client-ip", "", "sessions from this address")
	c.Flags().StringVar(&f.policy, "policy", "", "sessions under this policy")
	c.Flags().StringVar(&f.application, "application", "", "sessions that this application keeps with its own library")
	c.Flags().DurationVar(&f.idleLongerThan, "idle-longer-than", 0, "sessions not used for so long, such as 10m")
	c.Flags().
		BoolVar(&f.permanent, "permanent", false, "permanent sessions, which are listed apart, instead of the others")
}

func (f *filterFlags) filter() (session.Filter, error) {
	for _, name := range []string{"of-user", "search", "client-ip", "policy", "application"} {
		if given := f.flags.Lookup(name); given.Changed && given.Value.String() == "" { // such as a script's empty variable
			return session.Filter{}, usagef("--%s is empty. Leave it out if you mean everybody", name)
		}
	}
	filter := session.Filter{
		User: f.user, UserPrefix: f.prefix, Policy: f.policy, IdleLongerThan: f.idleLongerThan, Permanent: f.permanent,
		Application: f.application,
	}
	if f.clientIP != "" {
		address, err := netip.ParseAddr(f.clientIP)
		if err != nil {
			return filter, usagef("--client-ip: %q is no IP address", f.clientIP)
		}
		filter.ClientAddress = address
	}
	if f.idleLongerThan < 0 {
		return filter, usagef("--idle-longer-than must not be negative")
	}
	return filter, nil
}

func (p *Program) sessionCommand() *cobra.Command {
	c := group(&cobra.Command{Use: "session", Short: "List, show, end and rotate sessions, and make some for programs"})
	c.AddCommand(
		p.sessionListCommand(),
		p.sessionShowCommand(),
		p.sessionRevokeCommand(),
		p.sessionRotateCommand(),
		p.sessionReauthenticateCommand(),
		p.sessionDelegateCommand(),
	)
	return c
}

func (p *Program) sessionListCommand() *cobra.Command {
	var flags filterFlags
	var limit int
	var newest bool
	c := &cobra.Command{
		Use: "list", Short: "List live sessions", Args: cobra.NoArgs,
		Long: "Lists live sessions, the oldest first, or the newest with --newest; permanent ones with --permanent. Admins " +
			"see those of all users, others their own.",
	}
	flags.define(c)
	c.Flags().IntVar(&limit, "limit", 1000, "at most so many, 0 for all")
	c.Flags().BoolVar(&newest, "newest", false, "begin with the newest")
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
		filter, err := flags.filter()
		if err != nil {
			return err
		}
		if limit < 0 {
			return usagef("--limit must not be negative")
		}
		list, err := gather(limit, func(p session.Page) ([]session.Session, string, session.Meta, error) {
			p.Newest = newest
			page, err := r.ListSessions(ctx, filter, p)
			if session.CodeOf(err) == session.CodeForbidden && filter.User == "" {
				if filter.User, err = r.ownName(ctx); err == nil {
					page, err = r.ListSessions(ctx, filter, p)
				}
			}
			return page.Items, page.NextCursor, page.Meta, err
		})
		if err != nil {
			return err
		}
		view := apiv1.FromSessionList(session.SessionList{Items: list.items, Meta: list.meta()})
		return r.print(view, func() *table {
			t, cut := sessionTable(list.items), ""
			if list.more {
				cut = fmt.Sprintf("only the first %d; --limit 0 shows all", limit)
			}
			t.foot = lines(cut, ofNodes("these are the sessions", list.nodes...))
			return t
		})
	})
}

// ownName is that of the user who is logged in.
func (r *remote) ownName(ctx context.Context) (string, error) {
	own, err := r.Check(ctx, client.Look())
	return own.User, err
}

func (p *Program) sessionShowCommand() *cobra.Command {
	c := &cobra.Command{Use: "show ID", Short: "Show one session with its attributes", Args: cobra.ExactArgs(1)}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		id, err := session.ParseID(args[0])
		if err != nil {
			return err
		}
		checked, err := r.GetSession(ctx, id)
		if err != nil {
			return err
		}
		return r.print(apiv1.FromChecked(checked), func() *table { return checkedTable(checked) })
	})
}

func (p *Program) sessionRevokeCommand() *cobra.Command {
	var flags filterFlags
	var all bool
	c := &cobra.Command{
		Use: "revoke [ID…]", Short: "End sessions, by id or all that filters select",
		Long: `Ends the named sessions, or those that filters select: "hydrastore session list" with the same filters shows them.
With --all it ends every session of the cluster that is not permanent, your own too.`,
		Args: cobra.ArbitraryArgs,
	}
	flags.define(c)
	c.Flags().BoolVar(&all, "all", false, "every session of the cluster that is not permanent")
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		filter, err := flags.filter()
		if err != nil {
			return err
		}
		warnings := r.revocationWarnings(ctx, filter)
		revoked, err := revoke(ctx, r, args, filter, all)
		if err != nil {
			return err
		}
		defer r.warn(warnings)
		return r.say(
			apiv1.FromRevoked(revoked),
			"%s",
			lines(plural(revoked.Count, "session")+" ended", ofNodes("they were sessions", revoked.Node)),
		)
	})
}

// revoke takes exactly one way of saying which.
func revoke(ctx context.Context, r *remote, ids []string, filter session.Filter, all bool) (session.Revoked, error) {
	ways := 0
	for _, given := range []bool{len(ids) > 0, !filter.IsZero(), all} {
		if given {
			ways++
		}
	}
	if ways != 1 {
		return session.Revoked{}, usagef(
			"say which sessions in one of three ways: ids, filters (--of-user, --search, --client-ip, --policy, " +
				"--idle-longer-than, --permanent, --application), or --all",
		)
	}
	switch {
	case all:
		return r.RevokeAllSessions(ctx)
	case !filter.IsZero():
		return r.RevokeSessions(ctx, filter)
	}
	parsed := make([]session.ID, len(ids)) // all of them first: a typo in the last must not leave half done
	for i, text := range ids {
		var err error
		if parsed[i], err = session.ParseID(text); err != nil {
			return session.Revoked{}, err
		}
	}
	for i, id := range parsed {
		if _, err := r.RevokeSession(ctx, id); err != nil {
			return session.Revoked{Count: i}, fmt.Errorf("%s ended, then %s: %w", plural(i, "session"), id, err)
		}
	}
	return session.Revoked{Count: len(parsed)}, nil
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
