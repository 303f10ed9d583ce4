package protocol

import (
	"net/url"
	"strings"
)

// Limits of the redirect target after a login, in its two encodings.
const (
	// maxReturnQueryBytes keeps the URL of the login page within the 8 KiB that nginx accepts by default.
	maxReturnQueryBytes = 7000
	// maxReturnFormBytes leaves room for the credentials in a login form, whose default limit is 16 KiB.
	maxReturnFormBytes = 14000
)

// SafeReturnPath returns address if it is a safe redirect target after a login, and "" otherwise. An address that is
// too long loses its query, and is dropped if that is not enough.
func SafeReturnPath(address string) string {
	if !IsLocalPath(address) {
		return ""
	}
	path, _, _ := strings.Cut(address, "?")
	for _, target := range []string{address, path} {
		if escaped := url.QueryEscape(target); len(escaped) <= maxReturnFormBytes &&
			len(CompactQuery(escaped)) <= maxReturnQueryBytes {
			return target
		}
	}
	return ""
}

// CompactQuery shortens an encoded query without changing its meaning. It unescapes the punctuation in which
// dashboards keep their state, and which browsers send unescaped.
func CompactQuery(encoded string) string { return punctuationUnescaper.Replace(encoded) }

var punctuationUnescaper = strings.NewReplacer(
	"%21", "!", "%24", "$", "%28", "(", "%29", ")", "%2A", "*", "%2C", ",", "%3A", ":", "%40", "@", "%5B", "[", "%5D", "]")

// IsLocalPath reports whether a redirect to address keeps browsers on the same host.
func IsLocalPath(address string) bool {
	if !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") {
		return false
	}
	for i := range len(address) {
		if c := address[i]; c <= ' ' || c == '\\' || c == 0x7f { // browsers drop control characters, and turn \ into /
			return false
		}
	}
	return true
}
