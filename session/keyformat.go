package session

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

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

func (f KeyFormat) validate() error {
	if !slices.Contains(KeyFormats(), f) {
		return Invalid("key_format", "must be %q, %q, %q, %q or %q", KeyNative, KeyHex32, KeyHex64, KeyAlnum25, KeyWS)
	}
	return nil
}

const (
	hex32Bytes   = 16 // of a secret
	alnum25Chars = 25
	wsPrefix     = "ws:"
	wsAuthChars  = 22
	base62       = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	// noNumber is the placeholder in a KeyWS key until its session has a number. No session has this number, and ParseKey
	// rejects it.
	noNumber = "0"
)

// keySecret is the random part of a key. Shorter formats use a prefix of it, or its value modulo their range.
type keySecret [KeySecretBytes]byte

// encode builds a user's key from a secret. A KeyWS key still lacks its session number.
func (f KeyFormat) encode(user string, secret keySecret) (Key, error) {
	switch f {
	case KeyNative:
		return newKey(encodeNativeKey(secret)), nil
	case KeyHex32:
		return newKey(hex.EncodeToString(secret[:hex32Bytes])), nil
	case KeyHex64:
		return newKey(hex.EncodeToString(secret[:])), nil
	case KeyAlnum25:
		return newKey(encodeBase62(secret, alnum25Chars)), nil
	case KeyWS:
		return newKey(wsPrefixedKeyParts{url.QueryEscape(user), noNumber, encodeBase62(secret, wsAuthChars)}.text()), nil
	}
	return Key{}, f.validate()
}

// detectKeyFormat detects the format from a key's shape. It returns "" if none matches.
func detectKeyFormat(text string) KeyFormat {
	switch {
	case strings.HasPrefix(text, KeyPrefix):
		if isWellFormedNativeKey(text) {
			return KeyNative
		}
	case strings.HasPrefix(text, wsPrefix):
		if _, wellFormed := parseWSPrefixedKey(text); wellFormed {
			return KeyWS
		}
	case len(text) == 2*hex32Bytes && isHex(text):
		return KeyHex32
	case len(text) == 2*KeySecretBytes && isHex(text):
		return KeyHex64
	case len(text) == alnum25Chars && isBase62(text):
		return KeyAlnum25
	}
	return ""
}

// Format returns the key's format, or "" for the zero Key.
func (k Key) Format() KeyFormat {
	if k.HasSessionNumber() { // even before it has its number
		return KeyWS
	}
	return detectKeyFormat(k.text)
}

// user returns the user name in a KeyWS key, or "" for other formats.
func (k Key) user() string {
	if !k.HasSessionNumber() {
		return ""
	}
	name, _ := url.QueryUnescape(splitWSPrefixedKey(k.text).user)
	return name
}

// WithSessionNumber sets the session number of a KeyWS key. Other keys are returned unchanged.
func (k Key) WithSessionNumber(number uint64) Key {
	if !k.HasSessionNumber() {
		return k
	}
	parts := splitWSPrefixedKey(k.text)
	parts.number = strconv.FormatUint(number, 10)
	return newKey(parts.text())
}

// MatchesSessionNumber reports whether the key is valid for the session with that number, which is always true for
// formats without one. The number is not part of the hash, because it is known only after the login is applied, so
// every lookup must call this.
func (k Key) MatchesSessionNumber(number uint64) bool {
	return !k.HasSessionNumber() || number > 0 && splitWSPrefixedKey(k.text).number == strconv.FormatUint(number, 10)
}

// HasSessionNumber reports whether the key's format includes a session number, which MatchesSessionNumber must check.
func (k Key) HasSessionNumber() bool { return strings.HasPrefix(k.text, wsPrefix) }

// secret is the inverse of KeyFormat.encode.
func (k Key) secret() (s keySecret, err error) {
	malformed := errors.New("the key is malformed") // omits the cause, which could quote the key
	switch k.Format() {
	case KeyNative:
		raw, err := base64.RawURLEncoding.DecodeString(k.text[len(KeyPrefix):])
		if err != nil {
			return s, malformed
		}
		copy(s[:], raw)
	case KeyHex32, KeyHex64:
		if _, err := hex.Decode(s[:], []byte(k.text)); err != nil {
			return s, malformed
		}
	case KeyAlnum25:
		decodeBase62(k.text).FillBytes(s[:])
	case KeyWS:
		decodeBase62(splitWSPrefixedKey(k.text).auth).FillBytes(s[:])
	default:
		return s, malformed
	}
	return s, nil
}

func encodeNativeKey(secret keySecret) string {
	var raw [KeySecretBytes + keyChecksumBytes]byte
	copy(raw[:], secret[:])
	binary.BigEndian.PutUint32(raw[KeySecretBytes:], keyChecksum(secret[:]))
	return KeyPrefix + keyEncoding.EncodeToString(raw[:])
}

func isWellFormedNativeKey(text string) bool {
	if len(text) != keyTextBytes {
		return false
	}
	var raw [KeySecretBytes + keyChecksumBytes]byte
	var encoded [keyTextBytes - len(KeyPrefix)]byte // avoids a heap allocation
	copy(encoded[:], text[len(KeyPrefix):])
	if _, err := keyEncoding.Decode(raw[:], encoded[:]); err != nil {
		return false
	}
	return binary.BigEndian.Uint32(raw[KeySecretBytes:]) == keyChecksum(raw[:KeySecretBytes])
}

// wsPrefixedKeyParts are the colon-separated fields of a KeyWS key.
type wsPrefixedKeyParts struct{ user, number, auth string }

func (p wsPrefixedKeyParts) text() string { return wsPrefix + p.user + ":" + p.number + ":" + p.auth }

// splitWSPrefixedKey splits a KeyWS key that is known to be well formed, except possibly for its number.
func splitWSPrefixedKey(text string) (p wsPrefixedKeyParts) {
	rest := text[len(wsPrefix):]
	p.user, rest, _ = strings.Cut(rest, ":")
	p.number, p.auth, _ = strings.Cut(rest, ":")
	return p
}

// parseWSPrefixedKey accepts only the canonical encoding of a KeyWS key.
func parseWSPrefixedKey(text string) (wsPrefixedKeyParts, bool) {
	if len(text) > MaxKeyBytes {
		return wsPrefixedKeyParts{}, false
	}
	p := splitWSPrefixedKey(text)
	name, err := url.QueryUnescape(p.user)
	if err != nil || url.QueryEscape(name) != p.user || len(p.auth) != wsAuthChars || !isBase62(p.auth) {
		return p, false
	}
	folded, err := FoldUserName(name)
	if err != nil || folded != name {
		return p, false
	}
	n, err := strconv.ParseUint(p.number, 10, 64)
	return p, err == nil && n > 0 && strconv.FormatUint(n, 10) == p.number
}

func isHex(text string) bool { return strings.Trim(text, "0123456789abcdef") == "" }

func isBase62(text string) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case '0' <= c && c <= '9', 'A' <= c && c <= 'Z', 'a' <= c && c <= 'z':
		default:
			return false
		}
	}
	return true
}

// encodeBase62 returns the lowest base-62 digits of the secret. The result is uniform to one part in 2^107, because the
// secret has 256 bits and the result at most 149.
func encodeBase62(secret keySecret, digits int) string {
	n, base, digit := new(big.Int).SetBytes(secret[:]), big.NewInt(int64(len(base62))), new(big.Int)
	text := make([]byte, digits)
	for i := digits - 1; i >= 0; i-- {
		n.DivMod(n, base, digit)
		text[i] = base62[digit.Int64()]
	}
	return string(text)
}

// decodeBase62 is the inverse of encodeBase62.
func decodeBase62(text string) *big.Int {
	n, base := new(big.Int), big.NewInt(int64(len(base62)))
	for i := range len(text) {
		n.Mul(n, base)
		n.Add(n, big.NewInt(int64(strings.IndexByte(base62, text[i]))))
	}
	return n
}
