package cli

import (
	"fmt"
	"slices"
	"strconv"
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

// optionalBoolFlag is true, false or unset. pflag's booleans do not distinguish false from unset.
type optionalBoolFlag struct{ value *bool }

// assignIfSet assigns the value to field if the flag was given.
func (f *optionalBoolFlag) assignIfSet(field **bool) {
	if f.value != nil {
		*field = f.value
	}
}

// String implements pflag.Value.
func (f *optionalBoolFlag) String() string {
	if f.value == nil {
		return ""
	}
	return strconv.FormatBool(*f.value)
}

// Set implements pflag.Value.
func (f *optionalBoolFlag) Set(text string) error {
	switch text {
	case "true", "false":
		on := text == "true"
		f.value = &on
		return nil
	}
	return fmt.Errorf("use true or false, got %q", text)
}

// Type implements pflag.Value.
func (f *optionalBoolFlag) Type() string { return "true|false" }

func (f *optionalBoolFlag) choices() []string { return []string{"true", "false"} }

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
	if !slices.Contains(f.allowed, S(text)) {
		return fmt.Errorf("use %s", joinAlternatives(f.choices()))
	}
	*f.value = S(text)
	return nil
}

// Type implements pflag.Value.
func (f enumFlag[S]) Type() string { return "string" }

func (f enumFlag[S]) choices() []string { return toStrings(f.allowed) }

// joinAlternatives returns "a, b or c" for at least two words.
func joinAlternatives(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}
