package appdb

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// The value of a session key is one blob: a byte with the keyspace.Type, then the result of keyspace.AppendEncoded. Its
// stored form is a compress.Value of that blob.
const maxValueBlob = 1 + contract.MaxApplicationValueBytes

// unreadableBit in the first byte of a blob marks a session value that the application's framework profile could not
// parse.
const unreadableBit = 0x80

func blobValueType(firstByte byte) keyspace.Type { return keyspace.Type(firstByte &^ unreadableBit) }

func blobTag(t keyspace.Type, unreadable bool) byte {
	if unreadable {
		return byte(t) | unreadableBit
	}
	return byte(t)
}

// storedForm encodes and compresses a value that is not opaque.
func storedForm(v keyspace.Value, unreadable bool) compress.Value {
	blob := encodeValue(v)
	blob[0] = blobTag(v.Type(), unreadable)
	return compress.Encode(blob)
}

func encodeValue(v keyspace.Value) []byte {
	blob := append(make([]byte, 0, v.Size()), byte(v.Type()))
	return keyspace.AppendEncoded(blob, v)
}

// decodeValue returns the value of a blob, whose memory it shares, or nil if the blob is malformed.
func decodeValue(blob string) keyspace.Value {
	if len(blob) == 0 || len(blob) > maxValueBlob {
		return nil
	}
	v, _ := keyspace.Decode(blobValueType(blob[0]), blob[1:])
	return v
}

// isValidValue reports whether a stored form may enter the state. It neither decompresses nor builds anything, so that
// a restart is fast: a value that turns out to be malformed fails the commands that read it.
func isValidValue(v compress.Value) bool {
	return v.HasValidHeader() && len(v) <= maxValueBlob && blobValueType(v.Tag()).Valid()
}

const (
	// nameHeaderBytes bounds the fields that a session stores in one blob with its name, such as its TTL.
	nameHeaderBytes = 20
	// anonymousIndexBytes is the memory that an anonymous session takes instead of a user: its place in the order of
	// eviction, and its last access.
	anonymousIndexBytes = 56
)

// sessionSize returns what a session key counts against its application's quota. Each is charged as if it were its
// owner's only one, so that the quota covers the users, too. An account can be renamed, so it counts with the longest
// name.
func sessionSize(nameLength int, owner string, v compress.Value) int64 {
	size := budget.SessionRecordBytes + budget.UserRecordBytes + mem.BlobSize(nameHeaderBytes+nameLength)
	ownerLength := session.MaxUserNameBytes
	if username.IsAppUser(owner) {
		ownerLength = len(owner)
	}
	return size + mem.BlobSize(ownerLength) + mem.BlobSize(len(v))
}

// SessionKeyBytes returns what a session key counts against its application's quota, if its user's id is a UUID.
func SessionKeyBytes(name string, v keyspace.Value) int64 {
	return sessionSize(len(name), "realm/00000000-0000-0000-0000-000000000000", storedForm(v, false))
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
