package auth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"

	"golang.org/x/crypto/argon2"
)

const (
	sealSaltBytes  = 16
	sealCheckBytes = 16
	sealKeyBytes   = 32
	sealNonceBytes = 12
)

// DefaultSealKeyArgon2Params returns the argon2id costs for deriving the key that encrypts attributes, which happens
// once at startup. They are the second recommended option of RFC 9106.
func DefaultSealKeyArgon2Params() Argon2Params {
	return Argon2Params{MemoryKiB: 64 << 10, Iterations: 3, Parallelism: 4}
}

// SealKeyParams holds the parameters for deriving a SealKey from a password. They are not secret: an attacker must
// still guess the password, at the argon2id cost in Params per guess.
type SealKeyParams struct {
	Salt   [sealSaltBytes]byte
	Params Argon2Params
	Check  [sealCheckBytes]byte // verifies the password
}

// SealKey encrypts and decrypts values. It is safe for concurrent use, and printing it does not reveal the key.
type SealKey struct{ secret []byte }

// String implements fmt.Stringer without revealing the key.
func (k *SealKey) String() string { return "seal key" }

// GoString keeps the secret out of %#v.
func (k *SealKey) GoString() string { return "auth.SealKey{}" }

// NewSealKey derives an encryption key from password with a new salt. It also returns the parameters with which other
// nodes derive the same key.
func NewSealKey(random io.Reader, password string, p Argon2Params) (*SealKey, SealKeyParams, error) {
	if random == nil {
		random = rand.Reader
	}
	r := SealKeyParams{Params: p}
	if _, err := io.ReadFull(random, r.Salt[:]); err != nil {
		return nil, r, fmt.Errorf("generate salt: %w", err)
	}
	k, check, err := r.derive(password)
	r.Check = check
	return k, r, err
}

// DeriveKey derives the key, or returns false if the password is wrong. It takes a fraction of a second.
func (p SealKeyParams) DeriveKey(password string) (*SealKey, bool) {
	k, check, err := p.derive(password)
	if err != nil || subtle.ConstantTimeCompare(check[:], p.Check[:]) != 1 {
		return nil, false
	}
	return k, true
}

func (p SealKeyParams) derive(password string) (*SealKey, [sealCheckBytes]byte, error) {
	var check [sealCheckBytes]byte
	if !p.Params.inRange() {
		return nil, check, fmt.Errorf("argon2id costs %+v of a seal key are out of bounds", p.Params)
	}
	k := &SealKey{
		secret: argon2.IDKey(
			[]byte(password),
			p.Salt[:],
			p.Params.Iterations,
			p.Params.MemoryKiB,
			p.Params.Parallelism,
			sealKeyBytes,
		),
	}
	derived, err := hkdf.Key(sha256.New, k.secret, nil, "hydrastore seal check", sealCheckBytes)
	copy(check[:], derived)
	return k, check, err
}

// Seal appends the nonce and ciphertext of value to dst. The result opens only with the same owner and name.
func (k *SealKey) Seal(dst []byte, random io.Reader, owner []byte, name string, value []byte) ([]byte, error) {
	box, err := k.aead(owner)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, sealNonceBytes)
	if _, err := io.ReadFull(random, nonce); err != nil {
		return nil, fmt.Errorf("generate nonce: %w", err)
	}
	return box.Seal(append(dst, nonce...), nonce, value, associatedData(owner, name)), nil
}

var errUnseal = errors.New("cannot open a sealed value: it is corrupt or belongs to another session")

// Open decrypts a value that Seal produced for the same owner and name.
func (k *SealKey) Open(sealed, owner []byte, name string) ([]byte, error) {
	box, err := k.aead(owner)
	if err != nil {
		return nil, err
	}
	if len(sealed) < sealNonceBytes {
		return nil, errUnseal
	}
	value, err := box.Open(nil, sealed[:sealNonceBytes], sealed[sealNonceBytes:], associatedData(owner, name))
	if err != nil {
		return nil, errUnseal
	}
	return value, nil
}

// aead returns a cipher with a per-owner key, so that random nonces need only be unique within one session.
func (k *SealKey) aead(owner []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, k.secret, owner, "hydrastore seal", sealKeyBytes)
	if err != nil {
		return nil, fmt.Errorf("derive session's seal key: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("use seal key: %w", err)
	}
	return cipher.NewGCM(block)
}

// associatedData binds a value to its owner and name. A session id has a fixed length, so the concatenation is
// unambiguous.
func associatedData(owner []byte, name string) []byte {
	return append(append([]byte(nil), owner...), name...)
}
