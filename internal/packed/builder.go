package packed

import (
	"encoding/binary"
	"slices"
	"strings"
)

// The limits of a record.
const (
	maxNumbers = 5
	maxTexts   = 2
	// maxRecordBytes is the length of the longest encoding.
	maxRecordBytes = maxNumbers*numberBytes + maxTexts*(1+MaxInlineBytes)
)

// Builder builds a List of up to MaxRecords records, each with at most five numbers and two strings. Its methods may
// panic beyond these limits. The zero Builder is empty. It has about 7 KiB, and allocates only in List.
type Builder struct {
	count int
	next  position
	index [MaxRecords * positionBytes]byte
	data  [MaxRecords * maxRecordBytes]byte
	long  [MaxRecords * maxTexts]string
}

// Len returns the number of records.
func (b *Builder) Len() int { return b.count }

// EndRecord makes a record of the fields that were added since the last one.
func (b *Builder) EndRecord() { b.addPosition(b.next) }

func (b *Builder) addPosition(p position) {
	entry := b.index[b.count*positionBytes:][:positionBytes]
	binary.LittleEndian.PutUint16(entry, uint16(p.data))
	entry[2] = byte(p.long)
	b.count++
}

// AddNumber adds a field to the next record.
func (b *Builder) AddNumber(n uint64) {
	binary.LittleEndian.PutUint64(b.data[b.next.data:], n)
	b.next.data += numberBytes
}

// AddText adds a field to the next record. The List takes ownership of a string of more than MaxInlineBytes.
func (b *Builder) AddText(s string) {
	if len(s) > MaxInlineBytes {
		b.addByte(longTag)
		b.addLong(s)
		return
	}
	b.addByte(byte(len(s)))
	b.addData(s)
}

func (b *Builder) addByte(c byte) {
	b.data[b.next.data] = c
	b.next.data++
}

func (b *Builder) addLong(s string) {
	b.long[b.next.long] = s
	b.next.long++
}

func (b *Builder) addData(s string) {
	copy(b.data[b.next.data:][:len(s)], s)
	b.next.data += len(s)
}

// CopyRecords adds the records of l from index start up to but excluding end. It does not decode them.
func (b *Builder) CopyRecords(l *List, start, end int) {
	if start == end {
		return
	}
	first, last := l.start(start), l.end(end-1)
	for i := start; i < end; i++ {
		p := l.end(i)
		b.addPosition(position{data: b.next.data + p.data - first.data, long: b.next.long + p.long - first.long})
	}
	b.addData(l.encoded[first.data:last.data])
	for _, s := range l.LongStrings()[first.long:last.long] {
		b.addLong(s)
	}
}

// List returns the records, and empties the Builder.
func (b *Builder) List() (l List) {
	if b.count == 0 {
		return List{}
	}
	index := b.index[:b.count*positionBytes]
	var encoded strings.Builder
	encoded.Grow(b.next.data + len(index) + countBytes)
	encoded.Write(b.data[:b.next.data])
	encoded.Write(index)
	encoded.WriteByte(byte(b.count))
	l.encoded = encoded.String()
	if b.next.long > 0 {
		l.long = new(slices.Clone(b.long[:b.next.long]))
	}
	b.count, b.next = 0, position{}
	return l
}
