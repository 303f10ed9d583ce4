package idp

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"strings"
)

// deriveKeys returns the keys of the current and the previous client secrets, in that order.
func deriveKeys(i Issuer) (keys []cipher.AEAD, _ error) {
	for _, secret := range append([]func() string{i.Login.ClientSecret}, i.Login.PreviousClientSecrets...) {
		key, err := newAEAD(i, secret())
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// newAEAD returns AES-256-GCM under a key that is derived from a client secret. Every node has the secret, and it is
// in no log, snapshot or backup.
func newAEAD(i Issuer, secret string) (cipher.AEAD, error) {
	const keyBytes = 32
	info := "hydrastore oidc " + i.URL + " " + i.ClientID
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, info, keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// fieldSeparator joins the fields of a sealed value. Only the last field may contain it.
const fieldSeparator = "\x00"

// seal encrypts fields. open succeeds only for the same purpose.
func (c *Client) seal(purpose string, fields ...string) []byte {
	return c.keys[0].Seal(nil, nil, []byte(strings.Join(fields, fieldSeparator)), []byte(purpose))
}

// open is the inverse of seal. It returns false unless sealed is authentic and has that many fields.
func (c *Client) open(purpose string, sealed []byte, fields ...*string) bool {
	var plain []byte
	var err error
	for _, key := range c.keys {
		if plain, err = key.Open(nil, nil, sealed, []byte(purpose)); err == nil {
			break
		}
	}
	values := strings.SplitN(string(plain), fieldSeparator, len(fields))
	if err != nil || len(values) != len(fields) {
		return false
	}
	for i, value := range values {
		*fields[i] = value
	}
	return true
}
