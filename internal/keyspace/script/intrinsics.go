package script

import (
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// Names of the intrinsics: Go functions that compiled scripts call in place of Lua operations that allocate or write to
// tables.
const (
	opSet       = "(set)"
	opSetGlobal = "(set global)"
	opTable     = "(table)"
	opClosure   = "(closure)"
	opConcat    = "(concat)"
	opModulo    = "(modulo)"
	opLoopBound = "(loop bound)"
)

// Letters in the first argument of opTable, the table constructor helper. Each describes one field of the table.
// Arguments that no letter describes are array items.
const (
	shapeItem = 'i' // a value for the next index
	shapePair = 'p' // a key and a value
	shapeMore = '+' // last letter only: the constructor is split, so return a function that takes the remaining fields
)

func intrinsicFunctions() functionTable {
	return functionTable{
		opSet:       intrinsicAssign,
		opSetGlobal: func(c luaCall) int { return c.throwf(readOnlyMessage) },
		opTable:     func(c luaCall) int { return setTableConstructorFields(c, c.newTable(), 1) },
		opConcat:    intrinsicConcat,
		opModulo:    arithmeticMetamethod("__mod", func(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }),
		opClosure: func(c luaCall) int {
			c.chargeMemory(closureCost + upvalueCost*len(c.CheckFunction(1).Upvalues))
			return 1
		},
		opLoopBound: func(c luaCall) int {
			n, ok := c.toNumber(c.Get(1))
			if !ok {
				c.throwf("'for' %s must be a number", c.stringArg(2))
			}
			return c.pushResults(lua.LNumber(n))
		},
	}
}

// intrinsicAssign is object[key] = value.
func intrinsicAssign(c luaCall) int {
	object, key, value := c.Get(1), c.Get(2), c.Get(3)
	for range lua.MaxTableGetLoop {
		t, ok := object.(*lua.LTable)
		if !ok {
			c.throwf("attempt to index a %s value", object.Type())
		}
		if c.env.readOnly[t] {
			c.throwf(readOnlyMessage)
		}
		handler := c.GetMetaField(t, "__newindex")
		if handler == lua.LNil || t.RawGet(key) != lua.LNil {
			c.rawSet(t, key, value)
			return 0
		}
		if handler.Type() == lua.LTFunction {
			c.invoke(handler, t, key, value)
			return 0
		}
		object = handler
		c.checkInterrupt()
	}
	return c.throwf("loop in settable")
}

// setTableConstructorFields adds fields to t. index is that of the next item.
func setTableConstructorFields(c luaCall, t *lua.LTable, index int) int {
	shape := c.stringArg(1)
	for field, arg := 0, 2; arg <= c.GetTop(); field, arg = field+1, arg+1 {
		if field < len(shape) && shape[field] == shapePair {
			c.rawSet(t, c.Get(arg), c.Get(arg+1))
			arg++
		} else {
			c.rawSet(t, lua.LNumber(index), c.Get(arg))
			index++
		}
	}
	if strings.HasSuffix(shape, string(shapeMore)) {
		next := index
		return c.pushResults(newFunction(opTable, func(c luaCall) int { return setTableConstructorFields(c, t, next) }))
	}
	return c.pushResults(t)
}

// intrinsicConcat joins its arguments from right to left, adjacent strings and numbers in one step.
func intrinsicConcat(c luaCall) int {
	right := c.Get(-1)
	for i := c.GetTop() - 1; i > 0; {
		if left := c.Get(i); !lua.LVCanConvToString(left) {
			right, i = c.callMetamethod("__concat", "concatenate", left, left, right), i-1
			continue
		} else if !lua.LVCanConvToString(right) {
			right, i = c.callMetamethod("__concat", "concatenate", right, left, right), i-1
			continue
		}
		parts := make([]string, 0, 8)
		for part, ok := toString(right); ok; i-- {
			c.chargeMemory(len(part))
			parts = append(parts, part)
			part, ok = toString(c.Get(i)) // nil at 0
		}
		slices.Reverse(parts)
		right, i = lua.LString(strings.Join(parts, "")), i+1
	}
	return c.pushResults(right)
}

// callMetamethod applies the first handler that an operand has. Without one, it raises an error about the invalid
// operand.
func (c luaCall) callMetamethod(event, action string, invalid lua.LValue, operands ...lua.LValue) lua.LValue {
	for _, operand := range operands {
		if handler := c.GetMetaField(operand, event); operand.Type() == lua.LTTable && handler != lua.LNil {
			return c.invoke(handler, operands...)
		}
	}
	c.throwf("attempt to %s a %s value", action, invalid.Type())
	return nil
}

func arithmeticMetamethod(event string, op func(a, b float64) float64) goFunction {
	return func(c luaCall) int {
		left, right := c.Get(1), c.Get(-1)
		invalid := left
		if a, ok := c.toNumber(left); ok {
			if b, ok := c.toNumber(right); ok {
				return c.pushResults(lua.LNumber(op(a, b)))
			}
			invalid = right
		}
		return c.pushResults(c.callMetamethod(event, "perform arithmetic on", invalid, left, right))
	}
}

// scalarMetamethods gives all types but tables the coercions and the error messages of Lua 5.1.
func scalarMetamethods() functionTable {
	invalid := func(action string) goFunction {
		return func(c luaCall) int { return c.throwf("attempt to %s a %s value", action, c.Get(1).Type()) }
	}
	return functionTable{
		"__add":   arithmeticMetamethod("__add", func(a, b float64) float64 { return a + b }),
		"__sub":   arithmeticMetamethod("__sub", func(a, b float64) float64 { return a - b }),
		"__mul":   arithmeticMetamethod("__mul", func(a, b float64) float64 { return a * b }),
		"__div":   arithmeticMetamethod("__div", func(a, b float64) float64 { return a / b }),
		"__unm":   arithmeticMetamethod("__unm", func(a, _ float64) float64 { return -a }),
		"__pow":   arithmeticMetamethod("__pow", math.Pow),
		"__index": invalid("index"),
		"__call":  invalid("call"),
		"__len":   invalid("get length of"),
	}
}
