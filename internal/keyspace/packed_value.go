package keyspace

import (
	"encoding/binary"
	"iter"
)

// The limits of a PackedValue. They bound what each access adds to a command, and are part of the log format, since
// that is charged.
const (
	maxPackedElements = 16 // as ElementCount counts them
	maxPackedSize     = 2 << 10
)

// The offsets of the fields of a PackedValue.
const (
	packedTypeOffset  = 0
	packedCountOffset = 1
	packedSizeOffset  = 2 // little-endian
	packedDataOffset  = 4 // the result of AppendEncoded
)

// PackedValue is a small collection or stream in one string, much as Redis keeps one in a listpack. Unpacked, it would
// be up to ten objects for the garbage collector; docs/adr/0197 has the measurements. It has the type, the size and the
// elements of the original, but only a command with the flag [Opaque] can run on it. The form exists only in memory.
type PackedValue string

// Pack returns a PackedValue if v is small and not a string, and otherwise v. The choice depends on the content alone.
func Pack(v Value) Value {
	if !needsPacking(v) {
		return v
	}
	b := make([]byte, packedDataOffset, v.Size())
	b[packedTypeOffset] = byte(v.Type())
	b[packedCountOffset] = byte(ElementCount(v))
	binary.LittleEndian.PutUint16(b[packedSizeOffset:], uint16(v.Size()))
	return PackedValue(AppendEncoded(b, v))
}

func needsPacking(v Value) bool {
	switch v.(type) {
	case nil, String, PackedValue:
		return false
	}
	return ElementCount(v) <= maxPackedElements && v.Size() <= maxPackedSize
}

// PackCost returns the cost of [Pack].
func PackCost(v Value) Work {
	if !needsPacking(v) {
		return 0
	}
	return Work(ElementCount(v))*visitCost + 2*CopyCost(v.Size())
}

// Unpack is the inverse of [Pack]. Its result shares no memory with p. It fails only if Pack has not built p.
func (p PackedValue) Unpack() (Value, error) { return Decode(p.Type(), p.data()) }

// UnpackCost returns the cost of Unpack.
func (p PackedValue) UnpackCost() Work {
	return unpackCost + Work(p.elementCount())*unpackElementCost + BuildCost(p.Type(), 0, len(p))
}

// Type implements [Value].
func (p PackedValue) Type() Type { return Type(p[packedTypeOffset]) }

// Size implements [Value]. It is that of the unpacked value, which is larger.
func (p PackedValue) Size() int {
	return int(binary.LittleEndian.Uint16([]byte(p[packedSizeOffset:packedDataOffset])))
}

// Elements implements [Value].
func (p PackedValue) Elements() iter.Seq[string] {
	return func(yield func(string) bool) {
		element, rest, ok := cutEncoded(p.data())
		for ok && yield(element) {
			element, rest, ok = cutEncoded(rest)
		}
	}
}

func (p PackedValue) elementCount() int { return int(p[packedCountOffset]) }

func (p PackedValue) data() string { return string(p[packedDataOffset:]) }
