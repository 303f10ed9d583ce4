package keyspace

import "iter"

// Type is the data type of a value.
type Type uint8

// Value is the immutable content of a key.
type Value interface {
	Type() Type
	Size() int
	Elements() iter.Seq[string]
}
