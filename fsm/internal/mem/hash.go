package mem

import (
	"encoding/binary"
	"math/bits"
)

// Hasher maps keys to hash table positions and treap priorities. Its seed makes them unpredictable for an attacker who
// picks user names, addresses or an order of use. No stored or replicated data depends on it.
type Hasher uint64

// Odd constants from the digits of the golden ratio and of sqrt(2).
const (
	hashMul1 = 0x9e3779b97f4a7c15
	hashMul2 = 0x6a09e667f3bcc909
)

func multiplyMix(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

// HashRandomBytes hashes a value that is already random, such as a key hash or an id. Eight bytes suffice.
func (h Hasher) HashRandomBytes(b []byte) uint64 {
	return multiplyMix(binary.LittleEndian.Uint64(b)^uint64(h), hashMul1)
}

// HashUntrusted hashes a value that a client may choose.
func (h Hasher) HashUntrusted(b []byte) uint64 {
	sum := multiplyMix(uint64(h)^hashMul2, uint64(len(b))^hashMul1)
	for len(b) >= 8 {
		sum = multiplyMix(binary.LittleEndian.Uint64(b)^uint64(h)^hashMul1, sum^hashMul2)
		b = b[8:]
	}
	var tail [8]byte
	copy(tail[:], b)
	return multiplyMix(binary.LittleEndian.Uint64(tail[:])^uint64(h)^hashMul1, sum^hashMul2)
}
