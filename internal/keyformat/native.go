package keyformat

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
)

const (
	nativePrefix  = "hs_"
	checksumBytes = 4
	nativeChars   = (secretBytes + checksumBytes) * 4 / 3 // after the prefix
)

// nativeEncoding rejects stray bits in the last character, so each key has exactly one encoding.
var nativeEncoding = base64.RawURLEncoding.Strict()

func encodeNative(secret Secret) string {
	var raw [secretBytes + checksumBytes]byte
	copy(raw[:], secret[:])
	binary.BigEndian.PutUint32(raw[secretBytes:], checksum(secret[:]))
	return nativePrefix + nativeEncoding.EncodeToString(raw[:])
}

// decodeNative returns the secret of a text that has nativePrefix, and whether the text and its checksum are valid.
func decodeNative(text string) (Secret, bool) {
	if len(text) != len(nativePrefix)+nativeChars {
		return Secret{}, false
	}
	var raw [secretBytes + checksumBytes]byte
	var encoded [nativeChars]byte // avoids a heap allocation
	copy(encoded[:], text[len(nativePrefix):])
	if _, err := nativeEncoding.Decode(raw[:], encoded[:]); err != nil {
		return Secret{}, false
	}
	return Secret(raw[:secretBytes]), binary.BigEndian.Uint32(raw[secretBytes:]) == checksum(raw[:secretBytes])
}

func checksum(secret []byte) uint32 {
	return crc32.Checksum(secret, crc32.MakeTable(crc32.Castagnoli))
}
