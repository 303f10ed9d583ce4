// Package attrs encodes a set of named values, such as a session's attributes or a user's preferences, as one blob.
package attrs

import (
	"iter"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// Blob holds attributes, sorted by name. Each is the length of its name in one byte, the length of its value in three
// bytes, the name and the value. Methods do not modify a Blob.
type Blob []byte

const headerBytes = 4

// Attribute is one named value: canonical JSON, or a sealed value.
type Attribute struct {
	Name  string
	Value []byte
}

// Encode returns the blob for attributes that are sorted by name.
func Encode(list []Attribute) (b Blob) {
	for _, a := range list {
		b = appendAttribute(b, a.Name, a.Value)
	}
	return b
}

func appendAttribute(b Blob, name string, value []byte) Blob {
	n := len(value)
	b = append(b, byte(len(name)), byte(n), byte(n>>8), byte(n>>16))
	b = append(b, name...)
	return append(b, value...)
}

// cut splits a non-empty blob into its first attribute and the rest. The slices alias the blob.
func (b Blob) cut() (name, value []byte, rest Blob) {
	nameEnd := headerBytes + int(b[0])
	valueEnd := nameEnd + (int(b[1]) | int(b[2])<<8 | int(b[3])<<16)
	return b[headerBytes:nameEnd:nameEnd], b[nameEnd:valueEnd:valueEnd], b[valueEnd:]
}

// All iterates over the names and values. They alias the blob.
func (b Blob) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for remaining := b; len(remaining) > 0; {
			name, value, rest := remaining.cut()
			if !yield(name, value) {
				return
			}
			remaining = rest
		}
	}
}

// Filter returns a new blob with the attributes that keep accepts.
func (b Blob) Filter(keep func(name string, value []byte) bool) (out Blob) {
	for name, value := range b.All() {
		if keep(string(name), value) {
			out = appendAttribute(out, string(name), value)
		}
	}
	return out
}

// contentBytes returns the total size of the names and values.
func (b Blob) contentBytes() (n int) {
	for name, value := range b.All() {
		n += len(name) + len(value)
	}
	return n
}

// Decode returns the attributes. The values alias the blob.
func (b Blob) Decode() (out []Attribute) {
	for name, value := range b.All() {
		out = append(out, Attribute{Name: string(name), Value: value})
	}
	return out
}

// Proto returns the attributes for a stored record. The values alias the blob.
func (b Blob) Proto() (out []*fsmpb.Attribute) {
	for name, value := range b.All() {
		out = append(out, &fsmpb.Attribute{Name: string(name), Value: value})
	}
	return out
}
