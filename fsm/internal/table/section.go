package table

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/session"
)

// Section is a sequence of snapshot records of one kind. A record is valid until the next one is requested.
type Section struct {
	Kind    block.RecordKind
	Records iter.Seq[block.Record]
}

// NewSection returns the section that has one record for each value. The values must be frozen.
func NewSection[T any, R block.Record](kind block.RecordKind, values iter.Seq[T], encode func(T) R) Section {
	return Section{Kind: kind, Records: func(yield func(block.Record) bool) {
		for v := range values {
			if !yield(encode(v)) {
				return
			}
		}
	}}
}

// Decoder validates and inserts one snapshot record. It must not retain the bytes.
type Decoder func(record []byte) *session.Error

// Decoders maps each kind of record to its decoder.
type Decoders map[block.RecordKind]Decoder

// NewDecoder returns a Decoder that passes each record to restore as a new message whose strings are valid UTF-8.
func NewDecoder[M any, P interface {
	*M
	proto.Message
}](restore func(P) *session.Error) Decoder {
	return func(record []byte) *session.Error {
		m := P(new(M))
		if err := block.Unmarshal(record, m, block.MaxRecordFields); err != nil {
			return session.Invalid("record", "%v", err)
		}
		return restore(m)
	}
}
