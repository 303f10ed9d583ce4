package entry

import (
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
)

// ValidateMessage rejects unknown fields, unknown Redis commands and invalid UTF-8 at any depth. The vtprotobuf decoder
// accepts all three.
func ValidateMessage(m proto.Message) (err error) {
	if hasUnknownFields(m) {
		return errUnknownField("command")
	}
	m.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		err = validateField(f, v)
		return err == nil
	})
	if err != nil {
		return err
	}
	if op, ok := m.(*fsmpb.Operation); ok && !appdb.IsKnownOperation(op.Name) {
		return errUnknownField("command")
	}
	return nil
}

func hasUnknownFields(m proto.Message) bool { return len(m.ProtoReflect().GetUnknown()) > 0 }

func validateField(f protoreflect.FieldDescriptor, v protoreflect.Value) error {
	if !f.IsList() {
		return validateValue(f, v)
	}
	for i := range v.List().Len() {
		if err := validateValue(f, v.List().Get(i)); err != nil {
			return err
		}
	}
	return nil
}

func validateValue(f protoreflect.FieldDescriptor, v protoreflect.Value) error {
	switch {
	case f.Kind() == protoreflect.MessageKind:
		return ValidateMessage(v.Message().Interface())
	case f.Kind() == protoreflect.StringKind && !utf8.ValidString(v.String()):
		return ErrInvalidUTF8
	}
	return nil
}
