package encryption

import (
	"bytes"
	"crypto/rand"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
)

// An encrypted record is: magic, key ID, nonce, ciphertext, tag. The nonce has 192 random bits, so one key is safe for
// 2^80 records (draft-irtf-cfrg-xchacha-03, section 3.1), and servers need no shared counter.
//
// An unencrypted record is stored as it is. If it starts with the magic, the magic and a zero key ID precede it.
const (
	magic       = "\xffHE1"
	headerBytes = len(magic) + idBytes
	nonceEnd    = headerBytes + chacha20poly1305.NonceSizeX

	// Overhead is the maximum number of bytes that Seal adds.
	Overhead = nonceEnd + chacha20poly1305.Overhead
)

// Seal encrypts a record with the current key. position names where the record is stored and is authenticated: Open
// needs the same string, so a record cannot be moved. Without encryption the result may alias plaintext.
func (r Keyring) Seal(plaintext []byte, associatedData string) []byte {
	if !r.Enabled() {
		if bytes.HasPrefix(plaintext, []byte(magic)) {
			return slices.Concat([]byte(magic), make([]byte, idBytes), plaintext)
		}
		return plaintext
	}
	k := r.keys[0]
	record := make([]byte, nonceEnd, len(plaintext)+Overhead)
	copy(record[copy(record, magic):], k.id[:])
	_, _ = rand.Read(record[headerBytes:]) // never fails
	return k.aead.Seal(record, record[headerBytes:], plaintext, []byte(associatedData))
}

// Open authenticates and decrypts a record. The result may alias an unencrypted record. Errors: ErrKey,
// ErrUnencrypted, ErrCorrupt.
func (r Keyring) Open(record []byte, associatedData string) ([]byte, error) {
	id, body := cutHeader(record)
	i := slices.IndexFunc(r.keys, func(k *key) bool { return k.id == id && k.aead != nil })
	if i < 0 {
		if err := r.RequireKey(formatID(id)); err != nil {
			return nil, err
		}
		return body, nil
	}
	if len(record) < Overhead {
		return nil, ErrCorrupt
	}
	plaintext, err := r.keys[i].aead.Open(nil, record[headerBytes:nonceEnd], record[nonceEnd:], []byte(associatedData))
	if err != nil {
		return nil, ErrCorrupt
	}
	return plaintext, nil
}

// KeyID returns the ID of the key that a record names, or None.
func KeyID(record []byte) string {
	id, _ := cutHeader(record)
	return formatID(id)
}

func cutHeader(record []byte) (id [idBytes]byte, body []byte) {
	if len(record) < headerBytes || !bytes.HasPrefix(record, []byte(magic)) {
		return id, record
	}
	return [idBytes]byte(record[len(magic):]), record[headerBytes:]
}
