package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) policyCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{Use: "policy", Short: "Manage session policies"})
	c.AddCommand(
		p.policyListCommand(),
		p.policyShowCommand(),
		p.policyPresetsCommand(),
		p.policySetCommand(),
		p.policyApplyCommand(),
		p.policyDeleteCommand(),
	)
	return c
}

func (p *Program) policyListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List policies", Args: cobra.NoArgs}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		list, err := r.ListPolicies(ctx)
		if err != nil {
			return err
		}
		return r.print(apiv1.FromPolicies(list.Items), func() *table { return policyTable(list.Items) })
	})
}

func (p *Program) policyShowCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "show NAME", Short: "Show a policy", Args: cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(policyNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		policy, err := r.GetPolicy(ctx, args[0])
		if err != nil {
			return err
		}
		return r.print(apiv1.FromPolicy(policy.Policy), func() *table { return policyDetailsTable(policy.Policy) })
	})
}

// policyFlags are the fields of a policy. Fields that are not given stay unchanged.
type policyFlags struct {
	preset, idle, inactivity, absolute, window, bindAddress, attributes, attributesWrite, rotateGrace, keyFormat string
	deviceBound, perUser, perAddress, total, onLimit                                                             string

	noTickle, permanentAllowed, permanentCounted, longerIdleAllowed, single optionalBoolFlag

	secondFactor, trustedLoginsExempt optionalBoolFlag
}

func (f *policyFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.preset, "preset", "", "start from a preset: "+strings.Join(contract.PresetNames(), ", "))
	c.Flags().StringVar(&f.idle, "idle-timeout", "", "expire sessions after this idle time: 30m, or none")
	c.Flags().StringVar(&f.absolute, "absolute-lifetime", "", "expire sessions this long after login: 12h, or none")
	c.Flags().StringVar(&f.window, "touch-window", "",
		"minimum interval between recorded touches: 20s, 0 to record every touch, or auto for 1/32 of the "+
			"idle timeout (at most 1m)")
	c.Flags().StringVar(&f.inactivity, "inactivity-timeout", "",
		"prompt the user after this long with only touches, and expire the session a minute later: 1h, or none")
	c.Flags().Var(&f.noTickle, "no-tickle", "if true, touches do not extend a session")
	c.Flags().StringVar(&f.bindAddress, "bind-address", "",
		"handling of requests from an address other than the login's: off, log, or strict (the key is treated as unknown)")
	c.Flags().StringVar(&f.deviceBound, "device-bound", "",
		"bind sessions to the browser's device, so that a stolen cookie expires quickly: off, offer "+
			"(browsers that support it), or require (others are logged out after a minute)")
	c.Flags().Var(&f.permanentAllowed, "allow-permanent", "allow permanent sessions")
	c.Flags().Var(&f.secondFactor, "require-second-factor",
		"require a second factor at every password login of the users who may use this policy")
	c.Flags().Var(&f.trustedLoginsExempt, "exempt-trusted-logins",
		"accept trusted logins despite --require-second-factor")
	c.Flags().Var(&f.longerIdleAllowed, "allow-longer-idle",
		"let users request a longer idle timeout than the policy's, or none; if false, only services and admins can")
	c.Flags().StringVar(&f.rotateGrace, "rotate-grace", "",
		"how long the previous key stays valid after a rotation: 30s, or none")
	c.Flags().StringVar(&f.keyFormat, "key-format", "",
		"format of new session keys: "+join(session.KeyFormats(), ", "))
	c.Flags().StringVar(&f.attributes, "attributes", "",
		"where attributes are stored: shared (on every node) or local (in the memory of the node that wrote them)")
	c.Flags().StringVar(&f.attributesWrite, "attributes-write", "", "who can write attributes: service or bearer")
	c.Flags().StringVar(&f.perUser, "max-sessions-per-user", "",
		"maximum sessions per user under this policy: a number, or none")
	c.Flags().StringVar(&f.perAddress, "max-sessions-per-address", "",
		"maximum sessions per client address under this policy: a number, or none")
	c.Flags().StringVar(&f.total, "max-sessions", "", "maximum sessions under this policy: a number, or none")
	c.Flags().StringVar(&f.onLimit, "on-limit", "",
		"action when a login would exceed a limit: reject, evict_oldest or evict_idle")
	c.Flags().Var(&f.permanentCounted, "count-permanent", "count permanent sessions toward this policy's limits")
	c.Flags().Var(&f.single, "single-session", "if true, a login revokes the user's other sessions under this policy")
}

func (f *policyFlags) toPolicyChange() (session.PolicyChange, error) {
	var change session.PolicyChange
	if f.preset != "" {
		preset, found := contract.Preset(f.preset)
		if !found {
			return change, usageErrorf("--preset: use one of %s; got %q", strings.Join(contract.PresetNames(), ", "), f.preset)
		}
		change = contract.PolicyAsChange(preset)
	}
	err := cmp.Or(
		parseDurationFlag(&change.IdleTimeout, "--idle-timeout", f.idle, "none", 0),
		parseDurationFlag(&change.AbsoluteLifetime, "--absolute-lifetime", f.absolute, "none", 0),
		parseDurationFlag(&change.TouchWindow, "--touch-window", f.window, "auto", session.TouchWindowAuto),
		parseDurationFlag(&change.InactivityTimeout, "--inactivity-timeout", f.inactivity, "none", 0),
		parseDurationFlag(&change.RotateGrace, "--rotate-grace", f.rotateGrace, "none", 0),
		parseLimitFlag(&change.MaxSessionsPerUser, "--max-sessions-per-user", f.perUser),
		parseLimitFlag(&change.MaxSessionsPerAddress, "--max-sessions-per-address", f.perAddress),
		parseLimitFlag(&change.MaxSessions, "--max-sessions", f.total),
	)
	f.noTickle.assignIfSet(&change.NoTickle)
	f.permanentAllowed.assignIfSet(&change.PermanentAllowed)
	f.longerIdleAllowed.assignIfSet(&change.LongerIdleAllowed)
	f.secondFactor.assignIfSet(&change.SecondFactorRequired)
	f.trustedLoginsExempt.assignIfSet(&change.TrustedLoginsExempt)
	setIfNotEmpty(&change.BindAddress, f.bindAddress)
	setIfNotEmpty(&change.DeviceBound, f.deviceBound)
	setIfNotEmpty(&change.KeyFormat, f.keyFormat)
	setIfNotEmpty(&change.Attributes, f.attributes)
	setIfNotEmpty(&change.AttributesWrite, f.attributesWrite)
	setIfNotEmpty(&change.OnLimit, f.onLimit)
	f.single.assignIfSet(&change.SingleSession)
	f.permanentCounted.assignIfSet(&change.PermanentCounted)
	return change, err
}

// setIfNotEmpty sets an optional field if its flag is not empty.
func setIfNotEmpty[S ~string](field **S, text string) {
	if text != "" {
		*field = new(S(text))
	}
}

// parseLimitFlag parses a limit or "none" into field.
func parseLimitFlag(field **int, flag, text string) error {
	switch text {
	case "":
		return nil
	case "none":
		*field = new(int)
		return nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return usageErrorf("%s: use a number, or none; got %q", flag, text)
	}
	*field = &n
	return nil
}

// parseDurationFlag parses text as a duration and stores it in field. If text equals keyword, it stores keywordValue.
func parseDurationFlag(field **time.Duration, flag, text, keyword string, keywordValue time.Duration) error {
	switch text {
	case "":
		return nil
	case keyword:
		*field = &keywordValue
		return nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return usageErrorf("%s: use a duration such as 90s or 12h, or %s; got %q", flag, keyword, text)
	}
	*field = &d
	return nil
}

func (p *Program) policyPresetsCommand() *cobra.Command {
	var output outputFlag
	c := &cobra.Command{
		Use: "presets", Short: "List policy presets", Args: cobra.NoArgs,
		Long: "Lists the presets for `policy set NAME --preset PRESET` and for `preset:` in the configuration file. Works offline.",
		RunE: func(*cobra.Command, []string) error {
			all := contract.Presets()
			return output.print(p.Stdout, apiv1.FromPolicies(all), func() *table { return policyTable(all) })
		},
	}
	output.register(c)
	return c
}

func (p *Program) policySetCommand() *cobra.Command {
	var flags policyFlags
	var create, dryRun bool
	c := &cobra.Command{
		Use: "set NAME", Short: "Update a policy, or create one with --create", Args: cobra.ExactArgs(1),
		Long: `Updates the given fields on all nodes, including for existing sessions. Other fields are left unchanged.
Expired sessions stay expired. The absolute lifetime of an existing session can be shortened but not extended.
--dry-run shows the resulting policy and how many sessions would expire, without changing anything.
--create creates the policy if it does not exist, with defaults for the fields that are not given.`,
		ValidArgsFunction: p.completeName(policyNames),
	}
	flags.register(c)
	c.Flags().BoolVar(&create, "create", false, "create the policy if it does not exist")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect on sessions without changing anything")
	c.MarkFlagsMutuallyExclusive("create", "dry-run")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		change, err := flags.toPolicyChange()
		if err != nil {
			return err
		}
		if dryRun {
			return previewPolicy(ctx, r, args[0], change)
		}
		verb := "changed"
		result, err := r.PatchPolicy(ctx, args[0], change)
		if session.CodeOf(err) == session.CodeNotFound {
			if !create {
				return policyNotFoundError(ctx, r, args[0])
			}
			verb = "created"
			result, err = r.PutPolicy(ctx, args[0], change)
		}
		if err != nil {
			return err
		}
		return r.print(apiv1.FromPolicy(result.Policy), func() *table {
			t := policyDetailsTable(result.Policy)
			t.footer = verb
			return t
		})
	})
}

func previewPolicy(ctx context.Context, r *clusterClient, name string, change session.PolicyChange) error {
	preview, err := r.PreviewPolicy(ctx, name, change)
	if session.CodeOf(err) == session.CodeNotFound {
		return policyNotFoundError(ctx, r, name)
	}
	if err != nil {
		return err
	}
	return r.print(apiv1.FromPolicyPreview(preview), func() *table {
		t := policyDetailsTable(preview.Policy.Policy)
		t.footer = fmt.Sprintf(
			"Nothing was changed. Of %d sessions, %d would expire immediately and %d would expire earlier.",
			preview.Sessions, preview.EndNow, preview.EndSooner)
		return t
	})
}

// policyNotFoundError returns a not-found error that lists the existing policies, in case of a typo.
func policyNotFoundError(ctx context.Context, r *clusterClient, name string) error {
	list, err := r.ListPolicies(ctx)
	if err != nil {
		return err
	}
	names := make([]string, len(list.Items))
	for i, p := range list.Items {
		names[i] = p.Name
	}
	return session.Errorf(
		session.CodeNotFound,
		"policy %q not found (existing: %s); add --create to create it",
		name,
		strings.Join(names, ", "),
	)
}

func (p *Program) policyDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a policy that no session or user refers to",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: p.completeName(policyNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if _, err := r.DeletePolicy(ctx, args[0]); err != nil {
			return err
		}
		return r.printMessage(emptyResultJSON{true}, "policy %s deleted", args[0])
	})
}
