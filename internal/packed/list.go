// Package packed stores a few records of numbers and strings in one allocation without pointers, much as a listpack
// does in Redis. The garbage collector visits every object, so millions of small ones would make each collection take
// seconds. docs/adr/0197 has the measurements.
//
// A record does not describe its fields: the caller reads them in the order in which it has written them. The encoding
// exists only in memory.
package packed

import (
	"encoding/binary"
	"strings"
)

const (
	// MaxRecords is the length of the longest List.
	MaxRecords = 32
	// MaxInlineBytes is the length of the longest string that a List copies. It refers to a longer one, so that deriving a
	// List copies a few kilobytes at most.
	MaxInlineBytes = 64
)

// The encoding is the records, an index with the position after each record, and a byte with their number. A number
// takes 8 bytes. An inline string follows a byte with its length. For another string that byte is longTag.
const (
	countBytes    = 1
	positionBytes = 3 // 2 for position.data, and 1 for position.long
	numberBytes   = 8
	longTag       = MaxInlineBytes + 1
)

// List is an immutable sequence of records. The zero List is empty.
type List struct {
	encoded string
	// long has the strings that are not inline, in the order of the records. Most lists have none, and save two words.
	long *[]string
}

// position is a place between two fields: an index into List.encoded, and one into List.long.
type position struct{ data, long int }

// Len returns the number of records.
func (l *List) Len() int {
	if l.encoded == "" {
		return 0
	}
	return int(l.encoded[len(l.encoded)-countBytes])
}

// start returns the position of record i. A search in a tree mostly reads the first record, which needs no index.
func (l *List) start(i int) position {
	if i == 0 {
		return position{}
	}
	return l.end(i - 1)
}

// end returns the position after record i.
func (l *List) end(i int) position {
	return decodePosition(l.encoded[len(l.encoded)-countBytes-(l.Len()-i)*positionBytes:])
}

func decodePosition(s string) position {
	return position{data: int(s[0]) | int(s[1])<<8, long: int(s[2])}
}

// Record returns a Reader at the first field of record i, which must exist.
func (l *List) Record(i int) Reader { return Reader{list: l, next: l.start(i)} }

// FirstNumber is Record(i).Number(), but faster.
func (l *List) FirstNumber(i int) uint64 { return decodeNumber(l.encoded[l.start(i).data:]) }

// Index returns the index of the first record that begins with a number and a string, or -1. All records must begin
// with fields of these two types.
func (l *List) Index(number uint64, text string) int {
	count := l.Len()
	if count == 0 {
		return -1
	}
	ends := l.encoded[len(l.encoded)-countBytes-count*positionBytes:]
	record := Reader{list: l}
	for i := range count {
		if record.Number() == number && record.Text() == text {
			return i
		}
		record.next = decodePosition(ends[i*positionBytes:])
	}
	return -1
}

// InlineBytes returns the bytes that record i takes in the List's allocation. They depend on the record alone.
func (l *List) InlineBytes(i int) int { return positionBytes + l.end(i).data - l.start(i).data }

// LongStrings returns the strings of more than MaxInlineBytes. The caller must not modify the slice.
func (l *List) LongStrings() []string {
	if l.long == nil {
		return nil
	}
	return *l.long
}

// Reader reads the fields of a record, and then those of the following ones.
type Reader struct {
	list *List
	next position
}

// Number reads a field that Builder.AddNumber has written.
func (r *Reader) Number() uint64 {
	r.next.data += numberBytes
	return decodeNumber(r.list.encoded[r.next.data-numberBytes:])
}

func decodeNumber(s string) uint64 { return binary.LittleEndian.Uint64([]byte(s[:numberBytes])) }

// Text reads a field that Builder.AddText has written. An inline string shares the memory of the whole List; see
// Detach.
func (r *Reader) Text() string {
	length := int(r.list.encoded[r.next.data])
	r.next.data++
	if length == longTag {
		r.next.long++
		return (*r.list.long)[r.next.long-1]
	}
	r.next.data += length
	return r.list.encoded[r.next.data-length : r.next.data]
}

// Detach returns a string that equals s and keeps no List in memory. A caller that holds s for long needs it, because a
// few bytes could otherwise retain kilobytes that no quota counts.
func Detach(s string) string {
	if len(s) > MaxInlineBytes {
		return s
	}
	return strings.Clone(s)
}
