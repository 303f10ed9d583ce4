package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// defaultAddress is the API address of a `dev` node, or of a local node with default settings.
const defaultAddress = "127.0.0.1:8700"

// connectionFlags holds the flags common to all client commands.
type connectionFlags struct {
	program      *Program
	addresses    []string
	socket       string
	caFile       string
	user         string
	password     string
	passwordFile string
	key          string
	issueKey     issueKeyFlag
	rounds       int // attempts per node; 0 = the client's default
	timeout      time.Duration
	output       outputFlag
}

// remoteClient is a command's connection to a cluster, with its credentials.
type remoteClient struct {
	*client.Client
	program   *Program
	output    *outputFlag
	addresses []string
	caFile    string      // CA for https; "" = system roots
	key       session.Key // zero over the socket and before login
}

// print writes a result in the format selected by -o.
func (r *remoteClient) print(value any, toTable func() *table) error {
	return r.output.print(r.program.Stdout, value, toTable)
}

// printSession omits sealed attributes, which are secrets such as database credentials.
func (r *remoteClient) printSession(checked session.CheckResult) error {
	checked.Sealed = nil
	return r.print(apiv1.FromCheckResult(checked), func() *table { return sessionDetailsTable(checked) })
}

// printMessage writes a formatted message, or value if the output format is JSON.
func (r *remoteClient) printMessage(value any, format string, args ...any) error {
	if r.output.format == "json" {
		return writeJSON(r.program.Stdout, value)
	}
	_, err := fmt.Fprintf(r.program.Stdout, format+"\n", args...)
	return err
}

// emptyResultJSON is the JSON output of a change that has no result.
type emptyResultJSON struct {
	Done bool `json:"done"`
}

// remoteCommand adds the connection flags to c and makes it call run with an authenticated client.
func (p *Program) remoteCommand(
	c *cobra.Command,
	run func(ctx context.Context, r *remoteClient, args []string) error,
) *cobra.Command {
	f := &connectionFlags{program: p}
	f.register(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		err := f.withLogin(c.Context(), func(ctx context.Context, r *remoteClient) error { return run(ctx, r, args) })
		if err != nil && f.socket != "" {
			return &operatorSocketError{err}
		}
		return err
	}
	return c
}

func (f *connectionFlags) register(c *cobra.Command) {
	flags := c.Flags()
	flags.StringSliceVar(
		&f.addresses,
		"address",
		nil,
		"node addresses, tried in turn: https://host:port, or host:port on this machine (HYDRASTORE_ADDRESS; default "+
			defaultAddress+")",
	)
	flags.StringVar(
		&f.socket,
		"socket",
		"",
		"connect to a node's Unix socket as the operator, without login (HYDRASTORE_SOCKET)",
	)
	flags.StringVar(&f.caFile, "ca-file", "", "PEM certificates to trust for https (HYDRASTORE_CA_FILE)")
	flags.StringVar(&f.user, "user", "", "log in as this user for this command; also -un (HYDRASTORE_USER)")
	flags.StringVar(
		&f.password,
		"password",
		"",
		"password for --user, visible in process lists; also -up; prefer --password-file, HYDRASTORE_PASSWORD or the prompt",
	)
	flags.StringVar(
		&f.passwordFile,
		"password-file",
		"",
		"read the password from the first line of this file, - for standard input",
	)
	flags.StringVar(
		&f.key,
		"session-key",
		"",
		"session key to use; also -us KEY (HYDRASTORE_SESSION_KEY; default: the key saved by login)",
	)
	flags.Var(
		&f.issueKey,
		"issue-key",
		"with --user: keep the session and print its key on standard error; =POLICY selects the policy. -us with -un or "+
			"-up means --issue-key=flowtraq",
	)
	flags.Lookup("issue-key").NoOptDefVal = "true"
	flags.DurationVar(&f.timeout, "timeout", client.DefaultTimeout, "request timeout")
	f.output.register(c)
}

// withLogin connects, authenticates and calls run. It logs out a session that was created only for this command.
func (f *connectionFlags) withLogin(ctx context.Context, run func(context.Context, *remoteClient) error) error {
	r, err := f.connect()
	if err != nil {
		return err
	}
	defer r.Close()
	temporary, err := f.authenticate(ctx, r)
	if err != nil {
		return err
	}
	if !temporary {
		return run(ctx, r)
	}
	err = run(ctx, r)
	logoutCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), f.timeout)
	defer cancel()
	if _, failed := r.Logout(logoutCtx); failed != nil && err == nil {
		err = fmt.Errorf("log out the temporary session: %w", failed)
	}
	return err
}

// connect creates an unauthenticated client.
func (f *connectionFlags) connect() (*remoteClient, error) {
	p := f.program
	config := client.Config{Timeout: f.timeout, Rounds: f.rounds, UserAgent: "hydrastore-cli"}
	if f.timeout <= 0 {
		return nil, usagef("--timeout must be positive, got %v", f.timeout)
	}
	r := &remoteClient{program: p, output: &f.output, addresses: f.addresses}
	r.caFile = cmp.Or(f.caFile, p.getenv("HYDRASTORE_CA_FILE"))
	if f.socket == "" && len(f.addresses) == 0 {
		f.socket = p.getenv("HYDRASTORE_SOCKET")
	}
	switch {
	case f.socket != "" && len(f.addresses) > 0:
		return nil, usagef("use --address or --socket, not both")
	case f.socket != "":
		config.Socket = f.socket
	default:
		if err := f.resolveAddresses(r); err != nil {
			return nil, err
		}
		config.Addresses = r.addresses
	}
	var err error
	if config.TLS, err = loadTLSConfig(r.caFile); err != nil {
		return nil, err
	}
	if r.Client, err = client.New(config); err != nil {
		return nil, usagef("%s", strings.TrimPrefix(err.Error(), "client: "))
	}
	return r, nil
}

// resolveAddresses takes the addresses from the flag, the environment, the saved login or the default, in that order.
// Saved addresses come with their saved CA file.
func (f *connectionFlags) resolveAddresses(r *remoteClient) error {
	if len(r.addresses) > 0 {
		return nil
	}
	if r.addresses = splitList(f.program.getenv("HYDRASTORE_ADDRESS")); len(r.addresses) > 0 {
		return nil
	}
	saved, found, err := f.program.loadLogin()
	if err != nil {
		return err
	}
	if r.addresses = []string{defaultAddress}; found && len(saved.Addresses) > 0 {
		r.addresses = saved.Addresses
		r.caFile = cmp.Or(r.caFile, saved.CAFile)
	}
	return nil
}

// loadTLSConfig returns a TLS configuration that trusts the certificates in file, or nil for the system roots.
func loadTLSConfig(file string) (*tls.Config, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, usagef("--ca-file: %v", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, usagef("--ca-file: %s contains no PEM certificate", file)
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

// authenticate gives r a key from the flag, a new login, the environment or the saved login. temporary reports that the
// session must be logged out after the command.
func (f *connectionFlags) authenticate(ctx context.Context, r *remoteClient) (temporary bool, err error) {
	p := f.program
	user, envKey := f.user, p.getenv("HYDRASTORE_SESSION_KEY")
	if user == "" && envKey == "" {
		user = p.getenv("HYDRASTORE_USER")
	}
	password := f.password != "" || f.passwordFile != ""
	switch {
	case f.socket != "":
		if f.user != "" || f.key != "" || password {
			return false, usagef("--socket needs no login: omit --user, --password and --session-key")
		}
		return false, nil
	case f.key != "" && f.user != "":
		return false, usagef("use --user or --session-key, not both")
	case password && (f.key != "" || user == ""):
		return false, &usageError{
			text: "a password requires --user",
			hint: "To set a new password, use --new-password-file FILE or HYDRASTORE_NEW_PASSWORD.",
		} // do not fall back to other credentials
	case f.key != "":
		return false, r.parseAndSetKey(f.key)
	case user != "":
		return f.logInForCommand(ctx, r, user)
	case f.issueKey.requested:
		return false, usagef("--issue-key requires --user")
	case envKey != "":
		return false, r.parseAndSetKey(envKey)
	}
	return false, r.useSavedKey()
}

func (f *connectionFlags) logInForCommand(
	ctx context.Context, r *remoteClient, user string,
) (temporary bool, err error) {
	issued, err := f.logIn(ctx, r, session.Login{User: user, Policy: f.issueKey.policy})
	if err != nil {
		return false, err
	}
	r.setKey(issued.Key)
	if f.issueKey.requested {
		fmt.Fprintln(f.program.Stderr, issued.Key.Reveal())
	}
	return !f.issueKey.requested, nil
}

// logIn creates a session, prompting for the password if none was given.
func (f *connectionFlags) logIn(
	ctx context.Context, r *remoteClient, login session.Login,
) (session.IssuedSession, error) {
	password, err := f.program.readSecret(secretSource{
		flag: f.password, file: f.passwordFile, env: "HYDRASTORE_PASSWORD", prompt: "Password for " + login.User,
	})
	if err != nil {
		return session.IssuedSession{}, err
	}
	login.Password = password
	issued, err := r.Login(ctx, login)
	if session.CodeOf(err) == session.CodeUnauthenticated {
		err = &noHintError{err}
	}
	return issued, f.issueKey.explainPolicyError(login.User, err)
}

func (r *remoteClient) setKey(key session.Key) {
	r.key = key
	r.Client = r.With(key)
}

func (r *remoteClient) parseAndSetKey(text string) error {
	key, err := session.ParseKey(text)
	if err != nil {
		return err
	}
	r.setKey(key)
	return nil
}

func (r *remoteClient) useSavedKey() error {
	saved, found, err := r.program.loadLogin()
	if err != nil {
		return err
	}
	if !found {
		return &session.Error{Code: session.CodeUnauthenticated, Message: "you are not logged in"}
	}
	if err := r.parseAndSetKey(saved.Key); err != nil {
		return errors.Join(usagef("the saved login is corrupt: log in again"), err)
	}
	return nil
}
