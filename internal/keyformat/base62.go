package keyformat

import (
	"math/big"
	"strings"
)

const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

func isBase62(text string) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case '0' <= c && c <= '9', 'A' <= c && c <= 'Z', 'a' <= c && c <= 'z':
		default:
			return false
		}
	}
	return true
}

// encodeBase62 returns the lowest base-62 digits of the secret. The result is uniform to one part in 2^107, because the
// secret has 256 bits and the result at most 149.
func encodeBase62(secret Secret, digits int) string {
	n := new(big.Int).SetBytes(secret[:])
	base := big.NewInt(int64(len(base62)))
	digit := new(big.Int)
	text := make([]byte, digits)
	for i := digits - 1; i >= 0; i-- {
		n.DivMod(n, base, digit)
		text[i] = base62[digit.Int64()]
	}
	return string(text)
}

// decodeBase62 is the inverse of encodeBase62.
func decodeBase62(text string) *big.Int {
	n, base := new(big.Int), big.NewInt(int64(len(base62)))
	for i := range len(text) {
		n.Mul(n, base)
		n.Add(n, big.NewInt(int64(strings.IndexByte(base62, text[i]))))
	}
	return n
}
