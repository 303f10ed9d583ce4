package keyspace

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
	"strings"
)

const errStreamID Error = "ERR Invalid stream ID specified as stream command argument"

// StreamID identifies an entry of a stream: Unix milliseconds and a sequence number. No entry has the zero ID.
type StreamID struct{ millis, seq uint64 }

var maxStreamID = StreamID{math.MaxUint64, math.MaxUint64}

// streamIDBytes is the length of an encoded ID.
const streamIDBytes = 16

// ParseStreamID parses "MILLIS-SEQ", or "MILLIS" with the sequence number 0. The error is an [Error].
func ParseStreamID(s string) (StreamID, error) { return parsePartialStreamID(s, 0) }

func parsePartialStreamID(s string, defaultSeq uint64) (StreamID, error) {
	const maxBytes = 127 // as in Redis
	if len(s) > maxBytes {
		return StreamID{}, errStreamID
	}
	millisText, seqText, hasSeq := strings.Cut(s, "-")
	millis, err := parseStreamIDPart(millisText)
	if err != nil || !hasSeq {
		return StreamID{millis, defaultSeq}, err
	}
	seq, err := parseStreamIDPart(seqText)
	return StreamID{millis, seq}, err
}

// parseStreamIDPart accepts a plus sign and leading zeros, unlike ParseInt.
func parseStreamIDPart(s string) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(s, "+"), 10, 64)
	if err != nil {
		return 0, errStreamID
	}
	return n, nil
}

// parseStreamBound parses one end of a range, and returns the ID at that end which the range includes.
func parseStreamBound(s string, end headOrTail) (StreamID, error) {
	switch s {
	case "-":
		return StreamID{}, nil
	case "+":
		return maxStreamID, nil
	}
	outermost, inward := StreamID{}, StreamID.next
	if end == tail {
		outermost, inward = maxStreamID, StreamID.previous
	}
	text, exclusive := strings.CutPrefix(s, "(")
	id, err := parsePartialStreamID(text, outermost.seq)
	if err != nil || !exclusive {
		return id, err
	}
	if id = inward(id); id == outermost { // it has wrapped around
		return id, Error("ERR invalid " + end.pick("start", "end") + " ID for the interval")
	}
	return id, nil
}

// String returns "MILLIS-SEQ".
func (id StreamID) String() string {
	text := strconv.AppendUint(make([]byte, 0, 41), id.millis, 10)
	return string(strconv.AppendUint(append(text, '-'), id.seq, 10))
}

func (id StreamID) reply() Reply { return Bulk(id.String()) }

func (id StreamID) less(other StreamID) bool {
	return cmp.Or(cmp.Compare(id.millis, other.millis), cmp.Compare(id.seq, other.seq)) < 0
}

// next wraps around after maxStreamID.
func (id StreamID) next() StreamID {
	if id.seq == math.MaxUint64 {
		return StreamID{id.millis + 1, 0}
	}
	return StreamID{id.millis, id.seq + 1}
}

// previous wraps around before the zero ID.
func (id StreamID) previous() StreamID {
	if id.seq == 0 {
		return StreamID{id.millis - 1, math.MaxUint64}
	}
	return StreamID{id.millis, id.seq - 1}
}

func (id StreamID) appendEncoded(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.millis), id.seq)
}

// decodeStreamID reads the first streamIDBytes of s.
func decodeStreamID(s string) StreamID {
	b := []byte(s[:streamIDBytes])
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}
