package cli

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) userCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "user", Short: "Manage users"})
	c.AddCommand(
		p.userAddCommand(),
		p.userSetCommand(),
		p.userPasswdCommand(),
		p.userLinkCommand(),
		p.userListCommand(),
		p.userShowCommand(),
		p.userHistoryCommand(),
		p.userEnableDisableCommand("disable", true, "Disable a user and revoke their sessions"),
		p.userEnableDisableCommand(
			"enable",
			false,
			"Enable a disabled user",
		),
		p.userRenameCommand(),
		p.userUnlockCommand(),
		p.userResetSecondFactorsCommand(),
		p.userDeleteCommand(),
	)
	return c
}

// newPasswordFlags supply a password to set, as opposed to the caller's password.
type newPasswordFlags struct{ file string }

func (n *newPasswordFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&n.file, "new-password-file", "",
		"read the new password from the first line of this file, - for standard input "+
			"(HYDRASTORE_NEW_PASSWORD; default: prompt)")
}

func (n *newPasswordFlags) read(p *Program, user string) (string, error) {
	password, err := p.readSecret(secretSource{
		file: n.file, option: "--new-password-file", env: "HYDRASTORE_NEW_PASSWORD", prompt: "New password for " + user,
		confirm: true,
	})
	if err != nil {
		return "", err
	}
	return password, passwordpolicy.Rules{}.ValidateForUser(user, password)
}

func (p *Program) userAddCommand() *cobra.Command {
	var password newPasswordFlags
	var roles, policies, sites []string
	var disabled, none, link, md5 bool
	var info session.UserInfo
	c := &cobra.Command{Use: "add NAME", Short: "Create a user", Args: cobra.ExactArgs(1)}
	password.register(c)
	c.Flags().StringSliceVar(&roles, "role", []string{"user"}, "comma-separated roles: "+contract.RoleNames)
	c.Flags().StringSliceVar(&policies, "policy", nil,
		"policies that the user may log in under; the first is the default. Without any: the policy default and, "+
			"except for a service, those of compatibility protocols such as netx")
	c.Flags().StringSliceVar(&sites, "site", nil, siteHelp)
	registerUserInfoFlags(c, &info)
	c.Flags().BoolVar(&disabled, "disabled", false, "create the user disabled")
	c.Flags().BoolVar(&none, "no-password", false, "create the user without a password; only services can log the user in")
	c.Flags().BoolVar(&link, "link", false, "print a one-time link with which the user chooses the password")
	c.MarkFlagsMutuallyExclusive("link", "no-password")
	c.MarkFlagsMutuallyExclusive("link", "new-password-file")
	c.Flags().BoolVar(&md5, "md5-login", false, md5LoginHelp)
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		user := session.NewUser{Name: args[0], Roles: toRoles(roles), Policies: policies, Disabled: disabled, MD5Login: md5}
		user.UserInfo = info
		user.Sites = sites
		if !none && !link {
			var err error
			if user.Password, err = password.read(p, user.Name); err != nil {
				return err
			}
		}
		created, err := r.CreateUser(ctx, user)
		if err != nil {
			return err
		}
		if link {
			if err := r.printSetupLink(ctx, created.Name, session.SetupSteps{Password: true}); err != nil {
				return fmt.Errorf("user %s created without a password, then: %w", created.Name, err)
			}
			return nil
		}
		return r.printMessage(apiv1.FromUserResult(created), "user %s created with roles %s", created.Name,
			formatRoles(created.Roles))
	})
}

func registerUserInfoFlags(c *cobra.Command, info *session.UserInfo) {
	c.Flags().StringSliceVar(&info.Groups, "group", nil, "comma-separated groups, for protected sites")
	c.Flags().StringVar(&info.Email, "email", "", "e-mail address, for protected sites")
}

const siteHelp = "for a service: comma-separated hosts at which it may log users in without a password"

const md5LoginHelp = "allow MD5 and challenge-response logins; the cluster stores the password's MD5, " +
	"sealed with encryption.passphrase"

func (p *Program) userSetCommand() *cobra.Command {
	var roles, policies, sites []string
	var md5 bool
	var info session.UserInfo
	c := &cobra.Command{
		Use: "set NAME", Short: "Update a user's roles, groups, policies and other fields", Args: requireUserChangeFlag,
		Long: "Updates only the given fields. A removed role or group is removed from the user's sessions immediately.\n" +
			"The sessions under a removed policy are revoked.\n" +
			"--group and --site replace the whole list; --group '', --site '' and --email '' remove the values.",
		ValidArgsFunction: p.completeName(userNames),
	}
	c.Flags().StringSliceVar(&sites, "site", nil, siteHelp)
	registerUserInfoFlags(c, &info)
	c.Flags().StringSliceVar(&roles, "role", nil, "comma-separated roles: "+contract.RoleNames)
	c.Flags().StringSliceVar(&policies, "policy", nil,
		"policies that the user may log in under; the first is the default")
	c.Flags().BoolVar(&md5, "md5-login", false, md5LoginHelp+"; --md5-login=false removes it")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		var change session.UserChange
		if c.Flags().Changed("role") {
			given := toRoles(roles)
			change.Roles = &given
		}
		if c.Flags().Changed("policy") {
			change.Policies = &policies
		}
		if c.Flags().Changed("site") {
			change.Sites = &sites
		}
		if c.Flags().Changed("group") {
			change.Groups = &info.Groups
		}
		if c.Flags().Changed("email") {
			change.Email = &info.Email
		}
		if c.Flags().Changed("md5-login") {
			change.MD5Login = &md5
		}
		changed, err := r.UpdateUser(ctx, args[0], change)
		if err != nil {
			return err
		}
		return r.printMessage(apiv1.FromUserResult(changed), "user %s updated", changed.Name)
	})
}

func requireUserChangeFlag(c *cobra.Command, args []string) error {
	for _, flag := range []string{"role", "policy", "site", "group", "email", "md5-login"} {
		if c.Flags().Changed(flag) {
			return cobra.ExactArgs(1)(c, args)
		}
	}
	return usageErrorf("nothing to change: use --role, --policy, --site, --group, --email or --md5-login")
}

func (p *Program) userPasswdCommand() *cobra.Command {
	var password newPasswordFlags
	var currentFile string
	var revokePermanent bool
	c := &cobra.Command{
		Use: "passwd [NAME]", Short: "Set a password and revoke the user's other sessions",
		Args: cobra.MaximumNArgs(1),
		Long: "With NAME, sets that user's password (admins only). Without NAME, changes your own, which requires the\n" +
			"current one. The user's other sessions are revoked; permanent ones only with --revoke-permanent.",
		ValidArgsFunction: p.completeName(userNames),
	}
	password.register(c)
	c.Flags().StringVar(&currentFile, "current-password-file", "",
		"read your current password from the first line of this file, - for standard input "+
			"(HYDRASTORE_PASSWORD; default: prompt)")
	c.Flags().BoolVar(&revokePermanent, "revoke-permanent", false, "also revoke permanent sessions")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if len(args) == 0 {
			return p.changeOwnPassword(ctx, r, passwordChangeOptions{currentFile, &password, revokePermanent})
		}
		if currentFile != "" {
			return usageErrorf("--current-password-file applies only to your own password: omit NAME")
		}
		text, err := password.read(p, args[0])
		if err != nil {
			return err
		}
		changed, err := r.UpdateUser(ctx, args[0], session.UserChange{Password: &text, RevokePermanent: revokePermanent})
		var coded *session.Error
		if errors.As(err, &coded) && coded.Field == "current_password" {
			return fmt.Errorf("%w (omit NAME to change your own password)", err)
		}
		if err != nil {
			return err
		}
		return r.printMessage(apiv1.FromUserResult(changed), "password of %s updated; their other sessions were revoked",
			changed.Name)
	})
}

// passwordChangeOptions holds the options for changing the caller's own password.
type passwordChangeOptions struct {
	currentFile     string
	next            *newPasswordFlags
	revokePermanent bool
}

// changeOwnPassword changes the caller's password.
func (p *Program) changeOwnPassword(ctx context.Context, r *clusterClient, o passwordChangeOptions) error {
	if r.key.IsZero() {
		return usageErrorf("--socket has no current user: specify NAME")
	}
	caller, err := r.Check(ctx, client.Peek())
	if err != nil {
		return err
	}
	current, err := p.readSecret(
		secretSource{file: o.currentFile, env: "HYDRASTORE_PASSWORD", prompt: "Current password for " + caller.User},
	)
	if err != nil {
		return err
	}
	text, err := o.next.read(p, caller.User)
	if err != nil {
		return err
	}
	changed, err := r.UpdateUser(
		ctx,
		caller.User,
		session.UserChange{Password: &text, CurrentPassword: &current, RevokePermanent: o.revokePermanent},
	)
	if err != nil {
		return err
	}
	return r.printMessage(apiv1.FromUserResult(changed), "your password was updated; your other sessions were revoked")
}

func (p *Program) userListCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List users", Args: cobra.NoArgs,
		Long: "Lists the cluster's accounts. For the users of an application, run: hydrastore session list --application " +
			"NAME",
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		list, err := collectPages(0, func(p session.PageRequest) ([]session.User, string, session.ResponseMeta, error) {
			page, err := r.ListUsers(ctx, p)
			return page.Items, page.NextCursor, page.ResponseMeta, err
		})
		if err != nil {
			return err
		}
		view := apiv1.FromUserList(session.UserList{Items: list.items, ResponseMeta: list.metaWithAllNodeNames()})
		return r.print(view, func() *table { return userTable(list.items, list.nodes...) })
	})
}

func (p *Program) userShowCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "show NAME", Short: "Show a user", Args: cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(userNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		user, err := r.GetUser(ctx, args[0])
		if err != nil {
			return err
		}
		return r.print(apiv1.FromUserResult(user), func() *table { return userTable([]session.User{user.User}, user.Node) })
	})
}

func (p *Program) userEnableDisableCommand(verb string, disabled bool, shortHelp string) *cobra.Command {
	c := &cobra.Command{
		Use: verb + " NAME", Short: shortHelp, Args: cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(userNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		warnings := r.incompleteRevocationWarnings(ctx, session.Filter{User: args[0]})
		changed, err := r.UpdateUser(ctx, args[0], session.UserChange{Disabled: &disabled})
		if err != nil {
			return err
		}
		if slices.Contains(changed.Roles, session.RoleService) {
			warnings = append(warnings, "its keys are revoked, and enabling it does not restore them; an application then "+
				"needs a new one from hydrastore app key "+changed.Name)
		}
		if disabled {
			defer r.program.printWarnings(warnings)
		}
		return r.printMessage(apiv1.FromUserResult(changed), "user %s %sd", changed.Name, verb)
	})
}

func (p *Program) userRenameCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "rename NAME NEW-NAME", Short: "Rename a user", Args: cobra.ExactArgs(2),
		Long: "Renames a user. Sessions, API keys, roles and the password are kept. A user of " +
			"an identity provider must log in again. If applications store sessions of the user, revoke those first.",
		ValidArgsFunction: p.completeName(userNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		changed, err := r.UpdateUser(ctx, args[0], session.UserChange{Name: &args[1]})
		if err != nil {
			return err
		}
		return r.printMessage(apiv1.FromUserResult(changed), "user %s renamed to %s", args[0], changed.Name)
	})
}

func (p *Program) userUnlockCommand() *cobra.Command {
	var address string
	c := &cobra.Command{
		Use: "unlock [NAME]", Short: "Clear the lockout caused by failed logins", Args: cobra.MaximumNArgs(1),
		Long: "Resets the failed login count of a user or, with --client-ip, of an address and its subnet.\nhydrastore " +
			"user passwd also resets the user's count.",
		ValidArgsFunction: p.completeName(userNames),
	}
	c.Flags().StringVar(&address, "client-ip", "", "unlock this client address instead of a user")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		var which session.UnlockRequest
		what := address
		switch {
		case (len(args) == 0) == (address == ""):
			return usageErrorf("specify either a user or --client-ip")
		case address != "":
			var err error
			if which.ClientAddress, err = netip.ParseAddr(address); err != nil {
				return usageErrorf("--client-ip: %q is not an IP address", address)
			}
		default:
			which.User, what = args[0], args[0]
		}
		unlocked, err := r.Unlock(ctx, which)
		if err != nil {
			return err
		}
		if unlocked.Count == 0 {
			return r.printMessage(emptyResultJSON{true}, "no failed logins recorded for %s", what)
		}
		return r.printMessage(emptyResultJSON{true}, "failed logins cleared for %s", what)
	})
}

func (p *Program) userResetSecondFactorsCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "reset-second-factors NAME", Short: "Remove a user's authenticator app, passkeys and recovery codes",
		Long: "Afterwards the password alone logs the user in, unless a policy requires a second factor. A new factor\n" +
			"needs a link: see hydrastore user link. Verify the user's identity first. The user's sessions are kept.",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(userNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if _, err := r.ResetSecondFactors(ctx, args[0]); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "second factors of %s removed", args[0])
	})
}

func (p *Program) userDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME…", Short: "Delete users and revoke their sessions", Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: p.completeNames(userNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		for i, name := range args {
			if _, err := r.DeleteUser(ctx, name); err != nil {
				if i > 0 {
					err = fmt.Errorf("%s deleted, then %s: %w", pluralize(i, "user"), name, err)
				}
				return err
			}
		}
		return r.printMessage(emptyResultJSON{true}, "%s deleted", pluralize(len(args), "user"))
	})
}

func toRoles(names []string) []session.Role {
	roles := make([]session.Role, len(names))
	for i, name := range names {
		roles[i] = session.Role(name)
	}
	return roles
}
