package console

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// displayTime formats a time for display, mainly relative to now. The console's JavaScript converts it to the browser's
// time zone.
type displayTime struct {
	time.Time
	now time.Time
}

// ISO returns the time in RFC 3339 format, for the console's JavaScript.
func (t displayTime) ISO() string { return t.UTC().Format(time.RFC3339) }

// Full returns the date and time in UTC.
func (t displayTime) Full() string { return t.UTC().Format("2 January 2006, 15:04:05 UTC") }

// Clock returns the time of day in UTC.
func (t displayTime) Clock() string { return t.UTC().Format("15:04") }

// Day returns the date and time in UTC, without the year.
func (t displayTime) Day() string { return t.UTC().Format("2 Jan 15:04") }

// Stamp returns the date and time in UTC, for sorted columns.
func (t displayTime) Stamp() string { return t.UTC().Format(time.DateTime) }

// Text returns the time relative to now.
func (t displayTime) Text() string {
	if d := t.now.Sub(t.Time); d >= time.Minute {
		return formatDuration(d) + " ago"
	}
	if d := t.Sub(t.now); d >= time.Minute {
		return "in " + formatDuration(d)
	}
	return "just now"
}

// formatDuration formats a duration in its largest unit.
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	unit := func(n time.Duration, name string) string {
		if n != 1 {
			name += "s"
		}
		return fmt.Sprintf("%d %s", n, name)
	}
	switch {
	case d >= 2*day:
		return unit(d/day, "day")
	case d >= 2*time.Hour:
		return unit(d/time.Hour, "hour")
	case d >= time.Minute:
		return fmt.Sprintf("%d min", d/time.Minute)
	}
	return unit(max(1, d/time.Second), "second")
}

// formatTimeout formats a timeout without rounding, such as "1 h 30 min".
func formatTimeout(d time.Duration) string {
	if d == 0 {
		return noLimit
	}
	const day = 24 * time.Hour
	var parts []string
	for _, unit := range []struct {
		of   time.Duration
		name string
	}{{day, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}, {time.Millisecond, "ms"}} {
		if n := d / unit.of; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, unit.name))
			d -= n * unit.of
		}
	}
	return strings.Join(parts, " ")
}

// formatNumber adds thousands separators.
func formatNumber[T int | uint64](n T) string {
	text := strconv.FormatUint(uint64(n), 10)
	const group = 3
	for i := len(text) - group; i > 0; i -= group {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// capitalizeAndAddPeriod capitalizes an error message and adds a period.
func capitalizeAndAddPeriod(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	text = string(unicode.ToUpper(first)) + text[size:]
	if !strings.HasSuffix(text, ".") {
		text += "."
	}
	return text
}

// textOrCommandSpan is a part of a message: plain text, or a command that was enclosed in backticks.
type textOrCommandSpan struct {
	Text    string
	Command bool
}

func splitBacktickedCommands(text string) (all []textOrCommandSpan) {
	for i, part := range strings.Split(text, "`") {
		all = append(all, textOrCommandSpan{part, i%2 == 1})
	}
	return all
}
