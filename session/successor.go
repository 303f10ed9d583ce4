package session

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
)

// SealedKeyBytes is the size of a sealed key: its secret and the tag of AES-GCM.
const SealedKeyBytes = KeySecretBytes + 16

// successorLabel is the HKDF label for domain separation.
const successorLabel = "hydrastore session key successor v1"

var errNotSealed = errors.New("open successor: it was not sealed under this key")

// SealSuccessorKey encrypts the key that replaces k in a rotation, so that only the holder of k can decrypt it; the
// disk and the log are not enough.
//
// The cipher key is HKDF-SHA256(k) salted with the successor's hash. It encrypts a single plaintext, so the nonce can
// be zero. Only the successor's secret is sealed, so the successor must have the same format as k.
func (k Key) SealSuccessorKey(successor Key) ([]byte, error) {
	secret, err := successor.secret()
	if err != nil {
		return nil, fmt.Errorf("seal successor: %w", err)
	}
	aead, err := k.successorKeyCipher(successor.Hash())
	if err != nil {
		return nil, fmt.Errorf("seal successor: %w", err)
	}
	return aead.Seal(nil, make([]byte, aead.NonceSize()), secret[:], nil), nil
}

// OpenSuccessorKey decrypts the replacement key that SealSuccessorKey encrypted under k. hash is the replacement key's
// hash.
func (k Key) OpenSuccessorKey(sealed []byte, hash KeyHash) (Key, error) {
	aead, err := k.successorKeyCipher(hash)
	if err != nil {
		return Key{}, fmt.Errorf("open successor: %w", err)
	}
	secret, err := aead.Open(nil, make([]byte, aead.NonceSize()), sealed, nil)
	if err != nil || len(secret) != KeySecretBytes {
		return Key{}, errNotSealed
	}
	successor, err := k.Format().encode(k.user(), keySecret(secret))
	if err != nil || !successor.Hash().Equal(hash) {
		return Key{}, errNotSealed
	}
	return successor, nil
}

func (k Key) successorKeyCipher(successor KeyHash) (cipher.AEAD, error) {
	derived, err := hkdf.Key(sha256.New, []byte(k.textWithoutSessionNumber()), successor[:], successorLabel, sha256.Size)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
