package script

import (
	"fmt"
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"
)

// bitLibrary is Lua BitOp (https://bitop.luajit.org/api.html). Results are signed 32-bit integers.
func bitLibrary() functionTable {
	return functionTable{
		"tobit":   bitUnary(func(a uint32) uint32 { return a }),
		"bnot":    bitUnary(func(a uint32) uint32 { return ^a }),
		"bswap":   bitUnary(bits.ReverseBytes32),
		"band":    bitFold(func(a, b uint32) uint32 { return a & b }),
		"bor":     bitFold(func(a, b uint32) uint32 { return a | b }),
		"bxor":    bitFold(func(a, b uint32) uint32 { return a ^ b }),
		"lshift":  bitShift(func(a uint32, n int) uint32 { return a << n }),
		"rshift":  bitShift(func(a uint32, n int) uint32 { return a >> n }),
		"arshift": bitShift(func(a uint32, n int) uint32 { return uint32(int32(a) >> n) }),
		"rol":     bitShift(bits.RotateLeft32),
		"ror":     bitShift(func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) }),
		"tohex":   bitToHex,
	}
}

// uint32Arg rounds to an integer modulo 2^32: the addition moves that integer into the low bits of the mantissa.
func (c luaCall) uint32Arg(i int) uint32 {
	return uint32(math.Float64bits(c.numberArg(i) + (1<<52 + 1<<51)))
}

func bitUnary(op func(uint32) uint32) goFunction {
	return func(c luaCall) int { return c.pushResults(lua.LNumber(int32(op(c.uint32Arg(1))))) }
}

func bitShift(op func(uint32, int) uint32) goFunction {
	return func(c luaCall) int {
		return c.pushResults(lua.LNumber(int32(op(c.uint32Arg(1), int(c.uint32Arg(2)%32)))))
	}
}

func bitFold(op func(a, b uint32) uint32) goFunction {
	return func(c luaCall) int {
		result := c.uint32Arg(1)
		for i := 2; i <= c.GetTop(); i++ {
			result = op(result, c.uint32Arg(i))
		}
		return c.pushResults(lua.LNumber(int32(result)))
	}
}

func bitToHex(c luaCall) int {
	format, digits := "%08x", min(max(c.intArgOr(2, 8), -8), 8)
	if digits < 0 {
		format, digits = "%08X", -digits
	}
	c.chargeMemory(8)
	return c.pushResults(lua.LString(fmt.Sprintf(format, c.uint32Arg(1))[8-digits:]))
}
