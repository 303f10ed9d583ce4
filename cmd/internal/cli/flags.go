package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// durationFlag is an optional duration flag that also accepts "none".
type durationFlag struct{ value *time.Duration }

// String implements pflag.Value.
func (f *durationFlag) String() string {
	if f.value == nil {
		return ""
	}
	return formatDuration(*f.value)
}

// Set implements pflag.Value.
func (f *durationFlag) Set(text string) error {
	var d time.Duration
	if text != "none" {
		var err error
		if d, err = time.ParseDuration(text); err != nil || d <= 0 {
			return fmt.Errorf("use a duration such as 90s or 12h, or none; got %q", text)
		}
	}
	f.value = &d
	return nil
}

// Type implements pflag.Value.
func (f *durationFlag) Type() string { return "duration" }

// enumFlag is a string flag with a fixed set of values.
type enumFlag[S ~string] struct {
	value   *S
	allowed []S
}

// newEnumFlag returns a flag that stores one of allowed in value. The initial value is the default.
func newEnumFlag[S ~string](value *S, allowed ...S) enumFlag[S] { return enumFlag[S]{value, allowed} }

// String implements pflag.Value.
func (f enumFlag[S]) String() string { return string(*f.value) }

// Set implements pflag.Value.
func (f enumFlag[S]) Set(text string) error {
	if err := checkChoice(text, f.choices()); err != nil {
		return err
	}
	*f.value = S(text)
	return nil
}

// Type implements pflag.Value.
func (f enumFlag[S]) Type() string { return "string" }

func (f enumFlag[S]) choices() []string { return toStrings(f.allowed) }

// checkChoice returns an error that lists the choices, of which there are at least two, unless text is one of them.
func checkChoice(text string, choices []string) error {
	if slices.Contains(choices, text) {
		return nil
	}
	last := len(choices) - 1
	return fmt.Errorf("use %s or %s", strings.Join(choices[:last], ", "), choices[last])
}
