// Package encryption encrypts data at rest: records with XChaCha20-Poly1305, and streams with age. ADR 28 explains
// the design.
package encryption

import (
	"cmp"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/chacha20poly1305"
)

const (
	// None stands for "unencrypted" in a list of keys, and is its own key ID. Turning encryption on or off is a
	// rotation from or to None.
	None = "none"
	// MaxKeys is the maximum length of a list of keys.
	MaxKeys = 64

	keyBytes = 32
	idBytes  = 8
)

// Errors of decryption. Test with errors.Is.
var (
	ErrKey = errors.New("wrong or missing encryption key")
	// ErrUnencrypted means that the data is unencrypted and the keyring does not list None. Such data is rejected because
	// it can be forged without a key.
	ErrUnencrypted = errors.New(`the data is not encrypted: if you trust it, add the line "` + None +
		`" at the end of encryption.keys_file and restart the node`)
	ErrCorrupt = errors.New("the encrypted data is corrupt, truncated or forged")
)

// Keyring is a list of keys. The first, the current key, encrypts; all decrypt. The zero value holds only None.
// A Keyring is immutable and safe for concurrent use.
type Keyring struct{ keys []*key }

// key is one encryption key. The zero value stands for None (no encryption).
type key struct {
	id   [idBytes]byte
	text string
	aead cipher.AEAD
}

// NewKey returns a random key: 32 bytes in standard base64.
func NewKey() string {
	secret := make([]byte, keyBytes)
	_, _ = rand.Read(secret) // never fails
	return base64.StdEncoding.EncodeToString(secret)
}

// ParseKeyring reads one key, or None, from each line. It skips empty lines and those that start with #. Errors contain
// no keys.
func ParseKeyring(lines ...string) (Keyring, error) {
	var r Keyring
	for i, line := range lines {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		k, err := parseKey(line)
		if err != nil {
			return Keyring{}, fmt.Errorf("line %d: %w", i+1, err)
		}
		r.keys = append(r.keys, k)
	}
	if len(r.keys) == 0 || len(r.keys) > MaxKeys {
		return Keyring{}, fmt.Errorf("found %d keys, need 1 to %d", len(r.keys), MaxKeys)
	}
	return r, nil
}

func parseKey(text string) (*key, error) {
	if text == None {
		return &key{}, nil
	}
	secret, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || len(secret) != keyBytes {
		return nil, fmt.Errorf("a key must be %d bytes in base64, as `hydrastore encryption init` generates it", keyBytes)
	}
	derived, err := hkdf.Key(sha256.New, secret, nil, "hydrastore records 1", idBytes+chacha20poly1305.KeySize)
	if err != nil {
		return nil, fmt.Errorf("derive key: %w", err)
	}
	aead, err := chacha20poly1305.NewX(derived[idBytes:])
	if err != nil {
		return nil, fmt.Errorf("derive key: %w", err)
	}
	return &key{id: [idBytes]byte(derived), text: base64.StdEncoding.EncodeToString(secret), aead: aead}, nil
}

// Enabled reports whether new data is encrypted.
func (r Keyring) Enabled() bool { return len(r.keys) > 0 && r.keys[0].aead != nil }

// IsEmpty reports whether the keyring has no keys. It then opens only unencrypted data.
func (r Keyring) IsEmpty() bool { return len(r.keys) == 0 }

// ID identifies the current key by 16 hexadecimal digits, or is None. It is not secret.
func (r Keyring) ID() string {
	if !r.Enabled() {
		return None
	}
	return formatID(r.keys[0].id)
}

// String lists the key IDs.
func (r Keyring) String() string {
	ids := make([]string, len(r.keys))
	for i, k := range r.keys {
		ids[i] = formatID(k.id)
	}
	return cmp.Or(strings.Join(ids, ", "), None)
}

// RequireKey returns ErrKey, or ErrUnencrypted for None, unless the keyring has the key with this ID.
func (r Keyring) RequireKey(id string) error {
	switch {
	case id == r.ID(), slices.ContainsFunc(r.keys, func(k *key) bool { return formatID(k.id) == id }):
		return nil
	case id == None:
		return ErrUnencrypted
	}
	return r.missingKeyError(fmt.Sprintf("key %.16q", id))
}

func (r Keyring) missingKeyError(name string) error {
	return fmt.Errorf("%w: the data is encrypted with %s (configured: %s): add that key to encryption.keys_file",
		ErrKey, name, r)
}

func formatID(id [idBytes]byte) string {
	if id == [idBytes]byte{} {
		return None
	}
	return hex.EncodeToString(id[:])
}
