// Package schema lists the elements of the log format, and records the format level that introduced each of them. An
// element is a protobuf field, an enum value or the name of a Redis operation. A command is a field of fsmpb.Command.
package schema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// Elements returns the sorted definitions of all elements of this build, such as "field Chunk.id = 1 uint64". The part
// before " = " is the element's name. operations are the valid names of an fsmpb.Operation, in lower case.
func Elements(operations []string) []string {
	var all []string
	for _, file := range []protoreflect.FileDescriptor{fsmpb.File_fsm_proto, fsmpb.File_snapshot_proto} {
		all = appendDeclarations(all, file)
	}
	for _, name := range operations {
		all = append(all, operationName(name))
	}
	slices.Sort(all)
	return all
}

// MessageElements returns the sorted definitions of the fields of a message outside package fsmpb, at any depth. Each
// has the form of Elements after prefix, which keeps the names apart. The message must not be recursive.
func MessageElements(prefix string, message protoreflect.MessageDescriptor) []string {
	var all []string
	for i := range message.Fields().Len() {
		f := message.Fields().Get(i)
		all = append(all, prefix+fieldDefinition(f))
		if f.Message() != nil {
			all = append(all, MessageElements(prefix, f.Message())...)
		}
		for j := 0; f.Enum() != nil && j < f.Enum().Values().Len(); j++ {
			all = append(all, prefix+enumValueName(f.Enum(), f.Enum().Values().Get(j).Number()))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// scope is a file or a message.
type scope interface {
	Enums() protoreflect.EnumDescriptors
	Messages() protoreflect.MessageDescriptors
}

func appendDeclarations(all []string, s scope) []string {
	for i := range s.Enums().Len() {
		enum := s.Enums().Get(i)
		for j := range enum.Values().Len() {
			all = append(all, enumValueName(enum, enum.Values().Get(j).Number()))
		}
	}
	for i := range s.Messages().Len() {
		message := s.Messages().Get(i)
		for j := range message.Fields().Len() {
			all = append(all, fieldDefinition(message.Fields().Get(j)))
		}
		all = appendDeclarations(all, message)
	}
	return all
}

func localName(d protoreflect.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), string(d.ParentFile().Package())+".")
}

func fieldName(f protoreflect.FieldDescriptor) string { return "field " + localName(f) }

func fieldDefinition(f protoreflect.FieldDescriptor) string {
	return fmt.Sprintf("%s = %d %s", fieldName(f), f.Number(), fieldType(f))
}

func operationName(name string) string { return "operation " + strconv.Quote(strings.ToLower(name)) }

func enumValueName(enum protoreflect.EnumDescriptor, n protoreflect.EnumNumber) string {
	name := fmt.Sprintf("enum %s %d", localName(enum), n)
	if value := enum.Values().ByNumber(n); value != nil {
		name += " " + string(value.Name())
	}
	return name
}

func fieldType(f protoreflect.FieldDescriptor) string {
	name := f.Kind().String()
	if f.Message() != nil {
		name = localName(f.Message())
	} else if f.Enum() != nil {
		name = localName(f.Enum())
	}
	if f.IsList() || f.HasOptionalKeyword() {
		return f.Cardinality().String() + " " + name
	}
	return name
}

// Levels maps the name of an element to the format level that introduced it.
type Levels map[string]uint32

// ParseLevels reads lines that consist of a level, a space and a definition from Elements. It skips all other lines.
func ParseLevels(text string) Levels {
	levels := Levels{}
	for line := range strings.Lines(text) {
		digits, definition, _ := strings.Cut(strings.TrimSpace(line), " ")
		if level, err := strconv.ParseUint(digits, 10, 32); err == nil {
			name, _, _ := strings.Cut(definition, " = ")
			levels[name] = uint32(level)
		}
	}
	return levels
}

// FindUnavailable returns the name of an element that m uses at any depth and that does not exist at level, or "" if
// there is none. An element without a recorded level exists at no level. A field that is not encoded, because it has
// its zero value, is not used.
func (l Levels) FindUnavailable(m protoreflect.Message, level uint32) (name string) {
	if op, ok := m.Interface().(*fsmpb.Operation); ok {
		if name := operationName(op.GetName()); !l.isAvailable(name, level) {
			return name
		}
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case !l.isAvailable(fieldName(f), level):
			name = fieldName(f)
		case f.IsList():
			for i := 0; i < v.List().Len() && name == ""; i++ {
				name = l.findUnavailableInValue(f, v.List().Get(i), level)
			}
		default:
			name = l.findUnavailableInValue(f, v, level)
		}
		return name == ""
	})
	return name
}

func (l Levels) findUnavailableInValue(f protoreflect.FieldDescriptor, v protoreflect.Value, level uint32) string {
	if f.Message() != nil {
		return l.FindUnavailable(v.Message(), level)
	}
	if f.Enum() != nil {
		if name := enumValueName(f.Enum(), v.Enum()); !l.isAvailable(name, level) {
			return name
		}
	}
	return ""
}

func (l Levels) isAvailable(name string, level uint32) bool {
	introduced, recorded := l[name]
	return recorded && introduced <= level
}
