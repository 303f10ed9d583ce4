package contract

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

// ValidateLabel validates a session's label: one line of printable text, or empty.
func ValidateLabel(label string) error {
	switch {
	case len(label) > session.MaxLabelBytes:
		return session.TooLarge("label", "a label has at most %d bytes", session.MaxLabelBytes)
	case !isTrimmedLine(label):
		return session.Invalid("label", "a label is one line of text, without spaces around it")
	}
	return nil
}

// isTrimmedLine reports whether text is one line of printable UTF-8 without spaces around it.
func isTrimmedLine(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isNonPrinting) && strings.TrimSpace(text) == text
}

// isNonPrinting reports whether r is a control character, a line or paragraph separator, or a bidi control.
func isNonPrinting(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// TruncateUserAgent truncates a user agent to MaxUserAgentBytes and drops invalid UTF-8. The value is informational, so
// it never causes a rejection.
func TruncateUserAgent(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), MaxUserAgentBytes)], "")
}

// truncateForError shortens untrusted input for an error message.
func truncateForError(s string) string {
	const maxSize = 40
	if len(s) <= maxSize {
		return s
	}
	return s[:maxSize] + "…"
}
