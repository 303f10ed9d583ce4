package cli

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// sessionFilterFlags select sessions.
type sessionFilterFlags struct {
	user, prefix, clientIP, policy, application string
	idleLongerThan                              time.Duration
	permanent                                   bool
	flags                                       *pflag.FlagSet // to detect which flags were set
}

func (f *sessionFilterFlags) register(c *cobra.Command) {
	f.flags = c.Flags()
	c.Flags().StringVar(&f.user, "of-user", "", "filter by user; shop/42 is user 42 of the application shop")
	c.Flags().StringVar(&f.prefix, "search", "", "filter by user name prefix")
	c.Flags().StringVar(&f.clientIP, "client-ip", "", "filter by client IP address")
	c.Flags().StringVar(&f.policy, "policy", "", "filter by policy")
	c.Flags().StringVar(&f.application, "application", "", "filter by application")
	c.Flags().DurationVar(&f.idleLongerThan, "idle-longer-than", 0, "only sessions idle for longer than this, such as 10m")
	c.Flags().BoolVar(&f.permanent, "permanent", false, "select permanent sessions instead of regular ones")
}

func (f *sessionFilterFlags) toFilter() (session.Filter, error) {
	for _, name := range []string{"of-user", "search", "client-ip", "policy", "application"} {
		if given := f.flags.Lookup(name); given.Changed && given.Value.String() == "" { // such as an unset shell variable
			return session.Filter{}, usageErrorf("--%s is empty. Omit it to match all sessions", name)
		}
	}
	filter := session.Filter{
		User: f.user, UserPrefix: f.prefix, Policy: f.policy, IdleLongerThan: f.idleLongerThan, Permanent: f.permanent,
		Application: f.application,
	}
	if f.clientIP != "" {
		address, err := netip.ParseAddr(f.clientIP)
		if err != nil {
			return filter, usageErrorf("--client-ip: %q is not an IP address", f.clientIP)
		}
		filter.ClientAddress = address
	}
	if f.idleLongerThan < 0 {
		return filter, usageErrorf("--idle-longer-than must not be negative")
	}
	return filter, nil
}

func (p *Program) sessionCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "session", Short: "List, show, find, revoke, rotate and delegate sessions"})
	c.AddCommand(
		p.sessionListCommand(),
		p.sessionShowCommand(),
		p.sessionFindCommand(),
		p.sessionRevokeCommand(),
		p.sessionRotateCommand(),
		p.sessionReauthenticateCommand(),
		p.sessionDelegateCommand(),
	)
	return c
}

func (p *Program) sessionListCommand() *cobra.Command {
	var flags sessionFilterFlags
	var limit int
	var newest bool
	c := &cobra.Command{
		Use: "list", Short: "List active sessions", Args: cobra.NoArgs,
		Long: "Lists active sessions, oldest first. Permanent sessions are listed only with --permanent.\nAdmins see the " +
			"sessions of all users; other users see their own.",
	}
	flags.register(c)
	c.Flags().IntVar(&limit, "limit", 1000, "maximum number of sessions, 0 for all")
	c.Flags().BoolVar(&newest, "newest", false, "list the newest first")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		filter, err := flags.toFilter()
		if err != nil {
			return err
		}
		if limit < 0 {
			return usageErrorf("--limit must not be negative")
		}
		list, err := collectPages(limit,
			func(p session.PageRequest) ([]session.Session, string, session.ResponseMeta, error) {
				p.Newest = newest
				page, err := r.ListSessions(ctx, filter, p)
				if session.CodeOf(err) == session.CodeForbidden && filter.User == "" {
					if filter.User, err = r.currentUser(ctx); err == nil {
						page, err = r.ListSessions(ctx, filter, p)
					}
				}
				return page.Items, page.NextCursor, page.ResponseMeta, err
			})
		if err != nil {
			return err
		}
		view := apiv1.FromSessionList(session.SessionList{Items: list.items, ResponseMeta: list.metaWithAllNodeNames()})
		return r.print(view, func() *table {
			t, cut := sessionTable(list.items), ""
			if list.more {
				cut = fmt.Sprintf("only the first %d; --limit 0 shows all", limit)
			}
			t.footer = joinLines(cut, nodeLocalSessionsNotice("these are the sessions", list.nodes...))
			return t
		})
	})
}

// currentUser returns the name of the logged-in user.
func (r *clusterClient) currentUser(ctx context.Context) (string, error) {
	current, err := r.Check(ctx, client.Peek())
	return current.User, err
}

func (p *Program) sessionShowCommand() *cobra.Command {
	c := &cobra.Command{Use: "show ID", Short: "Show a session and its attributes", Args: cobra.ExactArgs(1)}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		id, err := session.ParseID(args[0])
		if err != nil {
			return err
		}
		checked, err := r.GetSession(ctx, id)
		if err != nil {
			return err
		}
		return r.printSession(checked)
	})
}

func (p *Program) sessionRevokeCommand() *cobra.Command {
	var flags sessionFilterFlags
	var all bool
	c := &cobra.Command{
		Use: "revoke [ID…]", Short: "Revoke sessions by ID or filter",
		Long: `Revokes the given sessions, or those that match the filters. Preview them with "hydrastore session list".
--of-user alone logs the user out on all nodes, and also ends the user's site keys and setup link.
--all revokes every non-permanent session in the cluster, including your own.`,
		Args: cobra.ArbitraryArgs,
	}
	flags.register(c)
	c.Flags().BoolVar(&all, "all", false, "revoke every non-permanent session in the cluster")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		filter, err := flags.toFilter()
		if err != nil {
			return err
		}
		warnings := r.incompleteRevocationWarnings(ctx, filter)
		revoked, err := revokeSelectedSessions(ctx, r, args, filter, all)
		if err != nil {
			return err
		}
		if revoked.Count == 0 && filter.User != "" && !strings.Contains(filter.User, "/") {
			warnings = append(warnings, "The user of an application is named REALM/ID, such as shop/"+filter.User+".")
		}
		defer r.program.printWarnings(warnings)
		return r.printMessage(
			apiv1.FromRevokeResult(revoked),
			"%s",
			joinLines(pluralize(revoked.Count, "session")+" revoked",
				nodeLocalSessionsNotice("they were sessions", revoked.Node)),
		)
	})
}

// revokeSelectedSessions revokes the sessions selected by exactly one of ids, filter and all.
func revokeSelectedSessions(
	ctx context.Context, r *clusterClient, ids []string, filter session.Filter, all bool,
) (session.RevokeResult, error) {
	ways := 0
	for _, given := range []bool{len(ids) > 0, !filter.IsZero(), all} {
		if given {
			ways++
		}
	}
	if ways != 1 {
		return session.RevokeResult{}, usageErrorf(
			"specify exactly one of: session IDs, filters (--of-user, --search, --client-ip, --policy, --idle-longer-than, " +
				"--permanent, --application), or --all",
		)
	}
	switch {
	case all:
		return r.RevokeAllSessions(ctx)
	case !filter.IsZero():
		return r.RevokeSessions(ctx, filter)
	}
	parsed := make([]session.ID, len(ids)) // parse all first, so a typo revokes nothing
	for i, text := range ids {
		var err error
		if parsed[i], err = session.ParseID(text); err != nil {
			return session.RevokeResult{}, err
		}
	}
	for i, id := range parsed {
		if _, err := r.RevokeSession(ctx, id); err != nil {
			return session.RevokeResult{Count: i}, fmt.Errorf("%s revoked, then %s: %w", pluralize(i, "session"), id, err)
		}
	}
	return session.RevokeResult{Count: len(parsed)}, nil
}

func pluralize(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
