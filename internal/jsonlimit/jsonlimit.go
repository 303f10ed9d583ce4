// Package jsonlimit bounds the work of parsing JSON that a library decodes before it verifies a signature.
package jsonlimit

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
)

const (
	// maxHeaderValues is ample for the 11 parameters of RFC 7515, section 4.1, with a key and a certificate chain.
	maxHeaderValues = 64
	// maxPayloadValues is ample for logout tokens and device proofs, which have about ten claims.
	maxPayloadValues = 256
	// Package strconv needs its slow decimal arithmetic for some numbers, whose cost grows with their digits and their
	// exponent. These limits allow every timestamp.
	maxNumberBytes    = 32
	maxExponentDigits = 2
)

// IsCheapToken is IsCheap for a JSON Web Token in compact serialization, with 64 values in its header, and 256 in its
// payload.
func IsCheapToken(token string) bool {
	header, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	return isCheapPart(header, maxHeaderValues) && isCheapPart(payload, maxPayloadValues)
}

func isCheapPart(encoded string, maxValues int) bool {
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	return err == nil && IsCheap(text, maxValues)
}

// IsCheap reports whether text is JSON with at most about maxValues values, and no number has more than 32 bytes or
// an exponent of more than two digits. Parsers spend far more time on each value than on its bytes.
func IsCheap(text []byte, maxValues int) bool {
	values := 0
	for _, separator := range []byte(",[{") {
		values += bytes.Count(text, []byte{separator})
	}
	return values <= maxValues && hasOnlyCheapNumbers(text)
}

func hasOnlyCheapNumbers(text []byte) bool {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for {
		token, err := d.ReadToken()
		if err != nil || (token.Kind() == '0' && !isCheapNumber(token.String())) {
			return false
		}
		if d.StackDepth() == 0 {
			_, err := d.ReadToken()
			return errors.Is(err, io.EOF)
		}
	}
}

func isCheapNumber(number string) bool {
	_, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	return len(number) <= maxNumberBytes && len(strings.TrimLeft(exponent, "+-0")) <= maxExponentDigits
}
