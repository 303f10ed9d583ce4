package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/logqueue"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
)

// Program is one invocation of hydrastore. Its fields are its whole environment, so tests can substitute them.
type Program struct {
	Args    []string // without the program name
	Environ []string // NAME=value
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Version string // set at link time; "" = from the build info
	Commit  string // likewise
	// Notify reports the node's state to the service manager, like sd_notify(3). It may be nil.
	Notify func(state string)
	// LimitMemory is called with the node's memory size before a server starts. It may be nil.
	LimitMemory func(bytes int64)

	connections map[*cobra.Command]*connectionFlags // of the client commands
	log         *logqueue.Queue                     // of the commands that run nodes; otherwise nil
}

// Run executes the command in Args and returns its exit code. Cancelling ctx shuts down server and dev gracefully and
// aborts a client command.
func (p *Program) Run(ctx context.Context) int {
	root := p.rootCommand()
	root.SetArgs(expandFlowTraqCompatFlags(p.Args))
	root.SetIn(p.Stdin)
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	err := root.ExecuteContext(ctx)
	errorOutput := p.Stderr
	if p.log != nil {
		defer p.log.Close()
		errorOutput = p.log // a failed node must exit even if standard error is blocked
	}
	printError(errorOutput, err)
	return exitCode(err)
}

// startLog returns a logger that writes to standard error and never blocks. Run flushes it. Call it only once.
func (p *Program) startLog(c config.Log) *slog.Logger {
	p.log = logqueue.New(p.Stderr, func(w io.Writer) slog.Handler { return server.NewLogHandler(w, c) })
	return p.log.Logger()
}

func (p *Program) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "hydrastore",
		Short: "A clustered session store",
		Long: `A clustered session store. Log in on any node, and the session is valid on all nodes.

  hydrastore dev          run a three-node development cluster
  hydrastore server       run one node of a production cluster

Exit codes: 0 success, 1 rejected or failed, 2 invalid usage or configuration, 3 not logged in, 4 cluster unavailable.`,
		SilenceErrors: true, SilenceUsage: true,
	}
	root.CompletionOptions.DisableDefaultCmd = true
	p.connections = map[*cobra.Command]*connectionFlags{}
	p.formatHelp(root)
	root.AddGroup(&cobra.Group{ID: groupNode, Title: "Server commands:"},
		&cobra.Group{ID: groupClient, Title: "Client commands:"})
	root.AddCommand(
		assignHelpGroup(
			groupNode,
			p.serverCommand(),
			p.devCommand(),
			p.configCommand(),
			p.certCommand(),
			p.encryptionCommand(),
			p.backendCommand(),
			p.migrateCommand(),
			p.recoverCommand(),
			p.auditCommand(),
		)...)
	root.AddCommand(
		assignHelpGroup(
			groupClient,
			p.loginCommand(),
			p.whoamiCommand(),
			p.logoutCommand(),
			p.sessionCommand(),
			p.eventsCommand(),
			p.userCommand(),
			p.appCommand(),
			p.importCommand(),
			p.policyCommand(),
			p.limitsCommand(),
			p.clusterCommand(),
			p.backupCommand(),
			p.restoreCommand(),
			p.healthCommand(),
			p.benchCommand(),
		)...)
	root.AddCommand(p.versionCommand(), p.completionCommand(), connectionHelpTopic())
	requireSubcommand(root)
	wrapUsageErrors(root)
	p.addCompletions(root)
	return root
}

const (
	groupNode   = "node"
	groupClient = "client"
)

func assignHelpGroup(id string, commands ...*cobra.Command) []*cobra.Command {
	for _, c := range commands {
		c.GroupID = id
	}
	return commands
}

// requireSubcommand makes a missing or unknown subcommand an error. By default cobra prints help and succeeds.
func requireSubcommand(c *cobra.Command) *cobra.Command {
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			if !c.HasParent() {
				return c.Help()
			}
			return &usageError{text: "missing subcommand: " + c.CommandPath() + " " + joinSubcommandNames(c), hint: helpHint(c)}
		}
		text := "unknown command \"" + c.CommandPath() + " " + args[0] + "\""
		if near := c.SuggestionsFor(args[0]); len(near) > 0 {
			text += "; did you mean " + near[0] + "?"
		}
		return &usageError{text: text, hint: helpHint(c)}
	}
	return c
}

func joinSubcommandNames(c *cobra.Command) string {
	var names []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return strings.Join(names, "|")
}

// wrapUsageErrors turns all flag and argument errors of c and its subcommands into usageErrors.
func wrapUsageErrors(c *cobra.Command) {
	c.SuggestionsMinimumDistance = 2
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		text := err.Error()
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
			if near := config.ClosestMatch(unknown.GetSpecifiedName(), flagNames(c)); near != "" {
				text += "; did you mean --" + near + "?"
			}
		}
		return &usageError{text: text, hint: helpHint(c)}
	})
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			err := check(c, args)
			var usage *usageError
			if err == nil || errors.As(err, &usage) {
				return err
			}
			return &usageError{text: err.Error() + "; usage: " + c.UseLine(), hint: helpHint(c)}
		}
	}
	for _, sub := range c.Commands() {
		wrapUsageErrors(sub)
	}
}

func flagNames(c *cobra.Command) []string {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

func helpHint(c *cobra.Command) string { return "More: " + c.CommandPath() + " --help" }

// getenv looks up a variable in p.Environ. The last entry wins, as in a shell.
func (p *Program) getenv(name string) string {
	for i := len(p.Environ) - 1; i >= 0; i-- {
		if value, found := strings.CutPrefix(p.Environ[i], name+"="); found {
			return value
		}
	}
	return ""
}

// stdinTerminal returns standard input and whether it is a terminal.
func (p *Program) stdinTerminal() (*os.File, bool) {
	f, ok := p.Stdin.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// splitList splits a comma-separated list.
func splitList(text string) []string {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
