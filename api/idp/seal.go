package idp

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"strings"
)

// newAEAD returns AES-256-GCM under a key that is derived from the client secret. Every node has the secret, and it is
// in no log, snapshot or backup.
func newAEAD(i Issuer) (cipher.AEAD, error) {
	const keyBytes = 32
	info := "hydrastore oidc " + i.URL + " " + i.ClientID
	key, err := hkdf.Key(sha256.New, []byte(i.Login.ClientSecret()), nil, info, keyBytes)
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
	return c.aead.Seal(nil, nil, []byte(strings.Join(fields, fieldSeparator)), []byte(purpose))
}

// open is the inverse of seal. It returns false unless sealed is authentic and has that many fields.
func (c *Client) open(purpose string, sealed []byte, fields ...*string) bool {
	plain, err := c.aead.Open(nil, nil, sealed, []byte(purpose))
	values := strings.SplitN(string(plain), fieldSeparator, len(fields))
	if err != nil || len(values) != len(fields) {
		return false
	}
	for i, value := range values {
		*fields[i] = value
	}
	return true
}
