package block

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// KeyRecordBytes is the size at which the value of a plain key is split across several records.
const KeyRecordBytes = 64 << 10

// MaxRecordFields is the field limit of all records but the header: four times the elements of a record of a plain key,
// which is the largest of them.
const MaxRecordFields = 4 * KeyRecordBytes / keyspace.ElementBytes

// Unmarshal decodes a record of at most maxFields fields into the empty message m. It rejects invalid UTF-8.
func Unmarshal(record []byte, m proto.Message, maxFields int) error {
	if err := CheckFieldCount(record, m, maxFields); err != nil {
		return err
	}
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(record, m)
}

// CheckFieldCount rejects a record of m's type with more than maxFields fields at any depth. A field of two bytes can
// decode to a message of a hundred, so the size of a block alone does not bound the memory that a forged record takes.
func CheckFieldCount(record []byte, m proto.Message, maxFields int) error {
	if len(record) <= maxFields || remainingFields(record, m.ProtoReflect().Descriptor(), maxFields) >= 0 {
		return nil
	}
	return fmt.Errorf("is malformed or has more than %d fields", maxFields)
}

// remainingFields subtracts the fields of an encoded message from budget. Each byte of a packed list counts as a field.
// The result is negative if the budget is exceeded or the message is malformed.
func remainingFields(data []byte, message protoreflect.MessageDescriptor, budget int) int {
	for ; len(data) > 0 && budget >= 0; budget-- {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return -1
		}
		if f := message.Fields().ByNumber(number); f != nil && wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(data)
			payload, _ := protowire.ConsumeBytes(data[tagSize:])
			switch {
			case f.Message() != nil:
				budget = remainingFields(payload, f.Message(), budget)
			case f.IsPacked():
				budget -= len(payload)
			}
		}
		data = data[size:]
	}
	return budget
}
