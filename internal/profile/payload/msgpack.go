package payload

import "strconv"

// decodeMsgpack decodes the top level of a MessagePack value and leaves nested values undecoded
// (github.com/msgpack/msgpack, spec.md).
func decodeMsgpack(s *inputCursor) any {
	kind, data, parts := readMsgpackToken(s)
	number := inputCursor{rest: data}
	switch {
	case kind <= 0x7f, kind >= 0xe0:
		return strconv.Itoa(int(int8(kind)))
	case kind <= 0x9f, kind >= 0xdc:
		return decodeMsgpackContainer(s, parts, kind <= 0x8f || kind >= 0xde)
	case kind <= 0xbf, kind >= 0xd9, kind >= 0xc4 && kind <= 0xc6:
		return data
	case kind == 0xc2, kind == 0xc3:
		return kind == 0xc3
	case kind >= 0xcc && kind <= 0xcf:
		return strconv.FormatUint(number.takeBigEndian(len(data)), 10)
	case kind >= 0xd0 && kind <= 0xd3:
		unused := 64 - 8*len(data)
		return strconv.FormatInt(int64(number.takeBigEndian(len(data)))<<unused>>unused, 10)
	case kind == 0xc0, kind == 0xca, kind == 0xcb:
		return nil
	}
	return UnreadableValue{}
}

func decodeMsgpackContainer(s *inputCursor, childCount uint64, isMap bool) any {
	o := &object{}
	for ; childCount > 0 && s.charge(tokenBytes); childCount-- {
		var name any
		if isMap {
			s.charge(2 * visitBytes) // for decoding and filtering the name
			childCount--
			name = UnreadableValue{}
			raw := takeRawMsgpack(s)
			if _, _, nested := readMsgpackToken(&inputCursor{rest: raw}); nested == 0 {
				name = s.runDecoders(raw, decodeMsgpack)
			}
		}
		s.addUndecodedMember(o, name, takeRawMsgpack(s), decodeMsgpack)
	}
	return o
}

// takeRawMsgpack consumes and returns one undecoded MessagePack value. It does not recurse, so it has no depth limit.
func takeRawMsgpack(s *inputCursor) string {
	start := s.rest
	for pending := uint64(1); pending > 0 && s.charge(tokenBytes); pending-- {
		_, _, parts := readMsgpackToken(s)
		pending += parts
	}
	return start[:len(start)-len(s.rest)]
}

// readMsgpackToken takes a scalar with its data, or the header of a container with the number of values that follow.
func readMsgpackToken(s *inputCursor) (kind byte, data string, childCount uint64) {
	switch kind = s.takeByte(); {
	case kind <= 0x7f, kind >= 0xe0:
	case kind <= 0x8f:
		childCount = 2 * uint64(kind&0x0f)
	case kind <= 0x9f:
		childCount = uint64(kind & 0x0f)
	case kind <= 0xbf:
		data = s.take(int(kind & 0x1f))
	case kind <= 0xc3:
	case kind <= 0xc6: // bin
		data = s.takeString(s.takeBigEndian(1 << (kind - 0xc4)))
	case kind <= 0xc9: // ext
		data = s.takeString(1 + s.takeBigEndian(1<<(kind-0xc7)))
	case kind <= 0xd3: // float, uint, int
		data = s.take(1 << (kind & 3))
	case kind <= 0xd8: // fixext
		data = s.take(1 + 1<<(kind-0xd4))
	case kind <= 0xdb: // str
		data = s.takeString(s.takeBigEndian(1 << (kind - 0xd9)))
	case kind <= 0xdd:
		childCount = s.takeBigEndian(2 << (kind - 0xdc))
	default:
		childCount = 2 * s.takeBigEndian(2<<(kind-0xde))
	}
	return kind, data, childCount
}
