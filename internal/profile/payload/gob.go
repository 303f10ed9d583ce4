package payload

import (
	"fmt"
	"iter"
	"strconv"
)

// gobReader reads the format that the documentation of encoding/gob describes. That package itself rejects a value
// that holds a type which only the application has registered.
type gobReader struct {
	*inputCursor
	types map[int64]*gobType
}

type gobType struct {
	kind      uint64 // 1-based field number in gob's wireType; those after gobMap are marshaler types
	key, elem int64
	fields    []gobField
}

type gobField struct {
	name string
	id   int64
}

const gobArray, gobSlice, gobStruct, gobMap = 1, 2, 3, 4

func decodeGob(s *inputCursor) any {
	r := &gobReader{inputCursor: s, types: map[int64]*gobType{}}
	r.readUint() // the length of the message
	return r.readTopLevelValue(r.readTypeID(), 0)
}

// decodeAlexedwardsSCSSession decodes the values of a session stored by the Go library alexedwards/scs (see its
// codec.go).
func decodeAlexedwardsSCSSession(s *inputCursor) any {
	if o, ok := decodeGob(s).(*object); ok && o.get("Values") != nil {
		return o.get("Values")
	}
	return UnreadableValue{}
}

func (r *gobReader) readUint() uint64 {
	first := r.takeByte()
	if first < 0x80 {
		return uint64(first)
	}
	return r.takeBigEndian(-int(int8(first)))
}

func (r *gobReader) readInt() int64 {
	n := r.readUint()
	return int64(n>>1) ^ -int64(n&1)
}

// fieldNumbers yields the numbers, from 1, of the fields of a struct. The caller reads their values.
func (r *gobReader) fieldNumbers() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for field, delta := uint64(0), r.readUint(); delta != 0; delta = r.readUint() {
			field += delta
			if !yield(field) {
				return
			}
		}
	}
}

// readTypeID reads any type definitions, and the type of the value after them.
func (r *gobReader) readTypeID() int64 {
	id := r.readInt()
	for ; id < 0; id = r.readInt() {
		for kind := range r.fieldNumbers() {
			r.budget.charge(valueBytes) // for the entry of the map
			if r.enforceDecodingLimits(0) {
				r.types[-id] = r.readTypeDefinition(kind)
			}
		}
		r.readUint() // the length of the next message
	}
	return id
}

func (r *gobReader) readTypeDefinition(kind uint64) *gobType {
	t := &gobType{kind: kind}
	for field := range r.fieldNumbers() {
		switch {
		case field == 1:
			r.readNameAndTypeID()
		case kind == gobStruct:
			for n := r.readUint(); n > 0 && r.enforceDecodingLimits(0); n-- {
				t.fields = append(t.fields, r.readNameAndTypeID())
			}
		case kind == gobMap && field == 2:
			t.key = r.readInt()
		case kind == gobArray && field == 3:
			r.readInt() // the length
		default:
			t.elem = r.readInt()
		}
	}
	return t
}

func (r *gobReader) readNameAndTypeID() (f gobField) {
	for field := range r.fieldNumbers() {
		if field == 1 {
			f.name = r.takeString(r.readUint())
		} else {
			f.id = r.readInt()
		}
	}
	return f
}

func (r *gobReader) readTopLevelValue(typeID int64, depth int) any {
	if t := r.types[typeID]; t == nil || t.kind != gobStruct {
		r.expect("\x00")
	}
	return r.readValue(typeID, depth)
}

func (r *gobReader) readValue(id int64, depth int) any {
	if !r.enforceDecodingLimits(depth) {
		return nil
	}
	switch id {
	case 1:
		return r.readUint() != 0
	case 2:
		return strconv.FormatInt(r.readInt(), 10)
	case 3:
		return strconv.FormatUint(r.readUint(), 10)
	case 4: // float
		r.readUint()
	case 5, 6:
		return r.takeString(r.readUint())
	case 7: // complex
		r.readUint()
		r.readUint()
	case 8: // interface
		if name := r.takeString(r.readUint()); name != "" {
			id = r.readTypeID()
			r.readUint() // the length
			return r.readTopLevelValue(id, depth+1)
		}
	default:
		return r.readComposite(r.types[id], depth+1)
	}
	return nil
}

func (r *gobReader) readComposite(t *gobType, depth int) any {
	if t == nil {
		r.markDecodingFailed()
		return nil
	}
	o := &object{}
	switch t.kind {
	case gobArray, gobSlice:
		for n := r.readUint(); n > 0 && !r.failed; n-- {
			r.appendElement(o, r.readValue(t.elem, depth))
		}
	case gobMap:
		for n := r.readUint(); n > 0 && !r.failed; n-- {
			r.putMember(o, r.readValue(t.key, depth), r.readValue(t.elem, depth))
		}
	case gobStruct:
		for field := range r.fieldNumbers() {
			if field-1 >= uint64(len(t.fields)) {
				r.markDecodingFailed()
				break
			}
			r.putMember(o, t.fields[field-1].name, r.readValue(t.fields[field-1].id, depth))
		}
	default:
		return formatMarshaledUUID(r.takeString(r.readUint()))
	}
	return o
}

// formatMarshaledUUID formats the output of a marshaler, if it has the size of a UUID.
func formatMarshaledUUID(b string) any {
	if len(b) != 16 {
		return UnreadableValue{}
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
