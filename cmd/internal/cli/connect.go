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
	"github.com/spf13/pflag"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// defaultAddress is the API address of a `dev` node, or of a local node with default settings.
const defaultAddress = "127.0.0.1:8700"

// connectionFlags holds the flags common to all client commands.
type connectionFlags struct {
	program      *Program
	set          *pflag.FlagSet // all but --output
	noLogin      bool           // fail rather than log in with a password
	addresses    []string
	socket       string
	caFile       string
	user         string
	password     string
	passwordFile string
	key          string
	issueKey     issueSessionKeyFlag
	rounds       int // attempts per node; 0 = the client's default
	timeout      time.Duration
	output       outputFlag
}

// clusterClient is a command's connection to a cluster, with its credentials.
type clusterClient struct {
	*client.Client
	program   *Program
	output    *outputFlag
	addresses []string
	caFile    string      // CA for https; "" = system roots
	key       session.Key // zero over the socket and before login
}

// print writes a result in the format selected by -o.
func (r *clusterClient) print(value any, toTable func() *table) error {
	return r.output.print(r.program.Stdout, value, toTable)
}

// printSession prints a session without its sealed (encrypted) attributes, which hold secrets such as database
// credentials.
func (r *clusterClient) printSession(checked session.CheckResult) error {
	checked.Sealed = nil
	return r.print(apiv1.FromCheckResult(checked), func() *table { return sessionDetailsTable(checked) })
}

// printMessage writes a formatted message, or value if the output format is JSON.
func (r *clusterClient) printMessage(value any, format string, args ...any) error {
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

// commandWithClusterClient adds the connection flags to c and makes it call run with an authenticated client.
func (p *Program) commandWithClusterClient(
	c *cobra.Command,
	run func(ctx context.Context, r *clusterClient, args []string) error,
) *cobra.Command {
	f := &connectionFlags{program: p}
	f.register(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		err := f.withAuthenticatedClient(c.Context(),
			func(ctx context.Context, r *clusterClient) error { return run(ctx, r, args) })
		if err != nil && f.socket != "" {
			return &operatorSocketError{err}
		}
		return err
	}
	return c
}

// register adds the flags to c. connectionHelpTopic explains them.
func (f *connectionFlags) register(c *cobra.Command) {
	flags := pflag.NewFlagSet("connection", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.StringSliceVar(&f.addresses, "address", nil,
		"comma-separated `addresses` of nodes (default: from the saved login, or "+defaultAddress+")")
	flags.StringVar(&f.caFile, "ca-file", "", "`file` with the PEM certificates to trust for https")
	flags.StringVar(&f.socket, "socket", "", "connect to a node's Unix socket at this `path`, as the operator")
	flags.StringVar(&f.key, "session-key", "", "use this session `key` instead of the saved login")
	flags.StringVar(&f.user, "user", "", "log in with this user `name` for this command")
	flags.StringVar(&f.passwordFile, "password-file", "", "read the password from this `file`, - for standard input")
	flags.StringVar(&f.password, "password", "", "the password; other users can see it in the process list")
	flags.Var(&f.issueKey, "issue-key", "keep the login's session and print its key; =POLICY selects its policy")
	flags.Lookup("issue-key").NoOptDefVal = "true"
	flags.DurationVar(&f.timeout, "timeout", client.DefaultTimeout, "request timeout")
	f.set = flags
	f.program.connections[c] = f
	c.Flags().AddFlagSet(flags)
	f.output.register(c)
}

// withAuthenticatedClient connects, authenticates and calls run. It logs out a session that was created only for this
// command.
func (f *connectionFlags) withAuthenticatedClient(
	ctx context.Context, run func(context.Context, *clusterClient) error,
) error {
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
func (f *connectionFlags) connect() (*clusterClient, error) {
	p := f.program
	config := client.Config{Timeout: f.timeout, Rounds: f.rounds, UserAgent: "hydrastore-cli"}
	if f.timeout <= 0 {
		return nil, usageErrorf("--timeout must be positive, got %v", f.timeout)
	}
	r := &clusterClient{program: p, output: &f.output, addresses: f.addresses}
	r.caFile = cmp.Or(f.caFile, p.getenv("HYDRASTORE_CA_FILE"))
	if f.socket == "" && len(f.addresses) == 0 {
		f.socket = p.getenv("HYDRASTORE_SOCKET")
	}
	switch {
	case f.socket != "" && len(f.addresses) > 0:
		return nil, usageErrorf("use --address or --socket, not both")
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
		return nil, usageErrorf("%s", strings.TrimPrefix(err.Error(), "client: "))
	}
	return r, nil
}

// resolveAddresses takes the addresses from the flag, the environment, the saved login or the default, in that order.
// Saved addresses come with their saved CA file.
func (f *connectionFlags) resolveAddresses(r *clusterClient) error {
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
	r.addresses = []string{defaultAddress}
	if found && len(saved.Addresses) > 0 {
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
	roots := x509.NewCertPool()
	if err := addCertificates(roots, file); err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

// addCertificates adds the PEM certificates of a CA file to roots.
func addCertificates(roots *x509.CertPool, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return usageErrorf("CA file: %v", err)
	}
	if !roots.AppendCertsFromPEM(text) {
		return usageErrorf("CA file: %s contains no PEM certificate", file)
	}
	return nil
}

// authenticate sets r's session key, taken from the flag, a new login, the environment or the saved login. temporary is
// true if the session must be logged out after the command.
func (f *connectionFlags) authenticate(ctx context.Context, r *clusterClient) (temporary bool, err error) {
	p := f.program
	user, envKey := f.user, p.getenv("HYDRASTORE_SESSION_KEY")
	if user == "" && envKey == "" {
		user = p.getenv("HYDRASTORE_USER")
	}
	password := f.password != "" || f.passwordFile != ""
	switch {
	case f.socket != "":
		if f.user != "" || f.key != "" || password {
			return false, usageErrorf("--socket needs no login: omit --user, --password and --session-key")
		}
		return false, nil
	case f.key != "" && f.user != "":
		return false, usageErrorf("use --user or --session-key, not both")
	case password && (f.key != "" || user == ""):
		return false, &usageError{
			text: "a password requires --user",
			hint: "To set a new password, use --new-password-file FILE or HYDRASTORE_NEW_PASSWORD.",
		} // do not fall back to other credentials
	case f.key != "":
		return false, r.parseAndSetSessionKey(f.key)
	case user != "" && f.noLogin:
		return false, usageErrorf("a session key is required")
	case user != "":
		return f.logInForSingleCommand(ctx, r, user)
	case f.issueKey.requested:
		return false, usageErrorf("--issue-key requires --user")
	case envKey != "":
		return false, r.parseAndSetSessionKey(envKey)
	}
	return false, r.useSavedSessionKey()
}

func (f *connectionFlags) logInForSingleCommand(
	ctx context.Context, r *clusterClient, user string,
) (temporary bool, err error) {
	issued, err := f.logIn(ctx, r, session.Login{User: user, Policy: f.issueKey.policy})
	if err != nil {
		return false, err
	}
	r.setSessionKey(issued.Key)
	if f.issueKey.requested {
		fmt.Fprintln(f.program.Stderr, issued.Key.Reveal())
	}
	return !f.issueKey.requested, nil
}

// logIn creates a session, prompting for the password if none was given.
func (f *connectionFlags) logIn(
	ctx context.Context, r *clusterClient, login session.Login,
) (session.IssuedSession, error) {
	password, err := f.program.readSecret(secretSource{
		flag: f.password, file: f.passwordFile, env: "HYDRASTORE_PASSWORD", prompt: "Password for " + login.User,
	})
	if err != nil {
		return session.IssuedSession{}, err
	}
	login.Password = password
	issued, err := f.program.retryWithCode(func(proof session.SecondFactorProof) (session.IssuedSession, error) {
		login.SecondFactor = proof
		return r.Login(ctx, login)
	})
	if session.CodeOf(err) == session.CodeUnauthenticated {
		err = &hintSuppressingError{err}
	}
	return issued, f.issueKey.explainPolicyError(login.User, err)
}

// retryWithCode calls authenticate without a second factor and, if the user needs one, again with a code.
func (p *Program) retryWithCode(
	authenticate func(session.SecondFactorProof) (session.IssuedSession, error),
) (session.IssuedSession, error) {
	issued, err := authenticate(session.SecondFactorProof{})
	if !errors.Is(err, contract.ErrSecondFactorRequired()) {
		return issued, err
	}
	code, readErr := p.readSecret(secretSource{env: "HYDRASTORE_CODE", prompt: "One-time code or recovery code"})
	if readErr != nil {
		return issued, fmt.Errorf("%w (set HYDRASTORE_CODE, or use a terminal)", err)
	}
	return authenticate(session.SecondFactorProof{Code: code})
}

func (r *clusterClient) setSessionKey(key session.Key) {
	r.key = key
	r.Client = r.With(key)
}

func (r *clusterClient) parseAndSetSessionKey(text string) error {
	key, err := session.ParseKey(text)
	if err != nil {
		return err
	}
	r.setSessionKey(key)
	return nil
}

func (r *clusterClient) useSavedSessionKey() error {
	saved, found, err := r.program.loadLogin()
	if err != nil {
		return err
	}
	if !found {
		return &session.Error{Code: session.CodeUnauthenticated, Message: "you are not logged in"}
	}
	if err := r.parseAndSetSessionKey(saved.Key); err != nil {
		return errors.Join(usageErrorf("the saved login is corrupt: log in again"), err)
	}
	return nil
}
