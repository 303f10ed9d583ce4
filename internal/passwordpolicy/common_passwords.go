package passwordpolicy

import (
	_ "embed"
	"strings"
)

// commonPasswords holds the 3,000 most common passwords of sufficient length (ASVS 5.0, 6.2.4): lower case, one per
// line, sorted. docs/dependencies.md names the source.
//
//go:embed common_passwords.txt
var commonPasswords string

const commonPasswordCount = 3000

// isCommonPassword reports whether a password is in the list, ignoring case.
func isCommonPassword(password string) bool {
	line := strings.ToLower(password) + "\n"
	return strings.Count(line, "\n") == 1 &&
		(strings.HasPrefix(commonPasswords, line) || strings.Contains(commonPasswords, "\n"+line))
}
