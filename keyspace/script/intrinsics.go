package script

import (
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// Names of the intrinsics that the rewriter calls.
const (
	opSet       = "(set)"
	opSetGlobal = "(set global)"
	opTable     = "(table)"
	opClosure   = "(closure)"
	opConcat    = "(concat)"
	opModulo    = "(modulo)"
	opLoopBound = "(loop bound)"
)

// The first argument of opTable has one of these letters per field. Arguments beyond it are items.
const (
	shapeItem = 'i' // a value for the next index
	shapePair = 'p' // a key and a value
	shapeMore = '+' // at the end: return a function that takes further fields
)

func intrinsics() functions {
	return functions{
		opSet:       assign,
		opSetGlobal: func(c call) int { return c.fail(readOnlyMessage) },
		opTable:     func(c call) int { return construct(c, c.newTable(), 1) },
		opConcat:    concatenate,
		opModulo:    arithmetic("__mod", func(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }),
		opClosure: func(c call) int {
			c.charge(closureCost + upvalueCost*len(c.CheckFunction(1).Upvalues))
			return 1
		},
		opLoopBound: func(c call) int {
			n, ok := c.toNumber(c.Get(1))
			if !ok {
				c.fail("'for' %s must be a number", c.stringArg(2))
			}
			return c.results(lua.LNumber(n))
		},
	}
}

// assign is object[key] = value.
func assign(c call) int {
	object, key, value := c.Get(1), c.Get(2), c.Get(3)
	for range lua.MaxTableGetLoop {
		t, ok := object.(*lua.LTable)
		if !ok {
			c.fail("attempt to index a %s value", object.Type())
		}
		if c.env.readOnly[t] {
			c.fail(readOnlyMessage)
		}
		handler := c.GetMetaField(t, "__newindex")
		if handler == lua.LNil || t.RawGet(key) != lua.LNil {
			c.set(t, key, value)
			return 0
		}
		if handler.Type() == lua.LTFunction {
			c.invoke(handler, t, key, value)
			return 0
		}
		object = handler
		c.poll()
	}
	return c.fail("loop in settable")
}

// construct adds fields to t. index is that of the next item.
func construct(c call, t *lua.LTable, index int) int {
	shape := c.stringArg(1)
	for field, arg := 0, 2; arg <= c.GetTop(); field, arg = field+1, arg+1 {
		if field < len(shape) && shape[field] == shapePair {
			c.set(t, c.Get(arg), c.Get(arg+1))
			arg++
		} else {
			c.set(t, lua.LNumber(index), c.Get(arg))
			index++
		}
	}
	if next := index; strings.HasSuffix(shape, string(shapeMore)) {
		return c.results(newFunction(opTable, func(c call) int { return construct(c, t, next) }))
	}
	return c.results(t)
}

// concatenate joins its arguments from right to left, adjacent strings and numbers in one step.
func concatenate(c call) int {
	right := c.Get(-1)
	for i := c.GetTop() - 1; i > 0; {
		if left := c.Get(i); !lua.LVCanConvToString(left) {
			right, i = c.metamethod("__concat", "concatenate", left, left, right), i-1
			continue
		} else if !lua.LVCanConvToString(right) {
			right, i = c.metamethod("__concat", "concatenate", right, left, right), i-1
			continue
		}
		parts := make([]string, 0, 8)
		for part, ok := toString(right); ok; i-- {
			c.charge(len(part))
			parts = append(parts, part)
			part, ok = toString(c.Get(i)) // nil at 0
		}
		slices.Reverse(parts)
		right, i = lua.LString(strings.Join(parts, "")), i+1
	}
	return c.results(right)
}

// metamethod applies the first handler that an operand has. Without one, it raises an error about the invalid operand.
func (c call) metamethod(event, action string, invalid lua.LValue, operands ...lua.LValue) lua.LValue {
	for _, operand := range operands {
		if handler := c.GetMetaField(operand, event); operand.Type() == lua.LTTable && handler != lua.LNil {
			return c.invoke(handler, operands...)
		}
	}
	c.fail("attempt to %s a %s value", action, invalid.Type())
	return nil
}

func arithmetic(event string, op func(a, b float64) float64) function {
	return func(c call) int {
		left, right := c.Get(1), c.Get(-1)
		invalid := left
		if a, ok := c.toNumber(left); ok {
			if b, ok := c.toNumber(right); ok {
				return c.results(lua.LNumber(op(a, b)))
			}
			invalid = right
		}
		return c.results(c.metamethod(event, "perform arithmetic on", invalid, left, right))
	}
}

// scalarMetamethods gives all types but tables the coercions and the error messages of Lua 5.1.
func scalarMetamethods() functions {
	invalid := func(action string) function {
		return func(c call) int { return c.fail("attempt to %s a %s value", action, c.Get(1).Type()) }
	}
	return functions{
		"__add":   arithmetic("__add", func(a, b float64) float64 { return a + b }),
		"__sub":   arithmetic("__sub", func(a, b float64) float64 { return a - b }),
		"__mul":   arithmetic("__mul", func(a, b float64) float64 { return a * b }),
		"__div":   arithmetic("__div", func(a, b float64) float64 { return a / b }),
		"__unm":   arithmetic("__unm", func(a, _ float64) float64 { return -a }),
		"__pow":   arithmetic("__pow", math.Pow),
		"__index": invalid("index"),
		"__call":  invalid("call"),
		"__len":   invalid("get length of"),
	}
}
