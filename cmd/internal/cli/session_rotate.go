package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) sessionRotateCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "rotate", Short: "Rotate the key of the current session", Args: cobra.NoArgs,
		Long: `Issues a new key for the session. If login saved the old key, the new one replaces it; otherwise it is printed on
standard error. The old key stays valid for the policy's rotation grace period, unless you have gained a role.`,
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		if r.key.IsZero() {
			return usageErrorf("--socket has no session to rotate")
		}
		issued, err := r.Rotate(ctx)
		if err != nil {
			return err
		}
		return r.adoptRotatedSessionKey(issued, "rotated")
	})
}

func (p *Program) sessionReauthenticateCommand() *cobra.Command {
	f := &connectionFlags{program: p}
	c := &cobra.Command{
		Use: "reauthenticate", Short: "Re-authenticate the current session with your password", Args: cobra.NoArgs,
		Long: `Prompts for the current user's password. Some applications require recent authentication for sensitive actions.
The session gets a new key, and the old key becomes invalid immediately.`,
	}
	f.register(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if f.user != "" {
			return usageErrorf(
				"a --user session is already freshly authenticated: omit --user to re-authenticate the current session",
			)
		}
		source := secretSource{flag: f.password, file: f.passwordFile, env: "HYDRASTORE_PASSWORD", prompt: "Password"}
		f.password, f.passwordFile = "", ""
		return f.withAuthenticatedClient(c.Context(), func(ctx context.Context, r *clusterClient) error {
			if r.key.IsZero() {
				return usageErrorf("--socket has no session to re-authenticate")
			}
			password, err := p.readSecret(source)
			if err != nil {
				return err
			}
			issued, err := p.retryWithCode(func(proof session.SecondFactorProof) (session.IssuedSession, error) {
				return r.Reauthenticate(ctx, session.ReauthCredentials{Password: password, SecondFactor: proof})
			})
			if session.CodeOf(err) == session.CodeUnauthenticated {
				return &hintSuppressingError{err}
			}
			if err != nil {
				return err
			}
			return r.adoptRotatedSessionKey(issued, "re-authenticated")
		})
	}
	return c
}

// adoptRotatedSessionKey makes the client use a session's new key. It updates the saved login if that held the old key,
// and prints the new key otherwise.
func (r *clusterClient) adoptRotatedSessionKey(issued session.IssuedSession, pastTenseVerb string) error {
	old := r.key
	r.setSessionKey(issued.Key)
	saved, found, err := r.program.loadLogin()
	if err != nil {
		return err
	}
	keyLocation := "its key is on standard error"
	if found && saved.Key == old.Reveal() {
		saved.Key = issued.Key.Reveal()
		path, err := r.program.saveLogin(saved)
		if err != nil {
			return err
		}
		keyLocation = "its key is saved in " + path
	} else {
		fmt.Fprintln(r.program.Stderr, issued.Key.Reveal())
	}
	return r.printMessage(apiv1.FromSession(issued.Session), "%s: session %s of %s; %s", pastTenseVerb, issued.ID,
		issued.User,
		keyLocation)
}
