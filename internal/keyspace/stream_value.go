package keyspace

import (
	"encoding/binary"
	"errors"
	"iter"
	"math/bits"
)

// StreamHeader is the state of a stream besides its entries. It outlives them: an empty stream is still a key.
type StreamHeader struct {
	LastID       StreamID // new entries must have a greater ID
	MaxDeletedID StreamID // the greatest ID that XDEL has removed
	EntriesAdded uint64   // since the key was created
}

const streamHeaderBytes = 2*streamIDBytes + 8

// Element returns the first of a stream's [Value.Elements].
func (h StreamHeader) Element() string {
	b := h.MaxDeletedID.appendEncoded(h.LastID.appendEncoded(make([]byte, 0, streamHeaderBytes)))
	return string(binary.BigEndian.AppendUint64(b, h.EntriesAdded))
}

func decodeStreamHeader(element string) (StreamHeader, error) {
	if len(element) != streamHeaderBytes {
		return StreamHeader{}, errors.New("malformed header")
	}
	return StreamHeader{
		LastID: decodeStreamID(element), MaxDeletedID: decodeStreamID(element[streamIDBytes:]),
		EntriesAdded: binary.BigEndian.Uint64([]byte(element[2*streamIDBytes:])),
	}, nil
}

// StreamEntryElement returns an entry in the form in which a stream stores it and [Value.Elements] yields it: the ID,
// then the alternating fields and values, each after its length as a varint.
func StreamEntryElement(id StreamID, fields []string) string {
	b := id.appendEncoded(make([]byte, 0, streamEntryBytes(fields)))
	for _, field := range fields {
		b = append(binary.AppendUvarint(b, uint64(len(field))), field...)
	}
	return string(b)
}

// streamEntryBytes returns the length of [StreamEntryElement].
func streamEntryBytes(fields []string) int {
	bytes := streamIDBytes
	for _, field := range fields {
		varintBytes := (bits.Len(uint(len(field))|1) + 6) / 7
		bytes += varintBytes + len(field)
	}
	return bytes
}

// countStreamFields returns the number of fields and values of an entry, or 0 if it is malformed.
func countStreamFields(entry string) (n int) {
	for rest := entry[min(streamIDBytes, len(entry)):]; rest != ""; n++ {
		// Most lengths have one byte. Without this shortcut, empty fields would take several times their BuildCost.
		if length := int(rest[0]); length < 0x80 && length < len(rest) {
			rest = rest[1+length:]
			continue
		}
		var ok bool
		if _, rest, ok = cutEncoded(rest); !ok {
			return 0
		}
	}
	return n
}

// stream keeps each entry as one string, so that it knows its size after a trim without visiting them. It is not a
// collection, because it may be empty.
type stream struct {
	StreamHeader
	entries streamEntries
}

func (stream) Type() Type { return TypeStream }

func (s stream) Size() int {
	return streamOverhead + treeOverhead + s.entries.len()*itemOverhead + s.entries.bytes()
}

func (s stream) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		if yield(s.Element()) {
			s.entries.walk(yield)
		}
	}
}

func appendToStream(v Value, elements []string) (_ Value, err error) {
	s := castValueOrEmpty[stream](v)
	if v == nil {
		if s.StreamHeader, err = decodeStreamHeader(elements[0]); err != nil {
			return nil, err
		}
		elements = elements[1:]
	}
	previous := s.idAtEnd(tail)
	for _, entry := range elements {
		if n := countStreamFields(entry); n == 0 || n%2 != 0 {
			return nil, errors.New("malformed entry")
		}
		id := decodeStreamID(entry)
		if !previous.less(id) || s.LastID.less(id) {
			return nil, errors.New("entry out of order")
		}
		previous = id
	}
	s.entries = s.entries.append(ownElements(elements)...)
	return s, nil
}

// spanAtEnd returns the oldest or newest n entries, or all if there are fewer.
func (s stream) spanAtEnd(end headOrTail, n int64) indexSpan {
	return indexSpan{0, clampCount(n, s.entries.len())}.relativeToHead(end, s.entries.len())
}

// idAtEnd returns the ID of the oldest or newest entry, or the zero ID.
func (s stream) idAtEnd(end headOrTail) StreamID {
	if s.entries.len() == 0 {
		return StreamID{}
	}
	return s.entries.idAt(s.spanAtEnd(end, 1).start)
}

// countBefore returns the number of entries with a lower ID.
func (s stream) countBefore(id StreamID) int {
	return s.entries.search(func(other StreamID) bool { return !other.less(id) })
}

// countThrough returns the number of entries with a lower or the same ID.
func (s stream) countThrough(id StreamID) int { return s.entries.search(id.less) }

// chargeSearches charges for parsing and finding n IDs.
func (s stream) chargeSearches(m Meter, n int) error {
	return m.Charge(Work(n) * (2*parseIntCost + searchCost(s.entries.len())))
}

// read returns the entries of a range as an array of [ID, [field, value, ...]].
func (s stream) read(tx Tx, part indexSpan) (Reply, error) {
	if err := chargeElements(tx, int64(part.len()), formatCost); err != nil {
		return Reply{}, err
	}
	entries := s.entries.slice(part)
	replies := make([]Reply, len(entries))
	for i, entry := range entries {
		n := countStreamFields(entry)
		if err := chargeElements(tx, int64(2+n), visitCost); err != nil {
			return Reply{}, err
		}
		fields, rest := make([]Reply, n), entry[streamIDBytes:]
		for j := range fields {
			var field string
			field, rest, _ = cutEncoded(rest)
			fields[j] = Bulk(field)
		}
		replies[i] = Array(decodeStreamID(entry).reply(), Array(fields...))
	}
	return Array(replies...), nil
}
