package payload

import "strconv"

// storableReader reads what Perl's Storable::nfreeze writes (Storable.xs, the SX_ constants). Tied variables, code and
// regular expressions are not supported.
type storableReader struct {
	*inputCursor
	seen []any // back-reference targets by index; a container is nil until fully read
}

func decodeStorable(s *inputCursor) any {
	s.expect("\x05") // major version 2 in network byte order
	s.takeByte()
	return (&storableReader{inputCursor: s}).readValue(0)
}

func (r *storableReader) readValue(depth int) any {
	if !r.enforceDecodingLimits(depth) {
		return nil
	}
	kind := r.takeByte()
	switch kind {
	case 0: // OBJECT: an earlier value
		if n := r.takeBigEndian(4); n < uint64(len(r.seen)) {
			return r.seen[n]
		}
		r.markDecodingFailed()
		return nil
	case 17, 18: // BLESS with the name of a class, IX_BLESS with its number
		n := r.takeBigEndian(1)
		if n&0x80 != 0 {
			n = r.takeBigEndian(4)
		}
		if kind == 17 {
			r.takeString(n)
		}
		return r.readValue(depth + 1)
	}
	number := len(r.seen)
	r.seen = append(r.seen, nil)
	value := r.readNonBackrefValue(kind, depth+1)
	r.seen[number] = value
	return value
}

func (r *storableReader) readNonBackrefValue(kind byte, depth int) any {
	switch kind {
	case 1, 24: // LSCALAR, LUTF8STR
		return r.takeString(r.takeBigEndian(4))
	case 10, 23: // SCALAR, UTF8STR
		return r.takeString(r.takeBigEndian(1))
	case 8: // BYTE
		return strconv.Itoa(int(r.takeByte()) - 128)
	case 9: // NETINT
		return strconv.Itoa(int(int32(r.takeBigEndian(4))))
	case 5, 14, 31: // UNDEF, SV_UNDEF, SVUNDEF_ELEM
		return nil
	case 15, 16, 35, 36: // SV_YES, SV_NO, BOOLEAN_TRUE, BOOLEAN_FALSE
		return kind == 15 || kind == 35
	case 4, 20, 27, 28: // REF, OVERLOAD, WEAKREF, WEAKOVERLOAD
		return r.readValue(depth)
	case 2: // ARRAY
		list := &object{}
		for n := r.takeBigEndian(4); n > 0 && !r.failed; n-- {
			r.appendElement(list, r.readValue(depth))
		}
		return list
	case 3: // HASH
		return r.readHash(0, depth)
	case 25: // FLAG_HASH
		return r.readHash(1, depth)
	case 19: // HOOK
		r.skipCustomSerializedObject(depth)
		return UnreadableValue{}
	}
	r.markDecodingFailed()
	return nil
}

func (r *storableReader) readHash(flagBytes, depth int) any {
	fields := &object{}
	r.take(flagBytes)
	for n := r.takeBigEndian(4); n > 0 && !r.failed; n-- {
		value := r.readValue(depth)
		r.take(flagBytes)
		r.putMember(fields, r.takeString(r.takeBigEndian(4)), value)
	}
	return fields
}

// skipCustomSerializedObject skips an instance of a class that has its own format, such as DateTime.
func (r *storableReader) skipCustomSerializedObject(depth int) {
	const tied, longClass, longText, longList, knownClass, recurse, hasList = 3, 4, 8, 0x10, 0x20, 0x40, 0x80
	flags := r.takeByte()
	if flags&tied == tied {
		r.markDecodingFailed()
	}
	for ; flags&recurse != 0; flags = r.takeByte() {
		r.readValue(depth)
	}
	length := func(long byte) uint64 {
		if flags&long != 0 {
			return r.takeBigEndian(4)
		}
		return r.takeBigEndian(1)
	}
	n := length(longClass)
	if flags&knownClass == 0 {
		r.takeString(n)
	}
	r.takeString(length(longText))
	if flags&hasList != 0 {
		r.takeString(4 * length(longList))
	}
}
