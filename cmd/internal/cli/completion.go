package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) completionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Generate a shell completion script",
		Long: `Prints a script that completes commands, flags and their values. For bash: source <(hydrastore completion bash)
Names of users, policies, applications and nodes come from the cluster, if you are logged in or have set a socket.`,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
		RunE: func(c *cobra.Command, args []string) error {
			switch args[0] {
			case "bash":
				return c.Root().GenBashCompletionV2(p.Stdout, true)
			case "zsh":
				return c.Root().GenZshCompletion(p.Stdout)
			case "fish":
				return c.Root().GenFishCompletion(p.Stdout, true)
			}
			return c.Root().GenPowerShellCompletionWithDesc(p.Stdout)
		},
	}
}

// completionTimeout bounds the wait for names from the cluster, because the shell is blocked meanwhile.
const completionTimeout = time.Second

// enumValue is the value of a flag that has a fixed set of choices.
type enumValue interface{ choices() []string }

// addCompletions adds completions to c and its subcommands for all flags whose name or type determines their values. It
// stops shells from offering files for arguments that are none.
func (p *Program) addCompletions(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		complete := p.flagCompletion(f)
		if complete == nil {
			return
		}
		if f.Value.Type() == "stringSlice" {
			complete = completeList(complete)
		}
		_ = c.RegisterFlagCompletionFunc(f.Name, complete) // fails only for an unknown flag, or the second time
	})
	completesArgs := c.ValidArgsFunction != nil || len(c.ValidArgs) > 0
	if !completesArgs && !strings.Contains(c.Use, "FILE") {
		c.ValidArgsFunction = cobra.NoFileCompletions
	}
	for _, sub := range c.Commands() {
		p.addCompletions(sub)
	}
}

// flagCompletion returns the completion of a flag, or nil. A flag's name has the same meaning in all commands.
func (p *Program) flagCompletion(f *pflag.Flag) cobra.CompletionFunc {
	if enum, ok := f.Value.(enumValue); ok {
		return completeChoices(enum.choices())
	}
	if choices := f.Annotations[config.ChoicesAnnotation]; len(choices) > 0 {
		return completeChoices(choices)
	}
	switch f.Name {
	case "of-user":
		return p.completeNames(userNames)
	case "policy":
		return p.completeNames(policyNames)
	case "application":
		return p.completeNames(applicationNames)
	case "role":
		return completeChoices(toStrings(contract.Roles()))
	case "framework":
		return completeChoices(frameworkNames())
	}
	return nil
}

func completeChoices(choices []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return withPrefix(choices, prefix), cobra.ShellCompDirectiveNoFileComp
	}
}

func withPrefix(names []string, prefix string) (matches []string) {
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			matches = append(matches, sanitizeForTerminal(name))
		}
	}
	return matches
}

// completeList completes the last item of a comma-separated list.
func completeList(completeItem cobra.CompletionFunc) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, list string) ([]cobra.Completion, cobra.ShellCompDirective) {
		lastItem := strings.LastIndex(list, ",") + 1
		items, directive := completeItem(c, args, list[lastItem:])
		for i, item := range items {
			items[i] = list[:lastItem] + item
		}
		return items, directive
	}
}

// nameSource lists names in a cluster. If a request fails, it returns those that it has so far.
type nameSource func(context.Context, *clusterClient) []string

// completeName completes the first argument of a command with names from the cluster.
func (p *Program) completeName(source nameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return p.completeNames(source)(c, args, prefix)
	}
}

// completeNames completes with names from the cluster. It offers none if the cluster does not answer in time, or if the
// command would log in: a key press must not prompt for a password, or count as a failed login.
func (p *Program) completeNames(source nameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, _ []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
		defer cancel()
		f := cmp.Or(p.connections[c], &connectionFlags{program: p})
		f.timeout = completionTimeout
		f.rounds = 1
		f.noLogin = true
		var names []string
		_ = f.withAuthenticatedClient(ctx, func(ctx context.Context, r *clusterClient) error { // a shell shows no errors
			names = source(ctx, r)
			return nil
		})
		return withPrefix(names, prefix), cobra.ShellCompDirectiveNoFileComp
	}
}

func userNames(ctx context.Context, r *clusterClient) (names []string) {
	for request := (session.PageRequest{Limit: session.MaxPageSize}); ; {
		page, err := r.ListUsers(ctx, request)
		for _, user := range page.Items {
			names = append(names, user.Name)
		}
		if err != nil || page.NextCursor == "" {
			return names
		}
		request.Cursor = page.NextCursor
	}
}

func policyNames(ctx context.Context, r *clusterClient) (names []string) {
	list, _ := r.ListPolicies(ctx) // empty after an error
	for _, policy := range list.Items {
		names = append(names, policy.Name)
	}
	return names
}

func applicationNames(ctx context.Context, r *clusterClient) (names []string) {
	applications, _, _ := r.ListApplications(ctx) // empty after an error
	for _, application := range applications {
		names = append(names, application.Name)
	}
	return names
}

func memberNames(ctx context.Context, r *clusterClient) (names []string) {
	status, _ := r.ClusterStatus(ctx) // empty after an error
	for _, member := range status.Members {
		names = append(names, member.Name)
	}
	return names
}

func frameworkNames() (names []string) {
	for _, builtin := range profile.BuiltinProfiles() {
		names = append(names, builtin.Name)
	}
	return names
}
