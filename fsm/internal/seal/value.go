package seal

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// A sealed value is stored like an ordinary one. It starts with a byte that cannot start JSON, so other code needs no
// special case, and limits count its stored size.
const (
	mark       = 0
	keyIDBytes = 4
)

// Header returns the header of a value that is sealed with the given key. The nonce and ciphertext follow it.
func Header(keyID uint32) []byte { return binary.BigEndian.AppendUint32([]byte{mark}, keyID) }

// Split splits a sealed value into the ID of its key, and its nonce and ciphertext. ok is false if the value is in
// plaintext or too short.
func Split(value []byte) (keyID uint32, sealed []byte, ok bool) {
	if len(value) <= contract.SealOverheadBytes || value[0] != mark {
		return 0, nil, false
	}
	return binary.BigEndian.Uint32(value[1:]), value[1+keyIDBytes:], true
}

// IsSealed reports whether Split accepts a value.
func IsSealed(value []byte) bool {
	_, _, ok := Split(value)
	return ok
}

// IsPlaintext reports whether a value lacks the mark of a sealed one. A malformed value is neither sealed nor
// plaintext.
func IsPlaintext(value []byte) bool { return len(value) == 0 || value[0] != mark }
