package payload

import (
	"strconv"

	"github.com/tinylib/msgp/msgp"
)

func msgpack(s *source) any {
	value, _ := msgpackValue(s, []byte(s.rest), 0)
	return value
}

// msgpackValue returns the first value of in, and what follows it.
func msgpackValue(s *source, in []byte, depth int) (value any, rest []byte) {
	if !s.node(depth) {
		return nil, nil
	}
	var err error
	switch msgp.NextType(in) {
	case msgp.StrType:
		value, rest, err = msgp.ReadStringBytes(in)
	case msgp.BinType:
		var text []byte
		text, rest, err = msgp.ReadBytesZC(in)
		value = string(text)
	case msgp.IntType:
		var n int64
		n, rest, err = msgp.ReadInt64Bytes(in)
		value = strconv.FormatInt(n, 10)
	case msgp.UintType:
		var n uint64
		n, rest, err = msgp.ReadUint64Bytes(in)
		value = strconv.FormatUint(n, 10)
	case msgp.BoolType:
		value, rest, err = msgp.ReadBoolBytes(in)
	case msgp.MapType, msgp.ArrayType:
		return msgpackObject(s, in, depth)
	default:
		rest, err = msgp.Skip(in)
	}
	if err != nil {
		s.fail()
	}
	return value, rest
}

func msgpackObject(s *source, in []byte, depth int) (value any, rest []byte) {
	list := msgp.NextType(in) == msgp.ArrayType
	header := msgp.ReadMapHeaderBytes
	if list {
		header = msgp.ReadArrayHeaderBytes
	}
	count, rest, err := header(in)
	if err != nil {
		s.fail()
	}
	o := object{}
	for range count {
		if s.failed {
			return nil, nil
		}
		if list {
			value, rest = msgpackValue(s, rest, depth+1)
			o.add(value)
			continue
		}
		var name any
		name, rest = msgpackValue(s, rest, depth+1)
		value, rest = msgpackValue(s, rest, depth+1)
		o.put(name, value)
	}
	return o, rest
}
