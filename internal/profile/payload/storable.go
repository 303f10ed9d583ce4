package payload

import "strconv"

// storableReader reads what Perl's Storable::nfreeze writes (Storable.xs, the SX_ constants). Tied variables, code and
// regular expressions are not supported.
type storableReader struct {
	*source
	seen []any // every value has a number; a container is nil until it is complete
}

func storable(s *source) any {
	s.expect("\x05") // major version 2 in network byte order
	s.byte()
	return (&storableReader{source: s}).value(0)
}

func (r *storableReader) value(depth int) any {
	if !r.node(depth) {
		return nil
	}
	kind := r.byte()
	switch kind {
	case 0: // OBJECT: an earlier value
		if n := r.big(4); n < uint64(len(r.seen)) {
			return r.seen[n]
		}
		r.fail()
		return nil
	case 17, 18: // BLESS with the name of a class, IX_BLESS with its number
		n := r.big(1)
		if n&0x80 != 0 {
			n = r.big(4)
		}
		if kind == 17 {
			r.text(n)
		}
		return r.value(depth + 1)
	}
	number := len(r.seen)
	r.seen = append(r.seen, nil)
	value := r.newValue(kind, depth+1)
	r.seen[number] = value
	return value
}

func (r *storableReader) newValue(kind byte, depth int) any {
	switch kind {
	case 1, 24: // LSCALAR, LUTF8STR
		return r.text(r.big(4))
	case 10, 23: // SCALAR, UTF8STR
		return r.text(r.big(1))
	case 8: // BYTE
		return strconv.Itoa(int(r.byte()) - 128)
	case 9: // NETINT
		return strconv.Itoa(int(int32(r.big(4))))
	case 5, 14, 31: // UNDEF, SV_UNDEF, SVUNDEF_ELEM
		return nil
	case 15, 16, 35, 36: // SV_YES, SV_NO, BOOLEAN_TRUE, BOOLEAN_FALSE
		return kind == 15 || kind == 35
	case 4, 20, 27, 28: // REF, OVERLOAD, WEAKREF, WEAKOVERLOAD
		return r.value(depth)
	case 2: // ARRAY
		list := &object{}
		for n := r.big(4); n > 0 && !r.failed; n-- {
			r.add(list, r.value(depth))
		}
		return list
	case 3: // HASH
		return r.hash(0, depth)
	case 25: // FLAG_HASH
		return r.hash(1, depth)
	case 19: // HOOK
		r.skipHook(depth)
		return Unreadable{}
	}
	r.fail()
	return nil
}

func (r *storableReader) hash(flagBytes, depth int) any {
	fields := &object{}
	r.take(flagBytes)
	for n := r.big(4); n > 0 && !r.failed; n-- {
		value := r.value(depth)
		r.take(flagBytes)
		r.put(fields, r.text(r.big(4)), value)
	}
	return fields
}

// skipHook skips an instance of a class that has its own format, such as DateTime.
func (r *storableReader) skipHook(depth int) {
	const tied, longClass, longText, longList, knownClass, recurse, hasList = 3, 4, 8, 0x10, 0x20, 0x40, 0x80
	flags := r.byte()
	if flags&tied == tied {
		r.fail()
	}
	for ; flags&recurse != 0; flags = r.byte() {
		r.value(depth)
	}
	length := func(long byte) uint64 {
		if flags&long != 0 {
			return r.big(4)
		}
		return r.big(1)
	}
	if n := length(longClass); flags&knownClass == 0 {
		r.text(n)
	}
	r.text(length(longText))
	if flags&hasList != 0 {
		r.text(4 * length(longList))
	}
}
