package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

// policyFlags are the fields of a policy. Fields that are not given stay unchanged.
type policyFlags struct {
	preset string
	given  session.PolicyChange
}

func (f *policyFlags) register(c *cobra.Command) {
	presets := contract.PresetNames()
	c.Flags().Var(newEnumFlag(&f.preset, presets...), "preset", "start from a preset: "+strings.Join(presets, ", "))
	for _, field := range policyfield.All() {
		c.Flags().Var(policyFieldFlag{field, &f.given}, policyFieldWords(field, "-"), field.Help)
	}
}

func (f *policyFlags) toPolicyChange() session.PolicyChange {
	preset, found := contract.Preset(f.preset)
	if !found {
		return f.given
	}
	return contract.PolicyAsChange(contract.ApplyPolicyChange(f.given, preset))
}

// policyFieldWords returns the name of a field without its unit, such as "idle-timeout".
func policyFieldWords(f policyfield.Field, separator string) string {
	return strings.ReplaceAll(strings.TrimSuffix(f.Name, "_s"), "_", separator)
}

// policyFieldFlag is the flag that adds one field to a change.
type policyFieldFlag struct {
	field  policyfield.Field
	change *session.PolicyChange
}

// String implements pflag.Value. The flags have no defaults.
func (f policyFieldFlag) String() string { return "" }

// Set implements pflag.Value.
func (f policyFieldFlag) Set(text string) error {
	value, err := f.parse(text)
	if err != nil {
		return err
	}
	f.field.SetChange(f.change, value)
	return nil
}

func (f policyFieldFlag) parse(text string) (any, error) {
	switch f.field.Kind {
	case policyfield.Bool:
		return text == "true", checkChoice(text, f.choices())
	case policyfield.Limit:
		return parseLimit(text)
	case policyfield.Duration:
		return parseDuration(text, "none", 0)
	case policyfield.AutoDuration:
		return parseDuration(text, "auto", session.TouchWindowAuto)
	default:
		return text, checkChoice(text, f.choices())
	}
}

// Type implements pflag.Value.
func (f policyFieldFlag) Type() string {
	switch f.field.Kind {
	case policyfield.Bool:
		return "true|false"
	case policyfield.Limit:
		return "number"
	case policyfield.Duration, policyfield.AutoDuration:
		return "duration"
	default:
		return "string"
	}
}

func (f policyFieldFlag) choices() []string {
	if f.field.Kind == policyfield.Bool {
		return []string{"true", "false"}
	}
	return f.field.Choices
}

// parseLimit parses a number of sessions, or "none".
func parseLimit(text string) (int, error) {
	if text == "none" {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, errors.New("use a number, or none")
	}
	return n, nil
}

// parseDuration parses a duration, or a keyword that stands for keywordValue.
func parseDuration(text, keyword string, keywordValue time.Duration) (time.Duration, error) {
	if text == keyword {
		return keywordValue, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("use a duration such as 90s or 12h, or %s", keyword)
	}
	return d, nil
}
