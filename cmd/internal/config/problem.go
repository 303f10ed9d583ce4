package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Problem is one configuration error and its location.
type Problem struct {
	Source SourceLocation
	Key    string // the setting; "" if the whole source is unreadable
	Text   string // the message; never contains a secret
}

// SourceLocation is the location of a value.
type SourceLocation struct {
	File string // path as given, with Line; "" = not from a file
	Line int    // from 1; 0 = unknown
	Name string // "HYDRASTORE_API_LISTEN" or "--api-listen"; "" = neither
}

// String returns "file:line", or the name of the variable or flag.
func (s SourceLocation) String() string {
	switch {
	case s.File != "" && s.Line > 0:
		return fmt.Sprintf("%s:%d", s.File, s.Line)
	case s.File != "":
		return s.File
	}
	return s.Name
}

// String returns "source: key: message".
func (p Problem) String() string {
	parts := []string{p.Source.String(), p.Key, p.Text}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ": ")
}

// Problems is the error that Load returns. It lists all errors, not only the first.
type Problems []Problem

// Error returns one problem per line.
func (p Problems) Error() string {
	lines := make([]string, len(p))
	for i, one := range p {
		lines[i] = one.String()
	}
	return strings.Join(lines, "\n")
}

// sorted sorts the problems by source and line.
func (p Problems) sorted() Problems {
	slices.SortStableFunc(p, func(a, b Problem) int {
		return cmp.Or(
			cmp.Compare(b.Source.File, a.Source.File),
			cmp.Compare(a.Source.Line, b.Source.Line),
			cmp.Compare(a.Source.Name, b.Source.Name),
		)
	})
	return p
}
