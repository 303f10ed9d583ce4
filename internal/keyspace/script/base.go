package script

import (
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func baseLibrary() functionTable {
	iterator := newFunction("next", baseNext)
	return functionTable{
		"pairs":        func(c luaCall) int { return c.pushResults(iterator, c.tableArg(), lua.LNil) },
		"next":         baseNext,
		"select":       baseSelect,
		"assert":       baseAssert,
		"error":        baseError,
		"pcall":        basePCall,
		"xpcall":       baseXPCall,
		"getmetatable": baseGetMetatable,
		"setmetatable": baseSetMetatable,
		"tonumber":     baseToNumber,
		"tostring":     baseToString,
		"unpack":       baseUnpack,
		"rawset": func(c luaCall) int {
			c.rawSet(c.tableArg(), c.anyArg(2), c.anyArg(3))
			return c.pushResults(c.Get(1))
		},
	}
}

func baseNext(c luaCall) int {
	if key, value := nextEntry(c.tableArg(), c.Get(2)); key != lua.LNil {
		return c.pushResults(key, value)
	}
	return c.pushResults(lua.LNil)
}

func baseSelect(c luaCall) int {
	if c.Get(1) == lua.LString("#") {
		return c.pushResults(lua.LNumber(c.GetTop() - 1))
	}
	first := c.intArg(1)
	if first < 0 {
		first += c.GetTop()
	}
	c.checkArg(first >= 1, 1, "index out of range")
	return max(c.GetTop()-first, 0)
}

func baseAssert(c luaCall) int {
	if lua.LVIsFalse(c.anyArg(1)) {
		c.throwAt(1, c.stringArgOr(2, "assertion failed!"))
	}
	return c.GetTop()
}

func baseError(c luaCall) int {
	level := c.intArgOr(2, 1)
	if message, ok := toString(c.Get(1)); ok && level > 0 {
		c.throwAt(level, message)
	}
	return c.throw(c.Get(1))
}

func (c luaCall) throwAt(level int, message string) {
	c.chargeMemory(len(message))
	c.throw(lua.LString(c.callerPosition(level) + message))
}

// stringOperandError ends gopher-lua's message for arithmetic on a string and a table whose metamethod is no function.
// It has then tried to parse the string itself, which makes two copies.
const stringOperandError = "operation between table and string"

// protectedCall calls the first value on the stack with the others. It replaces the stack with true and the results, or
// returns the thrown value. It does not catch an exceeded limit.
func (c luaCall) protectedCall() lua.LValue {
	if c.level >= maxSyntaxDepth {
		return lua.LString("C stack overflow")
	}
	if c.level == len(c.states) && c.level >= freeStates {
		c.chargeMemory(stateCost)
	}
	var results []lua.LValue
	thrown := c.runProtected(func(inner luaCall) {
		c.XMoveTo(inner.LState, c.GetTop())
		inner.Call(inner.GetTop()-1, lua.MultRet)
		inner.chargeMemoryForItems(max(inner.GetTop()-freeResults, 0), slotCost)
		results = make([]lua.LValue, inner.GetTop())
		for i := range results {
			results[i] = inner.Get(i + 1)
		}
	})
	message, _ := thrown.(lua.LString)
	c.chargeMemory(len(message))
	if strings.HasSuffix(string(message), stringOperandError) {
		c.chargeMemoryForItems(2, c.allocated) // no string is larger
	}
	c.SetTop(0)
	c.Push(lua.LTrue)
	c.pushResults(results...)
	return thrown
}

func basePCall(c luaCall) int {
	c.anyArg(1)
	thrown := c.protectedCall()
	if thrown == nil {
		return c.GetTop()
	}
	if message, ok := stringField(thrown, "err"); ok {
		// return the error table's message as a string, as Redis 7 does for scripts written for Redis 6
		thrown = lua.LString(message)
	}
	return c.pushResults(lua.LFalse, thrown)
}

func baseXPCall(c luaCall) int {
	handler := c.anyArg(2)
	c.SetTop(1)
	thrown := c.protectedCall()
	if thrown == nil {
		return c.GetTop()
	}
	c.SetTop(0)
	c.pushResults(handler, thrown)
	if c.protectedCall() != nil {
		return c.pushResults(lua.LFalse, lua.LString("error in error handling"))
	}
	return c.pushResults(lua.LFalse, c.Get(2))
}

func baseGetMetatable(c luaCall) int {
	if metatable := c.GetMetatable(c.anyArg(1)); metatable != c.env.scalarMetatable {
		return c.pushResults(metatable)
	}
	return c.pushResults(lua.LNil)
}

func baseSetMetatable(c luaCall) int {
	t, metatable := c.tableArg(), c.Get(2)
	c.checkArg(c.GetTop() > 1 && (metatable == lua.LNil || metatable.Type() == lua.LTTable), 2, "nil or table expected")
	if c.GetMetaField(t, "__metatable") != lua.LNil {
		c.throwf("cannot change a protected metatable")
	}
	c.requireWritable(t).Metatable = metatable
	return c.pushResults(t)
}

func baseToNumber(c luaCall) int {
	base := c.intArgOr(2, 10)
	if base == 10 {
		if n, ok := c.toNumber(c.anyArg(1)); ok {
			return c.pushResults(lua.LNumber(n))
		}
		return c.pushResults(lua.LNil)
	}
	digits := strings.Trim(c.stringArg(1), whitespace)
	c.checkArg(2 <= base && base <= 36, 2, "base out of range")
	if len(digits) > maxNumberBytes {
		return c.pushResults(lua.LNil)
	}
	if base == 16 {
		digits = strings.TrimPrefix(strings.ToLower(digits), "0x")
	}
	if n, err := strconv.ParseUint(digits, base, 64); err == nil || n > 0 { // saturates, as strtoul does
		return c.pushResults(lua.LNumber(n))
	}
	return c.pushResults(lua.LNil)
}

func baseToString(c luaCall) int {
	v := c.anyArg(1)
	if handler := c.GetMetaField(v, "__tostring"); handler != lua.LNil {
		return c.pushResults(c.invoke(handler, v))
	}
	s := rawToString(v)
	if v.Type() != lua.LTString {
		c.chargeMemory(len(s))
	}
	return c.pushResults(lua.LString(s))
}

func baseUnpack(c luaCall) int {
	t := c.tableArg()
	first, last := c.intArgOr(2, 1), c.intArgOr(3, t.Len())
	count := max(last-first+1, 0)
	if count+c.GetTop() > maxValues {
		c.throwf("too many results to unpack")
	}
	for i := range count {
		c.Push(t.RawGet(lua.LNumber(first + i)))
	}
	return count
}
