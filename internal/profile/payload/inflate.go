package payload

import (
	"compress/gzip"
	"encoding/binary"
	"hash/adler32"
	"hash/crc32"
	"io"
	"strings"

	"github.com/klauspost/compress/flate"
)

// What decompression is charged, in bytes of a Budget. Each block can have its own Huffman tables, so neither input nor
// output bounds the time. No reader for zlib or gzip reports blocks, so this file checks their framing.
const (
	// windowBytes stands for the decompressor's state and its first freeBlocks. The state can take a few times as much,
	// but only one is in use at a time.
	windowBytes = 48 << 10
	freeBlocks  = 2
	blockBytes  = 8 << 10
	// outputCopies is the number of buffers while the output grows.
	outputCopies = 2
)

// decodeZlib reads RFC 1950, without a preset dictionary.
func decodeZlib(s *inputCursor) any {
	const fixedBits, deflateWithoutDictionary, checkDivisor = 0x8f20, 0x0800, 31
	in := strings.NewReader(s.takeRest())
	var header uint16
	err := binary.Read(in, binary.BigEndian, &header)
	if err != nil || header&fixedBits != deflateWithoutDictionary || header%checkDivisor != 0 {
		return UnreadableValue{}
	}
	var out strings.Builder
	sum := adler32.New()
	if !s.inflate(io.MultiWriter(&out, sum), in) {
		return UnreadableValue{}
	}
	var trailer uint32
	if err := binary.Read(in, binary.BigEndian, &trailer); err != nil || trailer != sum.Sum32() {
		return UnreadableValue{}
	}
	return out.String()
}

// decodeGzip reads the members of RFC 1952.
func decodeGzip(s *inputCursor) any {
	in := strings.NewReader(s.takeRest())
	var out strings.Builder
	for s.inflateGzipMember(&out, in) {
		if in.Len() == 0 {
			return out.String()
		}
	}
	return UnreadableValue{}
}

func (r *Reader) inflateGzipMember(out *strings.Builder, in *strings.Reader) bool {
	if _, err := gzip.NewReader(in); err != nil { // reads exactly the header from an io.ByteReader
		return false
	}
	sum, start := crc32.NewIEEE(), out.Len()
	if !r.inflate(io.MultiWriter(out, sum), in) {
		return false
	}
	var trailer struct{ Checksum, Size uint32 }
	err := binary.Read(in, binary.LittleEndian, &trailer)
	return err == nil && trailer.Checksum == sum.Sum32() && trailer.Size == uint32(out.Len()-start)
}

// inflate decompresses one stream of RFC 1951, and leaves in at its end. It reports whether the stream was valid and
// within the limits.
func (r *Reader) inflate(out io.Writer, in *strings.Reader) bool {
	blocks := 0
	chargeBlock := func(flate.InflateCheckpoint) {
		blocks++
		if blocks > freeBlocks && !r.budget.charge(blockBytes) {
			in.Reset("") // the next block fails
		}
	}
	unbuffered := struct{ flate.Reader }{in} // the library may read ahead in a type that it knows
	plain := flate.NewReaderOpts(unbuffered, flate.WithEobCallback(chargeBlock))
	limit := min(maxInflatedBytes-r.inflated, r.budget.Remaining()/outputCopies)
	n, err := io.CopyBuffer(out, io.LimitReader(plain, int64(limit+1)), make([]byte, 4096))
	r.inflated += int(n)
	if !r.budget.charge(windowBytes+outputCopies*int(n)) || err != nil || r.inflated > maxInflatedBytes {
		return false
	}
	r.work += workPerByte * int(n)
	return true
}
