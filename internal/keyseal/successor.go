// Package keyseal encrypts the successor of a rotated session key under the old key, so that every holder of the old
// key receives the same successor although no node stores it.
package keyseal

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/hydrastore/hydrastore/internal/keyformat"
	"github.com/hydrastore/hydrastore/session"
)

// SuccessorBytes is the size of a sealed key: its secret and the tag of AES-GCM.
const SuccessorBytes = session.KeySecretBytes + 16

// successorLabel is the HKDF label for domain separation.
const successorLabel = "hydrastore session key successor v1"

var errNotSealed = errors.New("open successor: it was not sealed under this key")

// NewSuccessor generates the key that replaces k on rotation. It keeps the format, which the client expects.
func NewSuccessor(k session.Key, random io.Reader) (session.Key, error) {
	return session.NewKeyFor(keyformat.User(k.Reveal()), k.Format(), random)
}

// SealSuccessor encrypts the key that replaces k in a rotation, so that only the holder of k can decrypt it; the
// disk and the log are not enough.
//
// The cipher key is HKDF-SHA256(k) salted with the successor's hash. It encrypts a single plaintext, so the nonce can
// be zero. Only the successor's secret is sealed, so the successor must have the same format as k.
func SealSuccessor(k session.Key, successor session.Key) ([]byte, error) {
	secret, err := keyformat.Decode(successor.Reveal())
	if err != nil {
		return nil, fmt.Errorf("seal successor: %w", err)
	}
	aead, err := successorCipher(k, successor.Hash())
	if err != nil {
		return nil, fmt.Errorf("seal successor: %w", err)
	}
	return aead.Seal(nil, make([]byte, aead.NonceSize()), secret[:], nil), nil
}

// OpenSuccessor decrypts the replacement key that SealSuccessor encrypted under k. hash is the replacement key's
// hash.
func OpenSuccessor(k session.Key, sealed []byte, hash session.KeyHash) (session.Key, error) {
	aead, err := successorCipher(k, hash)
	if err != nil {
		return session.Key{}, fmt.Errorf("open successor: %w", err)
	}
	secret, err := aead.Open(nil, make([]byte, aead.NonceSize()), sealed, nil)
	if err != nil || len(secret) != session.KeySecretBytes {
		return session.Key{}, errNotSealed
	}
	successor, err := NewSuccessor(k, bytes.NewReader(secret))
	if err != nil || !successor.Hash().Equal(hash) {
		return session.Key{}, errNotSealed
	}
	return successor, nil
}

func successorCipher(k session.Key, successor session.KeyHash) (cipher.AEAD, error) {
	text := keyformat.WithoutNumber(k.Reveal())
	derived, err := hkdf.Key(sha256.New, []byte(text), successor[:], successorLabel, sha256.Size)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
