package script

import (
	"errors"
	"math"

	"github.com/tinylib/msgp/msgp"
	lua "github.com/yuin/gopher-lua"
)

// maxPackDepth is where cmsgpack replaces tables with nil: LUACMSGPACK_MAX_NESTING.
const maxPackDepth = 16

func msgpackLibrary() functionTable {
	return functionTable{
		"pack":         msgpackPack,
		"unpack":       func(c luaCall) int { return msgpackUnpack(c, 0, 0) },
		"unpack_one":   func(c luaCall) int { return msgpackUnpack(c, 1, c.intArgOr(2, 0)) },
		"unpack_limit": func(c luaCall) int { return msgpackUnpack(c, c.intArg(2), c.intArgOr(3, 0)) },
	}
}

type msgpackEncoder struct {
	memoryLimitedBuffer
	scratch []byte
}

func msgpackPack(c luaCall) int {
	c.checkArg(c.GetTop() > 0, 0, "MessagePack pack needs input.")
	e := msgpackEncoder{memoryLimitedBuffer: memoryLimitedBuffer{c: c}}
	for i := range c.GetTop() {
		e.encode(c.Get(i+1), 0)
	}
	return c.pushResults(e.value())
}

func (e *msgpackEncoder) emit(b []byte) {
	e.write(string(b))
	e.scratch = b[:0]
}

func (e *msgpackEncoder) encode(value lua.LValue, depth int) {
	if t, ok := value.(*lua.LTable); ok && depth < maxPackDepth {
		e.encodeTable(t, depth+1)
		return
	}
	switch v := value.(type) {
	case lua.LString:
		e.c.chargeMemory(len(v)) // the scratch copy
		e.emit(msgp.AppendString(e.scratch, string(v)))
	case lua.LBool:
		e.emit(msgp.AppendBool(e.scratch, bool(v)))
	case lua.LNumber:
		e.emit(appendNumber(e.scratch, float64(v)))
	default:
		e.emit(msgp.AppendNil(e.scratch))
	}
}

func appendNumber(b []byte, n float64) []byte {
	switch i := toInt64(n); {
	case float64(i) != n:
		return msgp.AppendFloat(b, n)
	case i < 0:
		return msgp.AppendInt64(b, i)
	default:
		return msgp.AppendUint64(b, uint64(i))
	}
}

func (e *msgpackEncoder) encodeTable(t *lua.LTable, depth int) {
	count, highest := e.c.entryCountAndMaxIndex(t)
	isMap := count != highest
	if isMap {
		e.emit(msgp.AppendMapHeader(e.scratch, uint32(count)))
	} else {
		e.emit(msgp.AppendArrayHeader(e.scratch, uint32(count)))
	}
	for key, value := range e.c.tableEntries(t) {
		if isMap {
			e.encode(key, depth)
		}
		e.encode(value, depth)
	}
}

type msgpackDecoder struct {
	c    luaCall
	rest []byte
}

// msgpackUnpack returns the next offset (-1 at the end) and up to limit values. If limit and offset are 0, it returns
// all values and no offset.
func msgpackUnpack(c luaCall, limit, offset int) int {
	input := c.stringArg(1)
	if offset < 0 || limit < 0 {
		c.throwf("Invalid request to unpack with offset of %d and limit of %d.", offset, limit)
	}
	if offset > len(input) {
		c.throwf("Start offset %d greater than input length %d.", offset, len(input))
	}
	all := limit == 0 && offset == 0
	if all {
		limit = math.MaxInt
	}
	d := msgpackDecoder{c: c, rest: unsafeStringBytes(input)[offset:]}
	for c.SetTop(0); len(d.rest) > 0 && c.GetTop() < limit; {
		c.Push(d.decode(0))
	}
	if !all {
		offset = len(input) - len(d.rest)
		if len(d.rest) == 0 {
			offset = -1
		}
		c.Insert(lua.LNumber(offset), 1)
	}
	return c.GetTop()
}

func (d *msgpackDecoder) decode(depth int) lua.LValue {
	if depth > maxNesting {
		d.c.throwf("stack overflow (too many nested data structures)")
	}
	switch msgp.NextType(d.rest) {
	case msgp.NilType:
		d.rest = d.rest[1:]
		return lua.LNil
	case msgp.BoolType:
		return lua.LBool(readMsgpack(d, msgp.ReadBoolBytes))
	case msgp.IntType:
		return lua.LNumber(readMsgpack(d, msgp.ReadInt64Bytes))
	case msgp.UintType:
		return lua.LNumber(readMsgpack(d, msgp.ReadUint64Bytes))
	case msgp.Float32Type, msgp.Float64Type:
		return lua.LNumber(readMsgpack(d, msgp.ReadFloat64Bytes))
	case msgp.ArrayType:
		return d.c.newArray(int(readMsgpack(d, msgp.ReadArrayHeaderBytes)),
			func(int) lua.LValue { return d.decode(depth + 1) })
	case msgp.MapType:
		t := d.c.newTable()
		for range readMsgpack(d, msgp.ReadMapHeaderBytes) {
			d.c.rawSet(t, d.decode(depth+1), d.decode(depth+1))
		}
		return t
	default: // a string or an error: cmsgpack has no binary and no extension types
		s := readMsgpack(d, msgp.ReadStringZC)
		d.c.chargeMemory(len(s))
		return lua.LString(s)
	}
}

func readMsgpack[T any](d *msgpackDecoder, reader func([]byte) (T, []byte, error)) T {
	v, rest, err := reader(d.rest)
	if errors.Is(err, msgp.ErrShortBytes) {
		d.c.throwf("Missing bytes in input.")
	} else if err != nil {
		d.c.throwf("Bad data format in input.")
	}
	d.rest = rest
	return v
}
