package httpx

import (
	"regexp"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// keyPattern matches keys in the ws format, and alphanumeric runs long enough to be an unprefixed key.
var keyPattern = regexp.MustCompile(`ws:[^\s:]*:[^\s:]*:[A-Za-z0-9]*|[A-Za-z0-9]{25,}`)

// Redact takes whatever looks like a session key out of a text that is shown or logged. Texts name what a client sent,
// and a client may put its key where it does not belong. Keys that have a prefix are found wherever they stand, others
// where nothing is stuck to them that could be a part of them.
func Redact(text string) string {
	return keyPattern.ReplaceAllStringFunc(redactNative(text), func(found string) string {
		switch {
		case strings.HasPrefix(found, "ws:"):
			return "ws:[redacted]"
		case IsKey(found), IsKey(strings.ToLower(found)): // an upper-cased key is invalid but reveals the valid one
			return "[redacted]"
		}
		return found
	})
}

// IsKey reports whether text has the format of a session key.
func IsKey(text string) bool {
	_, err := session.ParseKey(text)
	return err == nil
}

func redactNative(text string) string {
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
