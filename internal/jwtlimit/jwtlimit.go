// Package jwtlimit bounds the work of parsing a JSON Web Token whose signature is not verified yet.
package jwtlimit

import (
	"bytes"
	"encoding/base64"
	"strings"
)

// maxHeaderValues is ample for the 11 parameters of RFC 7515, section 4.1, with a key and a certificate chain.
const maxHeaderValues = 64

// HasSmallHeader reports whether a token in compact serialization has a header of at most about 64 JSON values. It
// validates nothing else. Parsers spend far more time on each value than on its bytes.
func HasSmallHeader(token string) bool {
	encoded, _, _ := strings.Cut(token, ".")
	header, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return false
	}
	values := 0
	for _, separator := range []byte(",[{") {
		values += bytes.Count(header, []byte{separator})
	}
	return values <= maxHeaderValues
}
