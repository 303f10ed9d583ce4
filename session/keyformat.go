package session

import "github.com/hydrastore/hydrastore/internal/keyformat"

// KeyFormat is the format of the keys issued under a policy. Every format is accepted by every protocol.
type KeyFormat string

const (
	// KeyNative is "hs_" and 48 characters: 256 bits and a checksum that detects malformed keys without a lookup. It is
	// the default.
	KeyNative KeyFormat = "native"
	// KeyHex32 is 32 lower-case hex digits: 128 bits.
	KeyHex32 KeyFormat = "hex32"
	// KeyHex64 is 64 lower-case hex digits: 256 bits.
	KeyHex64 KeyFormat = "hex64"
	// KeyAlnum25 is 25 letters and digits: 148 bits.
	KeyAlnum25 KeyFormat = "alnum25"
	// KeyWS is the format ws:<user>:<number>:<auth>. user is the URL-escaped user name, number is the session number, and
	// auth is 22 random letters and digits (130 bits).
	KeyWS KeyFormat = "ws"
)

// KeyFormats lists the known formats.
func KeyFormats() []KeyFormat {
	return []KeyFormat{KeyNative, KeyHex32, KeyHex64, KeyAlnum25, KeyWS}
}

// Format returns the key's format, or "" for the zero Key.
func (k Key) Format() KeyFormat {
	if k.HasSessionNumber() { // even before it has its number
		return KeyWS
	}
	return KeyFormat(keyformat.Detect(k.text))
}

// HasSessionNumber reports whether the key's format includes a session number, which MatchesSessionNumber must check.
func (k Key) HasSessionNumber() bool { return keyformat.HasNumber(k.text) }

// WithSessionNumber sets the session number of a KeyWS key. Other keys are returned unchanged.
func (k Key) WithSessionNumber(number uint64) Key {
	if !k.HasSessionNumber() {
		return k
	}
	return newKey(keyformat.WithNumber(k.text, number))
}

// MatchesSessionNumber reports whether the key is valid for the session with that number, which is always true for
// formats without one. The number is not part of the hash, because it is known only after the login is applied, so
// every lookup must call this.
func (k Key) MatchesSessionNumber(number uint64) bool { return keyformat.MatchesNumber(k.text, number) }
