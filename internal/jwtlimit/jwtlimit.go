// Package jwtlimit bounds the work of parsing a JSON Web Token whose signature is not verified yet.
package jwtlimit

import (
	"bytes"
	"encoding/base64"
	"strings"
)

const (
	// maxHeaderValues is ample for the 11 parameters of RFC 7515, section 4.1, with a key and a certificate chain.
	maxHeaderValues = 64
	// maxPayloadValues is ample for logout tokens and device proofs, which have about ten claims.
	maxPayloadValues = 256
)

// HasFewValues reports whether a token in compact serialization has at most about 64 JSON values in its header, and 256
// in its payload. It validates nothing else. Parsers spend far more time on each value than on its bytes.
func HasFewValues(token string) bool {
	header, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	return hasAtMostValues(header, maxHeaderValues) && hasAtMostValues(payload, maxPayloadValues)
}

func hasAtMostValues(encoded string, limit int) bool {
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return false
	}
	values := 0
	for _, separator := range []byte(",[{") {
		values += bytes.Count(text, []byte{separator})
	}
	return values <= limit
}
