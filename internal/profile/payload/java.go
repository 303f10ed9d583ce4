package payload

import (
	"cmp"
	"strconv"
	"strings"
)

// javaReader reads Java's object serialization (Java Object Serialization Specification, chapter 6). The objects that a
// writeObject method adds become the entries of a map, or else the elements "0", "1" and so on.
type javaReader struct {
	*source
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

// Tags of what a writeObject method adds: primitive data, and the end.
const javaBlock, javaLongBlock, javaEnd = 0x77, 0x7a, 0x78

func java(s *source) any {
	s.expect("\xac\xed\x00\x05")
	return (&javaReader{source: s}).content(0)
}

func (r *javaReader) content(depth int) any {
	if !r.node(depth) {
		return nil
	}
	switch kind := r.byte(); kind {
	case 0x70:
		return nil
	case 0x71:
		return r.earlier()
	case 0x72, 0x7d:
		return r.describe(kind, depth)
	case 0x73:
		return r.object(depth)
	case 0x74:
		return r.remember(r.text(r.big(2)))
	case 0x7c:
		return r.remember(r.text(r.big(8)))
	case 0x75:
		return r.array(depth)
	case 0x76: // a class as a value
		r.class(depth)
		return r.remember(nil)
	case 0x7e: // a constant of an enum
		r.class(depth)
		place := r.reserve()
		name := r.content(depth + 1)
		r.seen[place] = name
		return name
	default:
		r.fail()
	}
	return nil
}

func (r *javaReader) remember(value any) any {
	r.seen = append(r.seen, value)
	return value
}

func (r *javaReader) reserve() int {
	r.seen = append(r.seen, nil)
	return len(r.seen) - 1
}

func (r *javaReader) earlier() any {
	const firstHandle = 0x7e0000
	n := int(r.big(4)) - firstHandle
	if n < 0 || n >= len(r.seen) {
		r.fail()
		return nil
	}
	return r.seen[n]
}

// class reads a class's description, or the handle of an earlier one. It returns nil for none.
func (r *javaReader) class(depth int) *javaClass {
	class, _ := r.content(depth + 1).(*javaClass)
	return class
}

func (r *javaReader) describe(kind byte, depth int) any {
	class := &javaClass{}
	if kind == 0x7d { // a proxy: its interfaces' names
		r.remember(class)
		for range r.big(4) {
			if r.failed {
				return nil
			}
			r.text(r.big(2))
		}
	} else {
		class.name = r.text(r.big(2))
		r.take(8)
		r.remember(class)
		class.flags = r.byte()
		for range r.big(2) {
			if !r.node(depth) {
				return nil
			}
			field := javaField{kind: r.byte(), name: r.text(r.big(2))}
			if field.kind == 'L' || field.kind == '[' {
				r.content(depth + 1) // its type
			}
			class.fields = append(class.fields, field)
		}
	}
	r.annotation(&object{}, false, depth)
	class.super = r.class(depth)
	return class
}

// annotation reads what a class writes after its fields.
func (r *javaReader) annotation(o *object, isMap bool, depth int) {
	for !r.failed && r.peek() != javaEnd {
		switch {
		case r.peek() == javaBlock:
			r.take(1)
			r.text(r.big(1))
		case r.peek() == javaLongBlock:
			r.take(1)
			r.text(r.big(4))
		case isMap:
			r.put(o, r.content(depth+1), r.content(depth+1))
		default:
			r.add(o, r.content(depth+1))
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

func (r *javaReader) object(depth int) any {
	class := r.class(depth)
	place := r.reserve()
	if class == nil {
		r.fail()
		return nil
	}
	o := &object{}
	r.seen[place] = o
	r.fields(class, o, depth)
	switch {
	case strings.HasPrefix(class.name, "java.lang."): // Long, Integer and so on
		r.seen[place] = cmp.Or(o.get("value"), any(o))
	case strings.HasPrefix(class.name, "java.util.Collections$"): // unmodifiable and synchronized views
		r.seen[place] = cmp.Or(o.get("m"), o.get("c"), any(o))
	}
	return r.seen[place]
}

// fields reads the fields of a class behind those of the classes that it extends.
func (r *javaReader) fields(class *javaClass, o *object, depth int) {
	const written, serializable, external, blocks = 0x01, 0x02, 0x04, 0x08
	if class == nil || !r.node(depth) {
		return
	}
	r.fields(class.super, o, depth+1)
	if class.flags&serializable != 0 {
		for _, field := range class.fields {
			next, isObject := r.peek(), field.kind == 'L' || field.kind == '['
			if r.failed || isObject && (next == javaBlock || next == javaLongBlock || next == javaEnd) {
				break // writeObject has not called defaultWriteObject
			}
			r.put(o, field.name, r.field(field.kind, depth))
		}
	}
	switch {
	case class.flags&(serializable|written) == serializable|written, class.flags&(external|blocks) == external|blocks:
		r.annotation(o, class.isMap(), depth)
	case class.flags&external != 0:
		r.fail() // nothing says where it ends
	}
}

func (r *javaReader) field(kind byte, depth int) any {
	switch kind {
	case 'L', '[':
		return r.content(depth + 1)
	case 'Z':
		return r.byte() != 0
	case 'B':
		return strconv.Itoa(int(int8(r.byte())))
	case 'S':
		return strconv.Itoa(int(int16(r.big(2))))
	case 'I':
		return strconv.Itoa(int(int32(r.big(4))))
	case 'J':
		return strconv.FormatInt(int64(r.big(8)), 10)
	case 'C':
		r.take(2)
	case 'F':
		r.take(4)
	case 'D':
		r.take(8)
	default:
		r.fail()
	}
	return nil
}

func (r *javaReader) array(depth int) any {
	class := r.class(depth)
	o := &object{}
	r.remember(o)
	if class == nil || len(class.name) < 2 {
		r.fail()
		return nil
	}
	count := r.big(4)
	if class.name[1] == 'B' {
		r.text(count)
		return o
	}
	for range count {
		if !r.node(depth) {
			return nil
		}
		r.add(o, r.field(class.name[1], depth))
	}
	return o
}
