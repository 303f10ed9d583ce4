package scan

import (
	"encoding/base64"
	"encoding/binary"
	"math"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// EncodeCursor encodes the position after which a list continues. It is opaque to clients.
func EncodeCursor(seq uint64) string {
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, seq))
}

// ParseCursor is the inverse of EncodeCursor; "" is the start. It returns contract.ErrInvalidCursor for any other text.
func ParseCursor(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) != 8 || binary.BigEndian.Uint64(raw) == math.MaxUint64 {
		return 0, contract.ErrInvalidCursor()
	}
	return binary.BigEndian.Uint64(raw), nil
}
