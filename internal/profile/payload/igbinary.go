package payload

import (
	"strconv"
	"strings"
)

// igbinaryReader reads the format of PHP's extension igbinary 3 (its source: igbinary.c, enum igbinary_type). Each
// text is written once; later it is a number. So are arrays and objects.
type igbinaryReader struct {
	*source
	texts []string
	seen  []any
}

func igbinary(s *source) any {
	if version := s.big(4); version != 1 && version != 2 {
		s.fail()
	}
	return (&igbinaryReader{source: s}).value(0)
}

func (r *igbinaryReader) value(depth int) any {
	if !r.node(depth) {
		return nil
	}
	kind := r.byte()
	switch kind {
	case 0x00:
		return nil
	case 0x04, 0x05:
		return kind == 0x05
	case 0x0c: // a double
		r.take(8)
		return nil
	case 0x01, 0x02, 0x03: // an earlier array
		return r.earlier(r.big(1 << (kind - 0x01)))
	case 0x22, 0x23, 0x24: // an earlier object
		return r.earlier(r.big(1 << (kind - 0x22)))
	case 0x25: // a variable that has several names
		return r.shared(depth)
	case 0x14, 0x15, 0x16:
		return r.fields(kind, depth)
	case 0x17, 0x18, 0x19:
		r.newText(1 << (kind - 0x17))
		return r.instance(depth)
	case 0x1a, 0x1b, 0x1c:
		r.oldText(1 << (kind - 0x1a))
		return r.instance(depth)
	}
	return r.scalar(kind)
}

// scalar reads a text or a whole number: all that can also be a name.
func (r *igbinaryReader) scalar(kind byte) any {
	switch kind {
	case 0x06, 0x08, 0x0a, 0x20:
		return strconv.FormatUint(r.big(numberSize(kind)), 10)
	case 0x07, 0x09, 0x0b, 0x21:
		return "-" + strconv.FormatUint(r.big(numberSize(kind)), 10)
	case 0x0d:
		return ""
	case 0x0e, 0x0f, 0x10:
		return r.oldText(1 << (kind - 0x0e))
	case 0x11, 0x12, 0x13:
		return r.newText(1 << (kind - 0x11))
	}
	r.fail()
	return nil
}

func numberSize(kind byte) int {
	if kind >= 0x20 {
		return 8
	}
	return 1 << ((kind - 0x06) / 2)
}

func (r *igbinaryReader) newText(size int) string {
	text := r.text(r.big(size))
	r.texts = append(r.texts, text)
	return text
}

func (r *igbinaryReader) oldText(size int) string {
	n := r.big(size)
	if n >= uint64(len(r.texts)) {
		r.fail()
		return ""
	}
	return r.texts[n]
}

func (r *igbinaryReader) earlier(n uint64) any {
	if n >= uint64(len(r.seen)) {
		r.fail()
		return nil
	}
	return r.seen[n]
}

// shared reads a variable that has several names. Texts and numbers only have a number here; arrays and objects
// always do.
func (r *igbinaryReader) shared(depth int) any {
	const plain = "\x00\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10\x11\x12\x13\x20\x21"
	if len(r.rest) == 0 || strings.IndexByte(plain, r.rest[0]) < 0 {
		return r.value(depth + 1)
	}
	place := len(r.seen)
	r.seen = append(r.seen, nil)
	value := r.value(depth + 1)
	r.seen[place] = value
	return value
}

// instance reads an object's fields; its class has been read.
func (r *igbinaryReader) instance(depth int) any {
	kind := r.byte()
	switch kind {
	case 0x14, 0x15, 0x16:
		return r.fields(kind, depth)
	case 0x1d, 0x1e, 0x1f: // a class with a format of its own
		r.seen = append(r.seen, nil)
		r.text(r.big(1 << (kind - 0x1d)))
		return Unreadable{}
	case 0x27: // a case of an enum
		r.seen = append(r.seen, nil)
		r.scalar(r.byte())
		return nil
	}
	r.fail()
	return nil
}

func (r *igbinaryReader) fields(kind byte, depth int) any {
	fields := &object{}
	r.seen = append(r.seen, fields)
	for range r.big(1 << (kind - 0x14)) {
		if r.failed {
			return nil
		}
		name, _ := r.scalar(r.byte()).(string)
		r.put(fields, phpName(name), r.value(depth+1))
	}
	return fields
}
