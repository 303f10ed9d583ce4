package cli

import (
	"fmt"
	"strconv"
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
