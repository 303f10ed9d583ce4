// Package username validates and folds the names of users: accounts, users of applications and identity providers, and
// the generated owners of anonymous sessions.
package username

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/hydrastore/hydrastore/session"
)

// Fold trims, validates and folds a login name. Names that fold to the same string are one user: folding
// applies NFKC and ignores case. A slash is not allowed, because it marks application users; see FoldOwner.
//
// Folding happens before the log, with pinned tables (fold_table.go), so that nodes built with different Go versions
// agree. Unicode never changes the composition of assigned characters, so unassigned ones are rejected.
func Fold(name string) (string, error) {
	name = strings.TrimSpace(name)
	if len(name) > maxTypedBytes {
		return "", errTooLong(len(name))
	}
	if !utf8.ValidString(name) {
		return "", session.Invalid("user", "a user name must be valid UTF-8")
	}
	for _, r := range name {
		if r == utf8.RuneError {
			return "", session.Invalid("user", "a user name must not contain U+FFFD, which replaces invalid UTF-8")
		}
		if !isAssignedCodePoint(r) {
			return "", session.Invalid("user", "a user name must not contain %U, which this release does not know", r)
		}
	}
	name = strings.TrimSpace(norm.NFKC.String(name))
	switch {
	case name == "":
		return "", session.Invalid("user", "a user name is needed")
	case strings.ContainsFunc(name, unicode.IsControl):
		return "", session.Invalid("user", "a user name must not contain control characters")
	case strings.Contains(name, RealmSeparator):
		return "", session.Invalid("user",
			"a user name must not contain a slash, which is reserved for an application's users")
	}
	// Normalize again: a lower-case letter may have a composed form that its capital lacks, such as J with caron.
	folded := norm.NFKC.String(strings.Map(foldRune, name))
	if len(folded) > session.MaxUserNameBytes {
		return "", errTooLong(len(folded))
	}
	return strings.Clone(folded), nil // the name can be a small part of a large request
}

// maxTypedBytes limits a name before it is normalized, which can make it eleven times as long. No name shrinks to less
// than a quarter.
const maxTypedBytes = utf8.UTFMax * session.MaxUserNameBytes

func errTooLong(bytes int) error {
	return session.TooLarge("user", "a user name has at most %d bytes, this has %d", session.MaxUserNameBytes, bytes)
}

func foldRune(r rune) rune {
	if r < utf8.RuneSelf {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}
	if i, found := searchRune(foldTable, r); found {
		return foldTable[i][1]
	}
	return r
}

// isAssignedCodePoint reports whether r is assigned in the pinned Unicode version.
func isAssignedCodePoint(r rune) bool {
	i, found := searchRune(assignedTable, r)
	if found {
		return true
	}
	return i > 0 && r <= assignedTable[i-1][1]
}

// searchRune returns the index of the row that starts with r, or its insertion index.
func searchRune(table [][2]rune, r rune) (int, bool) {
	return slices.BinarySearchFunc(table, r, func(row [2]rune, r rune) int { return int(row[0]) - int(r) })
}
