// Package keyformat converts between the secret of a session key and its text, in each format that session.KeyFormat
// documents. Nodes of different releases re-encode a key from its secret, so an encoding must never change.
package keyformat

import (
	"encoding/hex"
	"errors"
	"strings"
)

// The formats, named as in session.KeyFormat.
const (
	native  = "native"
	hex32   = "hex32"
	hex64   = "hex64"
	alnum25 = "alnum25"
	ws      = "ws"
)

const (
	hex32Bytes   = 16 // of a secret
	alnum25Chars = 25
)

// Secret is the random part of a key. Shorter formats use a prefix of it, or its value modulo their range.
type Secret [secretBytes]byte

const secretBytes = 32

// errMalformed has no cause, which could quote the key.
var errMalformed = errors.New("the key is malformed")

// Encode returns the text of a user's key, or false if the format is unknown. A key of the format "ws" still lacks its
// session number: see WithNumber.
func Encode(format string, secret Secret, user string) (text string, ok bool) {
	switch format {
	case native:
		return encodeNative(secret), true
	case hex32:
		return hex.EncodeToString(secret[:hex32Bytes]), true
	case hex64:
		return hex.EncodeToString(secret[:]), true
	case alnum25:
		return encodeBase62(secret, alnum25Chars), true
	case ws:
		return encodeWS(secret, user), true
	}
	return "", false
}

// Decode returns the secret of a result of Encode.
func Decode(text string) (secret Secret, err error) {
	if HasNumber(text) { // even before it has its number
		decodeBase62(splitWS(text).auth).FillBytes(secret[:])
		return secret, nil
	}
	switch Detect(text) {
	case native:
		secret, _ = decodeNative(text) // Detect has verified it
	case hex32, hex64:
		_, _ = hex.Decode(secret[:], []byte(text)) // the same
	case alnum25:
		decodeBase62(text).FillBytes(secret[:])
	default:
		return secret, errMalformed
	}
	return secret, nil
}

// Detect returns the format whose shape text has, or "" if none matches.
func Detect(text string) string {
	switch {
	case strings.HasPrefix(text, nativePrefix):
		if _, ok := decodeNative(text); ok {
			return native
		}
	case strings.HasPrefix(text, wsPrefix):
		if isCanonicalWS(text) {
			return ws
		}
	case len(text) == 2*hex32Bytes && isHex(text):
		return hex32
	case len(text) == 2*secretBytes && isHex(text):
		return hex64
	case len(text) == alnum25Chars && isBase62(text):
		return alnum25
	}
	return ""
}

func isHex(text string) bool { return strings.Trim(text, "0123456789abcdef") == "" }
