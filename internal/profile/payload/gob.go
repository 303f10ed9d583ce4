package payload

import (
	"fmt"
	"iter"
	"strconv"
)

// gobReader reads the format that the documentation of encoding/gob describes. That package itself rejects a value
// that holds a type which only the application has registered.
type gobReader struct {
	*source
	types map[int64]*gobType
}

type gobType struct {
	kind      uint64 // the field of gob's wireType, from 1; those after gobMap are marshalers
	key, elem int64
	fields    []gobField
}

type gobField struct {
	name string
	id   int64
}

const gobArray, gobSlice, gobStruct, gobMap = 1, 2, 3, 4

func gob(s *source) any {
	r := &gobReader{source: s, types: map[int64]*gobType{}}
	r.uint() // the length of the message
	return r.message(r.typeID(), 0)
}

// scs reads the values of a session of alexedwards/scs (codec.go).
func scs(s *source) any {
	if o, ok := gob(s).(*object); ok && o.get("Values") != nil {
		return o.get("Values")
	}
	return Unreadable{}
}

func (r *gobReader) uint() uint64 {
	first := r.byte()
	if first < 0x80 {
		return uint64(first)
	}
	return r.big(-int(int8(first)))
}

func (r *gobReader) int() int64 {
	n := r.uint()
	return int64(n>>1) ^ -int64(n&1)
}

// fields yields the numbers, from 1, of the fields of a struct. The caller reads their values.
func (r *gobReader) fields() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for field, delta := uint64(0), r.uint(); delta != 0; delta = r.uint() {
			if field += delta; !yield(field) {
				return
			}
		}
	}
}

// typeID reads any type definitions, and the type of the value after them.
func (r *gobReader) typeID() int64 {
	id := r.int()
	for ; id < 0; id = r.int() {
		for kind := range r.fields() {
			r.types[-id] = r.definition(kind)
		}
		r.uint() // the length of the next message
	}
	return id
}

func (r *gobReader) definition(kind uint64) *gobType {
	t := &gobType{kind: kind}
	for field := range r.fields() {
		switch {
		case field == 1:
			r.nameAndID()
		case kind == gobStruct:
			for n := r.uint(); n > 0 && !r.failed; n-- {
				t.fields = append(t.fields, r.nameAndID())
			}
		case kind == gobMap && field == 2:
			t.key = r.int()
		case kind == gobArray && field == 3:
			r.int() // the length
		default:
			t.elem = r.int()
		}
	}
	return t
}

func (r *gobReader) nameAndID() (f gobField) {
	for field := range r.fields() {
		if field == 1 {
			f.name = r.text(r.uint())
		} else {
			f.id = r.int()
		}
	}
	return f
}

func (r *gobReader) message(id int64, depth int) any {
	if t := r.types[id]; t == nil || t.kind != gobStruct {
		r.expect("\x00")
	}
	return r.value(id, depth)
}

func (r *gobReader) value(id int64, depth int) any {
	if !r.node(depth) {
		return nil
	}
	switch id {
	case 1:
		return r.uint() != 0
	case 2:
		return strconv.FormatInt(r.int(), 10)
	case 3:
		return strconv.FormatUint(r.uint(), 10)
	case 4: // float
		r.uint()
	case 5, 6:
		return r.text(r.uint())
	case 7: // complex
		r.uint()
		r.uint()
	case 8: // interface
		if name := r.text(r.uint()); name != "" {
			id = r.typeID()
			r.uint() // the length
			return r.message(id, depth+1)
		}
	default:
		return r.composite(r.types[id], depth+1)
	}
	return nil
}

func (r *gobReader) composite(t *gobType, depth int) any {
	if t == nil {
		r.fail()
		return nil
	}
	o := &object{}
	switch t.kind {
	case gobArray, gobSlice:
		for n := r.uint(); n > 0 && !r.failed; n-- {
			r.add(o, r.value(t.elem, depth))
		}
	case gobMap:
		for n := r.uint(); n > 0 && !r.failed; n-- {
			r.put(o, r.value(t.key, depth), r.value(t.elem, depth))
		}
	case gobStruct:
		for field := range r.fields() {
			if field-1 >= uint64(len(t.fields)) {
				r.fail()
				break
			}
			r.put(o, t.fields[field-1].name, r.value(t.fields[field-1].id, depth))
		}
	default:
		return marshaledID(r.text(r.uint()))
	}
	return o
}

// marshaledID formats the output of a marshaler, if it has the size of a UUID.
func marshaledID(b string) any {
	if len(b) != 16 {
		return Unreadable{}
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
