// Package compress converts session values to and from their stored form, which the log, snapshots, backups and memory
// all hold. Replicas account for its size, so the encoder and its dictionary are part of the log format: a change of
// either needs a new format level.
//
// A value is matched only against a fixed, public dictionary, never against itself. So text that an attacker puts into
// a session does not shrink when it equals a secret there, as it would in the CRIME attack. See
// docs/adr/0104-stored-form-of-session-values.md.
//
// All functions are safe for concurrent use.
package compress

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"sync"
)

// Value is the stored form of an original, whose first byte is a tag without compressedBit. It is either the original
// itself, or the tag with compressedBit, the original's length (2 bytes, little-endian) and a sequence of operations
// that produce the bytes after the tag.
type Value []byte

const (
	compressedBit = 0x40
	headerBytes   = 3

	// MaxBytes is the size of the largest original that is compressed. Larger ones are mostly the application's own data,
	// which the dictionary lacks.
	MaxBytes = 16 << 10
)

// An operation begins with a varint that holds its count times four, plus its kind.
const (
	opLiteral   = iota // count bytes follow
	opBase64           // 3 × count bytes follow, which stand for their encoding in standard Base64
	opBase64URL        // the same for the URL alphabet
	opCopy             // an offset follows (2 bytes, little-endian), from which count bytes of the dictionary are copied
	opKinds
)

// ErrMalformed means that Encode did not produce a Value.
var ErrMalformed = errors.New("the stored value is malformed")

// IsCompressed reports whether a Value that is not empty differs from its original.
func (v Value) IsCompressed() bool { return v[0]&compressedBit != 0 }

// HasValidHeader reports whether Tag and OriginalLen may be called. Decode can fail all the same.
func (v Value) HasValidHeader() bool {
	if len(v) == 0 || !v.IsCompressed() {
		return len(v) > 0
	}
	return len(v) > headerBytes && len(v) < v.OriginalLen() && v.OriginalLen() <= MaxBytes
}

// Tag returns the first byte of the original.
func (v Value) Tag() byte { return v[0] &^ compressedBit }

// OriginalLen returns the length of the original, including its tag.
func (v Value) OriginalLen() int {
	if !v.IsCompressed() {
		return len(v)
	}
	return int(binary.LittleEndian.Uint16(v[1:]))
}

// decodeBuffers holds the buffers in which Decode builds an original, so that it allocates only its result.
var decodeBuffers = sync.Pool{New: func() any { return new([MaxBytes]byte) }}

// Decode returns a copy of the original, or ErrMalformed.
func (v Value) Decode() (string, error) {
	if !v.HasValidHeader() {
		return "", ErrMalformed
	}
	if !v.IsCompressed() {
		return string(v), nil
	}
	buffer := decodeBuffers.Get().(*[MaxBytes]byte)
	defer decodeBuffers.Put(buffer)
	length := v.OriginalLen()
	buffer[0] = v.Tag()
	original := buffer[:1]
	for ops := []byte(v[headerBytes:]); len(ops) > 0; {
		head, n := binary.Uvarint(ops)
		if n <= 0 || head/opKinds > uint64(length-len(original)) {
			return "", ErrMalformed
		}
		var ok bool
		original, ops, ok = decodeOperation(original, ops[n:], head)
		if !ok || len(original) > length {
			return "", ErrMalformed
		}
	}
	if len(original) != length {
		return "", ErrMalformed
	}
	return string(original), nil
}

// decodeOperation appends the output of an operation to dst, and returns what follows the operation in src. head is its
// varint, which src no longer has.
func decodeOperation(dst, src []byte, head uint64) (output, rest []byte, ok bool) {
	kind, count := head%opKinds, int(head/opKinds)
	operandBytes := [opKinds]int{opLiteral: count, opBase64: 3 * count, opBase64URL: 3 * count, opCopy: 2}[kind]
	if operandBytes > len(src) {
		return nil, nil, false
	}
	operand, rest := src[:operandBytes], src[operandBytes:]
	switch kind {
	case opLiteral:
		return append(dst, operand...), rest, true
	case opBase64:
		return base64.RawStdEncoding.AppendEncode(dst, operand), rest, true
	case opBase64URL:
		return base64.RawURLEncoding.AppendEncode(dst, operand), rest, true
	}
	offset := int(binary.LittleEndian.Uint16(operand))
	if offset+count > len(dictionary) {
		return nil, nil, false
	}
	return append(dst, dictionary[offset:offset+count]...), rest, true
}
