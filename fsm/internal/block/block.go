// Package block is the framing of snapshots:
//
//	header   magic (8 bytes) · version (uint32)
//	block    kind (1 byte) · length (uint32) · payload · CRC-32C of all that (uint32)
//
// Integers are little-endian. A payload holds whole records of one kind, each after its length as a varint. Kinds
// ascend. The last block is the trailer. Its payload is the CRC-32C of the checksums of all other blocks, which detects
// a missing, repeated or foreign block. A CRC-32C over the blocks themselves would not: a block that is followed by its
// own checksum leaves the same remainder whatever it holds.
package block

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	magic   = "HYDRAFSM"
	version = 7

	targetBytes = 256 << 10 // a block is flushed at this size
	maxBytes    = 9 << 20   // fits a hash field and its value at their limits
	headBytes   = 5
	sumBytes    = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Record is a protobuf message with a vtprotobuf codec.
type Record interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}

// Writer streams a snapshot. After an error it writes nothing more.
type Writer struct {
	w       io.Writer
	written int64
	sum     uint32 // of the blocks' checksums
	err     error
	kind    RecordKind
	buf     []byte
}

// NewWriter writes the header.
func NewWriter(w io.Writer) *Writer {
	b := &Writer{w: w, buf: make([]byte, headBytes, 4<<10)}
	b.write(binary.LittleEndian.AppendUint32([]byte(magic), version))
	return b
}

func (b *Writer) write(p []byte) {
	if b.err == nil {
		var n int
		n, b.err = b.w.Write(p)
		b.written += int64(n)
	}
}

// Write adds a record and does not retain it. Kinds must not descend. It returns false after an error, which Close
// reports.
func (b *Writer) Write(kind RecordKind, r Record) bool {
	if kind != b.kind || len(b.buf) >= targetBytes {
		b.flush()
		b.kind = kind
	}
	if b.err != nil {
		return false
	}
	size := r.SizeVT()
	b.buf = binary.AppendUvarint(b.buf, uint64(size))
	if len(b.buf)-headBytes+size > maxBytes { // Read would reject the snapshot, after it has replaced the log
		b.err = fmt.Errorf("a record of kind %v and %d bytes exceeds a snapshot's block", kind, size)
		return false
	}
	b.buf = slices.Grow(b.buf, size)[:len(b.buf)+size]
	_, b.err = r.MarshalToSizedBufferVT(b.buf[len(b.buf)-size:])
	return b.err == nil
}

// Written returns the bytes that have been passed on. It grows by whole blocks.
func (b *Writer) Written() int64 { return b.written }

func (b *Writer) flush() {
	if n := len(b.buf); n > headBytes {
		b.buf[0] = byte(b.kind)
		binary.LittleEndian.PutUint32(b.buf[1:], uint32(n-headBytes))
		b.buf = binary.LittleEndian.AppendUint32(b.buf, crc32.Checksum(b.buf, castagnoli))
		b.write(b.buf)
		b.sum = crc32.Update(b.sum, castagnoli, b.buf[n:])
	}
	b.buf = b.buf[:headBytes]
}

// Close writes the trailer, and returns the bytes written and the first error.
func (b *Writer) Close() (int64, error) {
	b.flush()
	b.kind, b.buf = trailer, binary.LittleEndian.AppendUint32(b.buf, b.sum)
	b.flush()
	return b.written, b.err
}

// Read calls visit for each record of a snapshot, and stops at the first error. A record is valid during the call only.
// Read consumes no byte after the trailer, and holds one block in memory. Records are visited before the trailer is
// verified, so the caller must discard them after an error.
func Read(r io.Reader, visit func(kind RecordKind, record []byte) error) error {
	b := reader{r: r}
	if err := b.readHeader(); err != nil {
		return err
	}
	for {
		payload, err := b.readBlock()
		if err != nil || b.kind == trailer {
			return err
		}
		for len(payload) > 0 {
			record, n := protowire.ConsumeBytes(payload)
			if n < 0 {
				return fmt.Errorf("snapshot is corrupt: a record of kind %v exceeds its block", b.kind)
			}
			if err := visit(b.kind, record); err != nil {
				return err
			}
			payload = payload[n:]
		}
	}
}

type reader struct {
	r    io.Reader
	sum  uint32     // of the blocks' checksums
	kind RecordKind // of the block in buf
	buf  []byte
}

// readIntoBuffer appends n bytes to buf. It reads in steps, so that a corrupt length allocates little.
func (b *reader) readIntoBuffer(n int) error {
	for n > 0 {
		step := min(n, 2*targetBytes)
		b.buf = slices.Grow(b.buf, step)[:len(b.buf)+step]
		switch _, err := io.ReadFull(b.r, b.buf[len(b.buf)-step:]); {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return errors.New("snapshot is truncated")
		case err != nil:
			return fmt.Errorf("read snapshot: %w", err)
		}
		n -= step
	}
	return nil
}

func (b *reader) readHeader() error {
	if err := b.readIntoBuffer(len(magic) + 4); err != nil {
		return err
	}
	if string(b.buf[:len(magic)]) != magic {
		return errors.New("not a Hydrastore snapshot")
	}
	if v := binary.LittleEndian.Uint32(b.buf[len(magic):]); v != version {
		return fmt.Errorf("snapshot has version %d, this release reads %d: install the release that wrote it", v, version)
	}
	return nil
}

// readBlock reads and verifies a block. The payload is valid until the following call.
func (b *reader) readBlock() (payload []byte, err error) {
	b.buf = b.buf[:0]
	if err := b.readIntoBuffer(headBytes); err != nil {
		return nil, err
	}
	kind, n := RecordKind(b.buf[0]), binary.LittleEndian.Uint32(b.buf[1:])
	if kind < b.kind || n == 0 || n > maxBytes {
		return nil, fmt.Errorf("snapshot is corrupt: a block of kind %v and %d bytes follows kind %v", kind, n, b.kind)
	}
	if err := b.readIntoBuffer(int(n) + sumBytes); err != nil {
		return nil, err
	}
	body, sum := b.buf[:headBytes+n], b.buf[headBytes+n:]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(sum) {
		return nil, fmt.Errorf("snapshot is corrupt: a block of kind %v fails its checksum", kind)
	}
	payload = body[headBytes:]
	if kind == trailer && (n != sumBytes || binary.LittleEndian.Uint32(payload) != b.sum) {
		return nil, errors.New("snapshot is corrupt: the trailer does not match the blocks")
	}
	b.kind, b.sum = kind, crc32.Update(b.sum, castagnoli, sum)
	return payload, nil
}
