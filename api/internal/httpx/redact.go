package httpx

import (
	"regexp"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// keyPattern matches session keys with the "ws:" prefix, and alphanumeric runs long enough to be an unprefixed key.
var keyPattern = regexp.MustCompile(`ws:[^\s:]*:[^\s:]*:[A-Za-z0-9]*|[A-Za-z0-9]{25,}`)

// RedactSessionKeys removes anything that resembles a session key from a string that is returned or logged. Messages
// quote client input, which may contain a misplaced key. Prefixed keys are found anywhere; unprefixed keys only if no
// alphanumeric character adjoins them.
func RedactSessionKeys(text string) string {
	return keyPattern.ReplaceAllStringFunc(redactPrefixedSessionKeys(text), func(found string) string {
		switch {
		case strings.HasPrefix(found, "ws:"):
			return "ws:[redacted]"
		case IsSessionKey(found), IsSessionKey(strings.ToLower(found)):
			// an upper-cased key is invalid but reveals the valid one
			return "[redacted]"
		}
		return found
	})
}

// IsSessionKey reports whether text has the format of a session key.
func IsSessionKey(text string) bool {
	_, err := session.ParseKey(text)
	return err == nil
}

func redactPrefixedSessionKeys(text string) string {
	if !strings.Contains(text, session.KeyPrefix) {
		return text
	}
	var clean strings.Builder
	for {
		before, after, found := strings.Cut(text, session.KeyPrefix)
		clean.WriteString(before)
		if !found {
			return clean.String()
		}
		clean.WriteString(session.KeyPrefix + "[redacted]")
		text = strings.TrimLeft(after, TokenAlphabet)
	}
}
