package keyspace

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/hydrastore/hydrastore/internal/packed"
)

// Value is the immutable content of a key. A write derives a new Value that shares memory with the old one, so any
// number of goroutines may read a Value and run commands on it.
type Value interface {
	Type() Type
	// Size estimates the bytes of heap that the value occupies. It takes constant time and depends on the content alone.
	Size() int
	// Elements serializes the value for [AppendElements]: a string itself, the elements of a list or set, the alternating
	// fields and values of a hash, the alternating members and scores ([ScoreElement]) of a sorted set, or the
	// [StreamHeader] and the entries of a stream.
	Elements() iter.Seq[string]
}

// MaxElementBytes is the length of the longest element that a snapshot can hold. The Tx limits arguments and strings;
// XADD, which joins several arguments into one element, checks it itself.
const MaxElementBytes = 4 << 20

// ElementCount returns the length of [Value.Elements] in constant time, and 0 for nil.
func ElementCount(v Value) int {
	switch v := v.(type) {
	case nil:
		return 0
	case PackedValue:
		return v.elementCount()
	case stream:
		return 1 + v.entries.len()
	case collection:
		if v.Type().Paired() {
			return 2 * v.Len()
		}
		return v.Len()
	}
	return 1
}

var (
	errElementCount = errors.New("wrong number of elements")
	errDuplicate    = errors.New("duplicate element")
)

// AppendElements is the inverse of [Value.Elements]: no command can distinguish its result from the original. The
// caller starts with a nil Value and passes consecutive chunks, all but the last of even length. The elements are
// copied. They may be untrusted: AppendElements rejects an unknown type, an empty value, incomplete pairs, duplicates,
// invalid scores, and stream entries that are malformed or out of order.
func AppendElements(v Value, t Type, elements []string) (Value, error) {
	v, err := appendElements(v, t, elements)
	if err != nil {
		return nil, fmt.Errorf("decode %s value: %w", t, err)
	}
	return v, nil
}

// BuildCost returns the cost of [AppendElements] for a new value of n elements, without that of copying them.
func BuildCost(t Type, n, bytes int) Work {
	if t == TypeString {
		return 0
	}
	return Work(n)*t.row().buildCost + Work(bytes)*(nameByteCost+t.row().parseCost)
}

func appendElements(v Value, t Type, elements []string) (Value, error) {
	switch {
	case !t.Valid():
		return nil, fmt.Errorf("invalid type %d", t)
	case v != nil && v.Type() != t:
		return nil, fmt.Errorf("continues a %s", v.Type())
	case v != nil && len(elements) == 0:
		return v, nil
	case len(elements) == 0, t.Paired() && len(elements)%2 != 0:
		return nil, errElementCount
	}
	if p, isPacked := v.(PackedValue); isPacked {
		unpacked, err := p.Unpack()
		if err != nil {
			return nil, err
		}
		v = unpacked
	}
	return t.row().appendElements(v, elements)
}

func castValueOrEmpty[V Value](v Value) V {
	typed, _ := v.(V)
	return typed
}

// String is a string value.
type String string

// newString copies s, which may be part of a large buffer that the value must not keep alive.
func newString(s string) String { return String(strings.Clone(s)) }

// ownElement is newString for an element of a collection. It leaves a short one to be copied into its leaf.
func ownElement(s string) string {
	if len(s) <= packed.MaxInlineBytes {
		return s
	}
	return strings.Clone(s)
}

// ownElements returns the ownElement of each string in a new slice.
func ownElements(elements []string) []string {
	owned := make([]string, len(elements))
	for i, element := range elements {
		owned[i] = ownElement(element)
	}
	return owned
}

func appendToString(v Value, elements []string) (Value, error) {
	if v != nil || len(elements) != 1 {
		return nil, errElementCount
	}
	return newString(elements[0]), nil
}

// Type implements [Value].
func (String) Type() Type { return TypeString }

// Size implements [Value].
func (s String) Size() int { return stringOverhead + AllocSize(string(s)) }

// Elements implements [Value].
func (s String) Elements() iter.Seq[string] {
	return func(yield func(string) bool) { yield(string(s)) }
}

// Bytes of heap besides strings and items, on 64-bit platforms. TestValue_SizeEstimatesHeap compares them with the
// runtime's figures. Quotas are enforced in the state machine, so these numbers are part of the log format, as is the
// size of an item (newLeaf).
const (
	stringOverhead     = 16
	treeOverhead       = 64 // the root
	itemOverhead       = 7  // an item's share of the other nodes, at their least favourable width
	longStringOverhead = 20 // of one that is not packed into its leaf
	sortedSetOverhead  = 16
	streamOverhead     = 64
)
