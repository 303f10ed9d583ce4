package appdb

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The value of a session key is one blob: a byte with the keyspace.Type, then the string, or the elements, each after
// its length as a varint. Snapshots have the blob itself, and the arena has it as a compress.Value.
const maxValueBlob = 1 + contract.MaxApplicationValueBytes

// unreadableBit in the first byte of a blob marks a session value that the application's framework profile could not
// parse.
const unreadableBit = 0x80

func blobValueType(firstByte byte) keyspace.Type { return keyspace.Type(firstByte &^ unreadableBit) }

func encodeValue(v keyspace.Value) []byte {
	blob := append(make([]byte, 0, v.Size()), byte(v.Type()))
	for element := range v.Elements() {
		if v.Type() != keyspace.TypeString {
			blob = binary.AppendUvarint(blob, uint64(len(element)))
		}
		blob = append(blob, element...)
	}
	return blob
}

// decodeValue copies a value out of a blob. It returns nil if the blob is malformed.
func decodeValue(blob []byte) keyspace.Value {
	if len(blob) == 0 || len(blob) > maxValueBlob {
		return nil
	}
	t, data := blobValueType(blob[0]), string(blob[1:])
	if t == keyspace.TypeString {
		return keyspace.String(data)
	}
	var elements []string
	for len(data) > 0 {
		length, n := binary.Uvarint(blob[len(blob)-len(data):])
		if n <= 0 || length > uint64(len(data)-n) {
			return nil
		}
		end := n + int(length)
		elements = append(elements, data[n:end])
		data = data[end:]
	}
	v, _ := keyspace.AppendElements(nil, t, elements)
	return v
}

// countElements returns the number of elements of a valid blob.
func countElements(blob []byte) (count int) {
	if blobValueType(blob[0]) == keyspace.TypeString {
		return 1
	}
	for data := blob[1:]; len(data) > 0; count++ {
		length, n := binary.Uvarint(data)
		data = data[n+int(length):]
	}
	return count
}

// isValidValue reports whether decodeValue accepts a blob.
func isValidValue(blob []byte) bool {
	if len(blob) == 0 || len(blob) > maxValueBlob {
		return false
	}
	return blobValueType(blob[0]) == keyspace.TypeString || decodeValue(blob) != nil
}

// ValueBytes returns the accounted size of a session key's value of the given length: what it occupies in the arena if
// it does not compress. That is the same on all nodes, and reveals nothing about the content.
func ValueBytes(length int) int64 { return mem.BlobSize(length + compress.MaxGrowth) }

// sessionOverhead is the accounted size of a session without its name and value: records, index entries and its user.
const sessionOverhead = 512

func sessionSize(nameLength, blobLength int) int64 {
	return sessionOverhead + int64(nameLength) + ValueBytes(blobLength)
}

// encodeNumbers returns a string value that holds numbers of 8 bytes each.
func encodeNumbers(numbers ...uint64) keyspace.String {
	var b []byte
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return keyspace.String(b)
}

// numberAt returns the i-th number that encodeNumbers has written. Missing bytes count as zeros.
func numberAt(value string, i int) uint64 {
	var padded [8]byte
	copy(padded[:], value[min(8*i, len(value)):])
	return binary.LittleEndian.Uint64(padded[:])
}
