package storage

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft-wal/segment"
)

// A segment file of raft-wal has a header, and then frames (its segment/format.go). Each append ends with a commit
// frame, which holds the CRC-32C of all bytes since the previous one.
const (
	segmentHeaderBytes = 32
	frameHeaderBytes   = 8 // the type, three reserved bytes, and the length or checksum; also the alignment
)

// commitFramePrefix precedes the checksum of a commit frame.
var commitFramePrefix = []byte{segment.FrameCommit, 0, 0, 0}

// segmentBufferBytes is how much of a segment is read at once.
const segmentBufferBytes = 64 << 10

var errCorruptAppend = errors.New("acknowledged entries are corrupt")

// byteRange is a part of a file. It excludes end.
type byteRange struct{ start, end int64 }

// repairSegment makes the last complete append of a segment durable, and erases all that follows it. raft-wal does
// neither, so it would append behind a hole, or into the remains of an incomplete append.
func repairSegment(path string) (err error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	last, err := findLastAppend(bufio.NewReaderSize(file, segmentBufferBytes))
	isEnd := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	if err != nil && !isEnd {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if err := checkNoAppendAfter(file, last.end); err != nil {
		return fmt.Errorf("read %s after byte %d: %w", path, last.end, err)
	}
	// After a failed fsync, Linux keeps the pages in its cache, and writes them only if they are modified again.
	cached := io.NewSectionReader(file, last.start, last.end-last.start)
	if _, err := io.Copy(io.NewOffsetWriter(file, last.start), cached); err != nil {
		return err
	}
	if err := eraseFrom(file, last.end); err != nil {
		return err
	}
	return errors.Join(file.Sync(), syncDir(filepath.Dir(path)))
}

// findLastAppend returns the last complete append before an invalid frame or a read error, such as io.EOF. The range
// is empty if there is none.
func findLastAppend(r io.Reader) (last byteRange, err error) {
	checksum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	offset, err := io.CopyN(checksum, r, segmentHeaderBytes)
	if err != nil {
		return last, err
	}
	header := make([]byte, frameHeaderBytes)
	for {
		if _, err := io.ReadFull(r, header); err != nil {
			return last, err
		}
		offset += frameHeaderBytes
		kind, value := header[0], binary.LittleEndian.Uint32(header[4:])
		switch {
		case kind == segment.FrameInvalid || kind > segment.FrameCommit:
			return last, nil
		case kind != segment.FrameCommit:
			_, _ = checksum.Write(header) // never fails
			padded := (int64(value) + frameHeaderBytes - 1) / frameHeaderBytes * frameHeaderBytes
			if _, err := io.CopyN(checksum, r, padded); err != nil {
				return last, err
			}
			offset += padded
		case value == checksum.Sum32():
			last = byteRange{start: last.end, end: offset}
			checksum.Reset()
		default:
			return last, nil
		}
	}
}

// checkNoAppendAfter returns errCorruptAppend if a complete append follows the incomplete one at offset, which was
// therefore acknowledged. The frames' lengths may be damaged, so it tries all that looks like a commit frame.
// maskEntry keeps the data of clients from doing so.
func checkNoAppendAfter(file *os.File, offset int64) error {
	checksum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	return readChunks(file, offset, func(chunk []byte, _ int64) error {
		if !bytes.Contains(chunk, commitFramePrefix) { // as in all the preallocated space
			_, _ = checksum.Write(chunk)
			return nil
		}
		for header := range slices.Chunk(chunk, frameHeaderBytes) {
			if len(header) < frameHeaderBytes || !bytes.HasPrefix(header, commitFramePrefix) {
				_, _ = checksum.Write(header)
				continue
			}
			if sum := binary.LittleEndian.Uint32(header[4:]); sum != 0 && sum == checksum.Sum32() { // 0: of no bytes
				return errCorruptAppend
			}
			checksum.Reset()
		}
		return nil
	})
}

// eraseFrom zeroes a file from offset on. Unlike a truncation, that keeps the preallocated space.
func eraseFrom(file *os.File, offset int64) error {
	zeros := make([]byte, segmentBufferBytes)
	return readChunks(file, offset, func(chunk []byte, offset int64) error {
		if bytes.HasPrefix(zeros, chunk) {
			return nil
		}
		_, err := file.WriteAt(zeros[:len(chunk)], offset)
		return err
	})
}

// readChunks visits the rest of a file in chunks of segmentBufferBytes, and stops at the first error.
func readChunks(file *os.File, offset int64, visit func(chunk []byte, offset int64) error) error {
	chunk := make([]byte, segmentBufferBytes)
	for {
		n, err := file.ReadAt(chunk, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if n == 0 {
			return nil
		}
		if err := visit(chunk[:n], offset); err != nil {
			return err
		}
		offset += int64(n)
	}
}
