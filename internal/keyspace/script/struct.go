package script

import (
	"math"
	"math/bits"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// structLibrary is https://www.inf.puc-rio.br/~roberto/struct/ with the sizes and the byte order of amd64.
func structLibrary() functionTable {
	return functionTable{"pack": structPack, "unpack": structUnpack, "size": structSize}
}

const maxIntegerBytes = 32

// structLayout iterates over the fields of a format.
type structLayout struct {
	c         luaCall
	format    string // the unread part
	bigEndian bool
	alignment int

	option byte // of the current field
	size   int  // in bytes; 0 if it depends on the data
}

func newStructLayout(c luaCall) *structLayout {
	return &structLayout{c: c, format: c.stringArg(1), alignment: 1}
}

func (l *structLayout) nextField() bool {
	for l.format != "" {
		l.c.checkInterrupt()
		switch l.option, l.format = l.format[0], l.format[1:]; l.option {
		case ' ':
		case '<', '>':
			l.bigEndian = l.option == '>'
		case '!':
			if l.alignment = l.parseCount(8); bits.OnesCount(uint(l.alignment)) != 1 {
				l.c.throwf("alignment %d is not a power of 2", l.alignment)
			}
		default:
			l.size = l.fieldSize()
			return true
		}
	}
	return false
}

func (l *structLayout) fieldSize() int {
	switch l.option {
	case 'b', 'B', 'x':
		return 1
	case 'h', 'H':
		return 2
	case 'f':
		return 4
	case 'l', 'L', 'T', 'd':
		return 8
	case 'c':
		return l.parseCount(1)
	case 'i', 'I':
		size := l.parseCount(4)
		if size > maxIntegerBytes {
			l.c.throwf("integral size %d is larger than limit of %d", size, maxIntegerBytes)
		}
		return size
	}
	l.c.checkArg(l.option == 's', 1, "invalid format option '"+string(l.option)+"'")
	return 0
}

func (l *structLayout) parseCount(fallback int) (n int) {
	if !isDigit(byteAt(l.format, 0)) {
		return fallback
	}
	if n, l.format = cutDigits(l.format, 9); isDigit(byteAt(l.format, 0)) {
		l.c.throwf("integral size overflow")
	}
	return n
}

// padding returns the number of bytes between offset and the current field.
func (l *structLayout) padding(offset int) int {
	if l.size == 0 || l.option == 'c' {
		return 0
	}
	unit := min(l.size, l.alignment)
	return (unit - offset&(unit-1)) & (unit - 1)
}

// bitOffsetOfByte returns the position in bits of byte i of the current field.
func (l *structLayout) bitOffsetOfByte(i int) int {
	if l.bigEndian {
		return 8 * (l.size - 1 - i)
	}
	return 8 * i
}

func (l *structLayout) encode(n float64) string {
	word := toUint64(n)
	switch l.option {
	case 'f':
		word = uint64(math.Float32bits(float32(n)))
	case 'd':
		word = math.Float64bits(n)
	}
	b := make([]byte, l.size)
	for i := range b {
		b[i] = byte(word >> l.bitOffsetOfByte(i))
	}
	return string(b)
}

func (l *structLayout) decode(data string) lua.LNumber {
	var word uint64
	for i := range l.size {
		word |= uint64(data[i]) << l.bitOffsetOfByte(i)
	}
	switch l.option {
	case 'f':
		return lua.LNumber(math.Float32frombits(uint32(word)))
	case 'd':
		return lua.LNumber(math.Float64frombits(word))
	case 'b', 'h', 'i', 'l':
		unused := max(64-8*l.size, 0)
		return lua.LNumber(int64(word) << unused >> unused)
	}
	return lua.LNumber(word)
}

func structPack(c luaCall) int {
	out, arg := memoryLimitedBuffer{c: c}, 2
	for l := newStructLayout(c); l.nextField(); {
		out.write(strings.Repeat("\x00", l.padding(out.text.Len())))
		switch l.option {
		case 'x':
			out.write("\x00")
			continue
		case 's':
			out.write(c.stringArg(arg), "\x00")
		case 'c':
			s := c.stringArg(arg)
			c.checkArg(len(s) >= l.size, arg, "string too short")
			if l.size > 0 {
				s = s[:l.size]
			}
			out.write(s)
		default:
			out.write(l.encode(c.numberArg(arg)))
		}
		arg++
	}
	return c.pushResults(out.value())
}

func structUnpack(c luaCall) int {
	l := newStructLayout(c)
	data := c.stringArg(2)
	offset := c.intArgOr(3, 1) - 1
	c.checkArg(offset >= 0, 3, "offset must be 1 or greater")
	for c.SetTop(0); l.nextField(); offset += l.size {
		if l.option == 'c' && l.size == 0 {
			if _, ok := c.toNumber(c.Get(-1)); !ok {
				c.throwf("format 'c0' needs a previous size")
			}
			l.size = c.intArg(c.GetTop())
			c.Pop(1)
		}
		offset += l.padding(offset)
		c.checkArg(l.size >= 0 && l.size <= len(data)-offset, 2, "data string too short")
		switch l.option {
		case 'x':
		case 'c':
			c.Push(lua.LString(data[offset:][:l.size]))
		case 's':
			s, _, found := strings.Cut(data[offset:], "\x00")
			if !found {
				c.throwf("unfinished string in data")
			}
			l.size = len(s) + 1
			c.Push(lua.LString(s))
		default:
			c.Push(l.decode(data[offset:]))
		}
	}
	c.Push(lua.LNumber(offset + 1))
	return c.GetTop()
}

func structSize(c luaCall) int {
	size := 0
	for l := newStructLayout(c); l.nextField(); {
		c.checkArg(l.option != 's', 1, "option 's' has no fixed size")
		c.checkArg(l.option != 'c' || l.size > 0, 1, "option 'c0' has no fixed size")
		size += l.padding(size) + l.size
	}
	return c.pushResults(lua.LNumber(size))
}
