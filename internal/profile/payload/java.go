package payload

import (
	"cmp"
	"strconv"
	"strings"
)

// javaReader reads Java's object serialization (Java Object Serialization Specification, chapter 6). The objects that a
// writeObject method adds become the entries of a map, or else the elements "0", "1" and so on.
type javaReader struct {
	*inputCursor
	seen []any // by handle
}

// javaClass is a class as the stream describes it.
type javaClass struct {
	name   string
	flags  byte
	fields []javaField
	super  *javaClass
}

type javaField struct {
	kind byte
	name string
}

// Stream tags in the output of a writeObject method: short and long blocks of primitive data, and the end marker.
const javaBlock, javaLongBlock, javaEnd = 0x77, 0x7a, 0x78

func decodeJava(s *inputCursor) any {
	s.expect("\xac\xed\x00\x05")
	return (&javaReader{inputCursor: s}).readContent(0)
}

func (r *javaReader) readContent(depth int) any {
	if !r.enforceDecodingLimits(depth) {
		return nil
	}
	switch kind := r.takeByte(); kind {
	case 0x70:
		return nil
	case 0x71:
		return r.readBackref()
	case 0x72, 0x7d:
		return r.readNewClassDesc(kind, depth)
	case 0x73:
		return r.readObject(depth)
	case 0x74:
		return r.assignHandle(r.takeString(r.takeBigEndian(2)))
	case 0x7c:
		return r.assignHandle(r.takeString(r.takeBigEndian(8)))
	case 0x75:
		return r.readArray(depth)
	case 0x76: // a class as a value
		r.readClassDesc(depth)
		return r.assignHandle(nil)
	case 0x7e: // a constant of an enum
		r.readClassDesc(depth)
		place := r.reserveHandle()
		name := r.readContent(depth + 1)
		r.seen[place] = name
		return name
	default:
		r.markDecodingFailed()
	}
	return nil
}

func (r *javaReader) assignHandle(value any) any {
	r.seen = append(r.seen, value)
	return value
}

func (r *javaReader) reserveHandle() int {
	r.seen = append(r.seen, nil)
	return len(r.seen) - 1
}

func (r *javaReader) readBackref() any {
	const firstHandle = 0x7e0000
	n := int(r.takeBigEndian(4)) - firstHandle
	if n < 0 || n >= len(r.seen) {
		r.markDecodingFailed()
		return nil
	}
	return r.seen[n]
}

// readClassDesc reads a class's description, or the handle of an earlier one. It returns nil for none.
func (r *javaReader) readClassDesc(depth int) *javaClass {
	class, _ := r.readContent(depth + 1).(*javaClass)
	return class
}

func (r *javaReader) readNewClassDesc(kind byte, depth int) any {
	class := &javaClass{}
	if kind == 0x7d { // a proxy: its interfaces' names
		r.assignHandle(class)
		for range r.takeBigEndian(4) {
			if r.failed {
				return nil
			}
			r.takeString(r.takeBigEndian(2))
		}
	} else {
		class.name = r.takeString(r.takeBigEndian(2))
		r.take(8)
		r.assignHandle(class)
		class.flags = r.takeByte()
		for range r.takeBigEndian(2) {
			if !r.enforceDecodingLimits(depth) {
				return nil
			}
			field := javaField{kind: r.takeByte(), name: r.takeString(r.takeBigEndian(2))}
			if field.kind == 'L' || field.kind == '[' {
				r.readContent(depth + 1) // its type
			}
			class.fields = append(class.fields, field)
		}
	}
	r.readWriteObjectData(&object{}, false, depth)
	class.super = r.readClassDesc(depth)
	return class
}

// readWriteObjectData reads what a class writes after its fields.
func (r *javaReader) readWriteObjectData(o *object, isMap bool, depth int) {
	for !r.failed && r.peek() != javaEnd {
		switch {
		case r.peek() == javaBlock:
			r.take(1)
			r.takeString(r.takeBigEndian(1))
		case r.peek() == javaLongBlock:
			r.take(1)
			r.takeString(r.takeBigEndian(4))
		case isMap:
			r.putMember(o, r.readContent(depth+1), r.readContent(depth+1))
		default:
			r.appendElement(o, r.readContent(depth+1))
		}
	}
	r.take(1)
}

func (c *javaClass) isMap() bool {
	switch c.name {
	case "java.util.HashMap", "java.util.TreeMap", "java.util.Hashtable", "java.util.concurrent.ConcurrentHashMap":
		return true
	}
	return false
}

func (r *javaReader) readObject(depth int) any {
	class := r.readClassDesc(depth)
	place := r.reserveHandle()
	if class == nil {
		r.markDecodingFailed()
		return nil
	}
	o := &object{}
	r.seen[place] = o
	r.readFields(class, o, depth)
	switch {
	case strings.HasPrefix(class.name, "java.lang."): // Long, Integer and so on
		r.seen[place] = cmp.Or(o.get("value"), any(o))
	case strings.HasPrefix(class.name, "java.util.Collections$"): // unmodifiable and synchronized views
		r.seen[place] = cmp.Or(o.get("m"), o.get("c"), any(o))
	}
	return r.seen[place]
}

// readFields reads an object's fields for class, after first reading those of its superclasses.
func (r *javaReader) readFields(class *javaClass, o *object, depth int) {
	const written, serializable, external, blocks = 0x01, 0x02, 0x04, 0x08
	if class == nil || !r.enforceDecodingLimits(depth) {
		return
	}
	r.readFields(class.super, o, depth+1)
	if class.flags&serializable != 0 {
		for _, field := range class.fields {
			next, isObject := r.peek(), field.kind == 'L' || field.kind == '['
			endOfFields := next == javaBlock || next == javaLongBlock || next == javaEnd
			if !r.charge(visitBytes) || (isObject && endOfFields) {
				break // writeObject has not called defaultWriteObject
			}
			r.putMember(o, field.name, r.readField(field.kind, depth))
		}
	}
	switch {
	case class.flags&(serializable|written) == serializable|written, class.flags&(external|blocks) == external|blocks:
		r.readWriteObjectData(o, class.isMap(), depth)
	case class.flags&external != 0:
		r.markDecodingFailed() // nothing says where it ends
	}
}

func (r *javaReader) readField(kind byte, depth int) any {
	switch kind {
	case 'L', '[':
		return r.readContent(depth + 1)
	case 'Z':
		return r.takeByte() != 0
	case 'B':
		return strconv.Itoa(int(int8(r.takeByte())))
	case 'S':
		return strconv.Itoa(int(int16(r.takeBigEndian(2))))
	case 'I':
		return strconv.Itoa(int(int32(r.takeBigEndian(4))))
	case 'J':
		return strconv.FormatInt(int64(r.takeBigEndian(8)), 10)
	case 'C':
		r.take(2)
	case 'F':
		r.take(4)
	case 'D':
		r.take(8)
	default:
		r.markDecodingFailed()
	}
	return nil
}

func (r *javaReader) readArray(depth int) any {
	class := r.readClassDesc(depth)
	o := &object{}
	r.assignHandle(o)
	if class == nil || len(class.name) < 2 {
		r.markDecodingFailed()
		return nil
	}
	count := r.takeBigEndian(4)
	if class.name[1] == 'B' {
		r.takeString(count)
		return o
	}
	for range count {
		if !r.enforceDecodingLimits(depth) {
			return nil
		}
		r.appendElement(o, r.readField(class.name[1], depth))
	}
	return o
}
