// Package compress converts session values to and from the form that they have in memory. That form depends on the
// version of the compression library, so it must never reach a snapshot, a result or the accounted bytes. See
// docs/adr/0104-compression-of-session-values-in-memory.md.
//
// All functions are safe for concurrent use.
package compress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/huff0"
	"github.com/klauspost/compress/s2"
)

// Value is an encoded value. Its first byte is one of these formats, and its second byte is the first of the original,
// which holds the value's type.
type Value []byte

const (
	formatRaw     = iota // the rest of the original follows
	formatS2             // the original's length (2 bytes) and an S2 block of the whole original follow
	formatHuffman        // the original's length, the S2 block's length (2 bytes each) and the Huffman-coded block follow
)

// MaxGrowth is the most bytes by which a Value exceeds the original.
const MaxGrowth = 1

const (
	// MaxBytes is the size of the largest value that is compressed. It bounds how much the content of a value can affect
	// the duration of a request.
	MaxBytes = 16 << 10
	// A stage is used only if it saves this many bytes, because every read must reverse it.
	minS2Saving      = 32
	minHuffmanSaving = 64
)

var s2Dictionary = s2.MakeDict([]byte(dictionary), nil)

// Encode encodes a value that is not empty.
func Encode(original []byte) Value {
	if len(original) > minS2Saving && len(original) <= MaxBytes {
		block := s2Dictionary.Encode(nil, original)
		header := binary.LittleEndian.AppendUint16([]byte{formatS2, original[0]}, uint16(len(original)))
		coder := huffmanEncoders.Get().(*huff0.Scratch)
		defer huffmanEncoders.Put(coder)
		// An error means that the code does not shorten the block.
		if coded, _, err := huff0.Compress4X(block, coder); err == nil && len(coded) <= len(block)-minHuffmanSaving {
			header[0] = formatHuffman
			return slices.Concat(binary.LittleEndian.AppendUint16(header, uint16(len(block))), coded)
		}
		if len(block) <= len(original)-minS2Saving {
			return slices.Concat(header, block)
		}
	}
	return slices.Concat([]byte{formatRaw}, original)
}

// FirstByte returns the first byte of the original.
func (v Value) FirstByte() byte { return v[1] }

// OriginalLen returns the length of the original.
func (v Value) OriginalLen() int {
	if v[0] == formatRaw {
		return len(v) - 1
	}
	return int(binary.LittleEndian.Uint16(v[2:]))
}

// Decode returns the original, which may share memory with v. It panics if Encode did not produce v.
func (v Value) Decode() []byte {
	if v[0] == formatRaw {
		return v[1:]
	}
	var huffmanErr error
	block := []byte(v[4:])
	if v[0] == formatHuffman {
		block, huffmanErr = huffmanDecoder().Decompress4X(make([]byte, binary.LittleEndian.Uint16(block)), block[2:])
	}
	original, err := s2Dictionary.Decode(nil, block)
	mustSucceed(errors.Join(huffmanErr, err))
	return original
}

// newHuffmanEncoder returns an encoder with a fixed code for tokens: about 6 bits for a character of either Base64
// alphabet, and 11 for any other byte. S2 cannot shorten random tokens, and building a code for each value would take
// several times as long as using this one.
func newHuffmanEncoder() *huff0.Scratch {
	var weights [256]uint32
	for i := range weights {
		weights[i] = 1
	}
	for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789" {
		weights[c] = 64
	}
	for _, c := range "+/-_" {
		weights[c] = 32
	}
	coder := &huff0.Scratch{Reuse: huff0.ReusePolicyMust}
	mustSucceed(coder.BuildCTable(&weights))
	return coder
}

var huffmanEncoders = sync.Pool{New: func() any { return newHuffmanEncoder() }}

var huffmanDecoder = sync.OnceValue(func() *huff0.Decoder {
	table, err := newHuffmanEncoder().AppendTable(nil)
	mustSucceed(err)
	coder, _, err := huff0.ReadTable(table, nil)
	mustSucceed(err)
	return coder.Decoder()
})

// mustSucceed panics on an error that no input can cause.
func mustSucceed(err error) {
	if err != nil {
		panic(fmt.Errorf("compress: %w", err))
	}
}
