package tlslimit

import "encoding/binary"

const (
	// headerBytes is the size of a record's header, which ends with the length of its payload (RFC 8446, section 5.1).
	headerBytes = 5
	// readAheadBytes bounds what one read takes beyond the current record. That is at most 47 encrypted records.
	readAheadBytes = 1 << 10
	// recordsPerTurn is small because every open connection can send that many records without a turn, and a record
	// can cost key derivations and a reply.
	recordsPerTurn = 8
)

// recordCounter finds the boundaries of records in a TLS stream. The zero value is at the start of a stream.
type recordCounter struct {
	header       [headerBytes]byte
	headerFilled int
	payloadLeft  int // of the record whose header was last completed
}

// count consumes the next bytes of the stream, and returns the number of headers that they complete.
func (r *recordCounter) count(input []byte) (records int) {
	for {
		skipped := min(r.payloadLeft, len(input))
		r.payloadLeft -= skipped
		input = input[skipped:]

		copied := copy(r.header[r.headerFilled:], input)
		r.headerFilled += copied
		input = input[copied:]
		if r.headerFilled < headerBytes {
			return records
		}
		r.headerFilled = 0
		r.payloadLeft = int(binary.BigEndian.Uint16(r.header[headerBytes-2:]))
		records++
	}
}
