package keyformat

import (
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	wsPrefix     = "ws:"
	wsAuthChars  = 22
	maxUserBytes = 128 // session.MaxUserNameBytes
	// noNumber is the placeholder in a key until its session has a number. No session has this number, and Detect rejects
	// it.
	noNumber = "0"

	// MaxBytes is the length of the longest key: one with a fully escaped user name and the largest session number.
	MaxBytes = len(wsPrefix) + 3*maxUserBytes + len(":18446744073709551615:") + wsAuthChars
)

// wsFields are the colon-separated fields of a key of the format "ws".
type wsFields struct{ user, number, auth string }

func (f wsFields) text() string { return wsPrefix + f.user + ":" + f.number + ":" + f.auth }

func encodeWS(secret Secret, user string) string {
	return wsFields{user: url.QueryEscape(user), number: noNumber, auth: encodeBase62(secret, wsAuthChars)}.text()
}

// splitWS splits a text that has wsPrefix.
func splitWS(text string) (f wsFields) {
	rest := text[len(wsPrefix):]
	f.user, rest, _ = strings.Cut(rest, ":")
	f.number, f.auth, _ = strings.Cut(rest, ":")
	return f
}

// isCanonicalWS accepts only the encoding that Encode and WithNumber produce.
func isCanonicalWS(text string) bool {
	if len(text) > MaxBytes {
		return false
	}
	f := splitWS(text)
	if len(f.auth) != wsAuthChars || !isBase62(f.auth) {
		return false
	}
	user, err := url.QueryUnescape(f.user)
	if err != nil || url.QueryEscape(user) != f.user || !isPlausibleUser(user) {
		return false
	}
	n, err := strconv.ParseUint(f.number, 10, 64)
	return err == nil && n > 0 && strconv.FormatUint(n, 10) == f.number
}

// isPlausibleUser applies those rules of folded user names that need no Unicode tables. The name is hashed with the
// key, so a key with any other spelling of it matches no session.
func isPlausibleUser(name string) bool {
	if name == "" || len(name) > maxUserBytes || !utf8.ValidString(name) {
		return false
	}
	return !strings.ContainsFunc(name, func(r rune) bool { return unicode.IsControl(r) || ('A' <= r && r <= 'Z') })
}

// HasNumber reports whether the key's format includes a session number.
func HasNumber(text string) bool { return strings.HasPrefix(text, wsPrefix) }

// WithNumber sets the session number of a key for which HasNumber holds.
func WithNumber(text string, number uint64) string {
	f := splitWS(text)
	f.number = strconv.FormatUint(number, 10)
	return f.text()
}

// MatchesNumber reports whether the key has this session number, or a format without one.
func MatchesNumber(text string, number uint64) bool {
	if !HasNumber(text) {
		return true
	}
	return number > 0 && splitWS(text).number == strconv.FormatUint(number, 10)
}

// WithoutNumber returns the key's text without the session number, which is public and assigned only after the key is
// generated. The remaining text is still unique.
func WithoutNumber(text string) string {
	if !HasNumber(text) {
		return text
	}
	f := splitWS(text)
	return wsPrefix + f.user + ":" + f.auth
}

// User returns the user name in a key, or "" if its format has none.
func User(text string) string {
	if !HasNumber(text) {
		return ""
	}
	name, _ := url.QueryUnescape(splitWS(text).user)
	return name
}
