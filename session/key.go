package session

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/hydrastore/hydrastore/internal/keyformat"
)

const (
	// KeyPrefix starts every native session key, so that secret scanners can find leaked keys.
	KeyPrefix = "hs_"
	// KeySecretBytes is the entropy of a native key: 256 bits, twice what OWASP requires of a session identifier. Every
	// other format has at least 128 bits.
	KeySecretBytes = 32
	// MaxKeyBytes is the maximum key length: a KeyWS key with a fully escaped user name and the largest session number.
	MaxKeyBytes = keyformat.MaxBytes
)

// hashEncoding rejects stray bits in the last character, so each hash has exactly one encoding.
var hashEncoding = base64.RawURLEncoding.Strict()

// Key is the secret that a client presents. The zero Key means "none presented".
//
// A Key prints as "hs_[redacted]", or as its format's name and "[redacted]", through fmt, slog and encoding/json; only
// Reveal gives its text.
type Key struct {
	text string
	hash KeyHash // cached, because a request needs it several times
}

func newKey(text string) Key {
	k := Key{text: text}
	var buf [128]byte // fits all common keys
	k.hash = sha256.Sum256(append(buf[:0], keyformat.WithoutNumber(text)...))
	return k
}

// KeyHash is the SHA-256 of a key's text, excluding the session number of a KeyWS key. The log, snapshots and memory
// store only this hash.
type KeyHash [sha256.Size]byte

// NewKey generates a native key from random, which must be a cryptographic source (crypto/rand.Reader).
func NewKey(random io.Reader) (Key, error) { return NewKeyFor("", KeyNative, random) }

// NewKeyFor generates a key in the given format for a folded user name. If the format includes the session number,
// complete the key with WithSessionNumber.
func NewKeyFor(user string, format KeyFormat, random io.Reader) (Key, error) {
	var secret keyformat.Secret
	if _, err := io.ReadFull(random, secret[:]); err != nil {
		return Key{}, fmt.Errorf("generate session key: %w", err)
	}
	text, ok := keyformat.Encode(string(format), secret, user)
	if !ok {
		return Key{}, Invalid("key_format", "is unknown")
	}
	return newKey(text), nil
}

// ParseKey parses a key of any format. It rejects malformed input by shape, and native keys also by checksum, before
// any lookup. The error is the same as for an unknown key, so an attacker learns nothing.
func ParseKey(text string) (Key, error) {
	if keyformat.Detect(text) == "" {
		return Key{}, ErrUnauthenticated()
	}
	return newKey(text), nil
}

// Hash returns the value that is stored and looked up instead of the key. The hash of the zero Key matches no session.
func (k Key) Hash() KeyHash {
	if k.IsZero() {
		return sha256.Sum256(nil)
	}
	return k.hash
}

// IsZero reports whether no key was presented.
func (k Key) IsZero() bool { return k.text == "" }

// Reveal returns the secret text. Use it only in the response that issues the key, and to present the key.
func (k Key) Reveal() string { return k.text }

// String keeps the secret out of every %v and %s.
func (k Key) String() string {
	switch format := k.Format(); {
	case k.IsZero():
		return "(no key)"
	case format == KeyNative:
		return KeyPrefix + "[redacted]"
	default:
		return string(format) + ":[redacted]"
	}
}

// GoString keeps the secret out of %#v.
func (k Key) GoString() string { return "session.Key{" + k.String() + "}" }

// MarshalText keeps the secret out of accidental encodings.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// LogValue keeps the secret out of structured logs.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.String()) }

// Equal compares in constant time.
func (h KeyHash) Equal(o KeyHash) bool { return subtle.ConstantTimeCompare(h[:], o[:]) == 1 }

// IsZero reports whether the hash is unset.
func (h KeyHash) IsZero() bool { return h == KeyHash{} }

// MarshalText encodes the hash in base64.
func (h KeyHash) MarshalText() ([]byte, error) { return hashEncoding.AppendEncode(nil, h[:]), nil }

// UnmarshalText reads what MarshalText writes.
func (h *KeyHash) UnmarshalText(text []byte) error {
	if hashEncoding.DecodedLen(len(text)) != len(h) {
		return fmt.Errorf("a key's hash has %d characters, this has %d", hashEncoding.EncodedLen(len(h)), len(text))
	}
	if _, err := hashEncoding.Decode(h[:], text); err != nil {
		return errors.New("a key's hash is base64")
	}
	return nil
}
