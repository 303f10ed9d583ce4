package payload

import (
	"strconv"
	"strings"
)

// igbinaryReader reads the format of the PHP extension igbinary 3 (see igbinary.c, enum igbinary_type). Each string,
// array and object is written once; later occurrences refer to it by index.
type igbinaryReader struct {
	*inputCursor
	texts []string
	seen  []any
}

func decodeIgbinary(s *inputCursor) any {
	if version := s.takeBigEndian(4); version != 1 && version != 2 {
		s.markDecodingFailed()
	}
	return (&igbinaryReader{inputCursor: s}).readValue(0)
}

func (r *igbinaryReader) readValue(depth int) any {
	if !r.enforceDecodingLimits(depth) {
		return nil
	}
	kind := r.takeByte()
	switch kind {
	case 0x00:
		return nil
	case 0x04, 0x05:
		return kind == 0x05
	case 0x0c: // a double
		r.take(8)
		return nil
	case 0x01, 0x02, 0x03: // an earlier array
		return r.resolveBackref(r.takeBigEndian(1 << (kind - 0x01)))
	case 0x22, 0x23, 0x24: // an earlier object
		return r.resolveBackref(r.takeBigEndian(1 << (kind - 0x22)))
	case 0x25: // a variable that has several names
		return r.readPHPReference(depth)
	case 0x14, 0x15, 0x16:
		return r.readFields(kind, depth)
	case 0x17, 0x18, 0x19:
		r.readAndInternString(1 << (kind - 0x17))
		return r.readObject(depth)
	case 0x1a, 0x1b, 0x1c:
		r.readInternedStringRef(1 << (kind - 0x1a))
		return r.readObject(depth)
	}
	return r.readScalar(kind)
}

// readScalar reads a string or an integer, the types that can also be a member's name.
func (r *igbinaryReader) readScalar(kind byte) any {
	switch kind {
	case 0x06, 0x08, 0x0a, 0x20:
		return strconv.FormatUint(r.takeBigEndian(igbinaryOperandBytes(kind)), 10)
	case 0x07, 0x09, 0x0b, 0x21:
		return "-" + strconv.FormatUint(r.takeBigEndian(igbinaryOperandBytes(kind)), 10)
	case 0x0d:
		return ""
	case 0x0e, 0x0f, 0x10:
		return r.readInternedStringRef(1 << (kind - 0x0e))
	case 0x11, 0x12, 0x13:
		return r.readAndInternString(1 << (kind - 0x11))
	}
	r.markDecodingFailed()
	return nil
}

func igbinaryOperandBytes(typeTag byte) int {
	if typeTag >= 0x20 {
		return 8
	}
	return 1 << ((typeTag - 0x06) / 2)
}

func (r *igbinaryReader) readAndInternString(lengthPrefixBytes int) string {
	text := r.takeString(r.takeBigEndian(lengthPrefixBytes))
	r.texts = append(r.texts, text)
	return text
}

func (r *igbinaryReader) readInternedStringRef(indexBytes int) string {
	n := r.takeBigEndian(indexBytes)
	if n >= uint64(len(r.texts)) {
		r.markDecodingFailed()
		return ""
	}
	return r.texts[n]
}

func (r *igbinaryReader) resolveBackref(n uint64) any {
	if n >= uint64(len(r.seen)) {
		r.markDecodingFailed()
		return nil
	}
	return r.seen[n]
}

// readPHPReference reads a PHP reference (&$x). A scalar gets a back-reference index only when it is wrapped in one;
// arrays and objects always get one.
func (r *igbinaryReader) readPHPReference(depth int) any {
	const plain = "\x00\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10\x11\x12\x13\x20\x21"
	if len(r.rest) == 0 || strings.IndexByte(plain, r.rest[0]) < 0 {
		return r.readValue(depth + 1)
	}
	place := len(r.seen)
	r.seen = append(r.seen, nil)
	value := r.readValue(depth + 1)
	r.seen[place] = value
	return value
}

// readObject reads an object's fields. The caller has already read its class name.
func (r *igbinaryReader) readObject(depth int) any {
	kind := r.takeByte()
	switch kind {
	case 0x14, 0x15, 0x16:
		return r.readFields(kind, depth)
	case 0x1d, 0x1e, 0x1f: // an object with custom serialization
		r.seen = append(r.seen, nil)
		r.takeString(r.takeBigEndian(1 << (kind - 0x1d)))
		return UnreadableValue{}
	case 0x27: // a case of an enum
		r.seen = append(r.seen, nil)
		r.readScalar(r.takeByte())
		return nil
	}
	r.markDecodingFailed()
	return nil
}

func (r *igbinaryReader) readFields(kind byte, depth int) any {
	fields := &object{}
	r.seen = append(r.seen, fields)
	for range r.takeBigEndian(1 << (kind - 0x14)) {
		if r.failed {
			return nil
		}
		name, _ := r.readScalar(r.takeByte()).(string)
		r.putMember(fields, phpPropertyName(name), r.readValue(depth+1))
	}
	return fields
}
