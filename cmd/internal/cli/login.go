package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) loginCommand() *cobra.Command {
	f := &connectionFlags{program: p}
	var login session.Login
	var idle durationFlag
	c := &cobra.Command{
		Use: "login [USER]", Short: "Log in and save the session key",
		Long: `Logs in and saves the session key, --address and --ca-file for later commands, in a file that only you can read.
The file is HYDRASTORE_LOGIN_FILE, or hydrastore/login.json in your configuration directory. With --issue-key, the key
is printed on standard error instead.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			user := f.user
			if len(args) == 1 {
				if user != "" && user != args[0] {
					return usageErrorf("conflicting user names: %s and %s", user, args[0])
				}
				user = args[0]
			}
			if user == "" {
				user = p.getenv("HYDRASTORE_USER")
			}
			login.User, login.IdleTimeout = user, idle.value
			return f.loginAndSave(c.Context(), login)
		},
	}
	f.register(c)
	c.Flags().StringVar(&login.Policy, "policy", "", "session policy (default: the user's first policy)")
	c.Flags().BoolVar(&login.Permanent, "permanent", false,
		"create a session that never expires (an API key); the policy must allow it")
	c.Flags().Var(&idle, "idle-timeout", "idle timeout of this session: 10m, or none (default: the policy's)")
	return c
}

func (f *connectionFlags) loginAndSave(ctx context.Context, login session.Login) error {
	switch {
	case f.socket != "" || f.key != "":
		return usageErrorf("log in with a user name and a password, not with --socket or --session-key")
	case login.User == "":
		return usageErrorf("a user name is required: hydrastore login USER")
	}
	r, err := f.connect()
	if err != nil {
		return err
	}
	if f.socket != "" { // from the environment
		return usageErrorf("cannot log in over a socket: unset HYDRASTORE_SOCKET or use --address")
	}
	defer r.Close()
	if login.Policy == "" {
		login.Policy = f.issueKey.policy
	}
	issued, err := f.logIn(ctx, r, login)
	if err != nil {
		return err
	}
	keyLocation := "its key is on standard error"
	if f.issueKey.requested {
		fmt.Fprintln(f.program.Stderr, issued.Key.Reveal())
	} else {
		saved := savedLogin{User: issued.User, Addresses: r.addresses, Key: issued.Key.Reveal()}
		if r.caFile != "" {
			if saved.CAFile, err = filepath.Abs(r.caFile); err != nil {
				return fmt.Errorf("save login: %w", err)
			}
		}
		path, err := f.program.saveLogin(saved)
		if err != nil {
			return err
		}
		keyLocation = "its key is saved in " + path
	}
	return r.printMessage(apiv1.FromSession(issued.Session), "logged in as %s at %s: session %s, %s; %s", issued.User,
		strings.Join(r.addresses, ", "), issued.ID, formatExpiry(issued.Session), keyLocation)
}

// formatExpiry formats a session's expiry.
func formatExpiry(s session.Session) string {
	if s.Permanent {
		return "permanent"
	}
	return "until " + formatTime(s.ExpiresAt)
}

func (p *Program) whoamiCommand() *cobra.Command {
	c := &cobra.Command{Use: "whoami", Short: "Show the current session", Args: cobra.NoArgs}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		if r.key.IsZero() {
			return usageErrorf("over --socket you are the operator and have no session")
		}
		checked, err := r.Check(ctx)
		if err != nil {
			return err
		}
		return r.printSession(checked)
	})
}

func (p *Program) logoutCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "logout",
		Short: "Log out and delete the saved key",
		Args:  cobra.NoArgs,
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		if r.key.IsZero() {
			return usageErrorf("--socket has no session to log out")
		}
		if _, err := r.Logout(ctx); err != nil {
			return err
		}
		if err := p.deleteSavedLogin(r.key); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "logged out")
	})
}
