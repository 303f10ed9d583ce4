package script

import (
	"fmt"
	"math"

	lua "github.com/yuin/gopher-lua"
)

// luaCall is one activation of a Go function from Lua. Its accessors count arguments from 1 and convert them as Lua 5.1
// does. Lua errors are panics, so the methods that raise one do not return.
type luaCall struct {
	*lua.LState
	*runState
	name string
}

// goFunction pushes its results and returns their number.
type goFunction func(luaCall) int

type functionTable map[string]goFunction

func newFunction(name string, f goFunction) *lua.LFunction {
	return &lua.LFunction{IsG: true, GFunction: func(state *lua.LState) int {
		return f(luaCall{LState: state, runState: state.Context().(*runState), name: name})
	}}
}

func (c luaCall) pushResults(values ...lua.LValue) int {
	for _, v := range values {
		c.Push(v)
	}
	return len(values)
}

// invoke calls a Lua value and returns its first result.
func (c luaCall) invoke(f lua.LValue, args ...lua.LValue) lua.LValue {
	c.checkInterrupt()
	c.Push(f)
	c.Call(c.pushResults(args...), 1)
	result := c.Get(-1)
	c.Pop(1)
	return result
}

// callerLine returns the current line of the function that is level calls up, or 0 if that is not a Lua function.
func (c luaCall) callerLine(level int) int {
	frame, ok := c.GetStack(level)
	if !ok {
		return 0
	}
	if _, err := c.GetInfo("l", frame, lua.LNil); err != nil {
		return 0
	}
	return max(frame.CurrentLine, 0)
}

func (c luaCall) callerPosition(level int) string {
	if line := c.callerLine(level); line > 0 {
		return formatPosition(line)
	}
	return ""
}

func (c luaCall) throw(v lua.LValue) int {
	c.Error(v, 0)
	return 0
}

// throwf throws a message that starts with the caller's position.
func (c luaCall) throwf(format string, args ...any) int {
	return c.throw(lua.LString(c.callerPosition(1) + fmt.Sprintf(format, args...)))
}

func (c luaCall) checkArg(ok bool, i int, problem string) {
	if !ok {
		c.throwf("bad argument #%d to '%s' (%s)", i, c.name, problem)
	}
}

func (c luaCall) checkType(ok bool, i int, want string) {
	if ok {
		return
	}
	got := "no value"
	if i <= c.GetTop() {
		got = c.Get(i).Type().String()
	}
	c.checkArg(false, i, want+" expected, got "+got)
}

func (c luaCall) anyArg(i int) lua.LValue {
	c.checkArg(i <= c.GetTop(), i, "value expected")
	return c.Get(i)
}

// tableArg returns the first argument.
func (c luaCall) tableArg() *lua.LTable {
	t, ok := c.Get(1).(*lua.LTable)
	c.checkType(ok, 1, "table")
	return t
}

func (c luaCall) stringArg(i int) string {
	s, ok := toString(c.Get(i))
	c.checkType(ok, i, "string")
	return s
}

func (c luaCall) stringArgOr(i int, fallback string) string {
	if c.Get(i) == lua.LNil {
		return fallback
	}
	return c.stringArg(i)
}

func (c luaCall) numberArg(i int) float64 {
	n, ok := c.toNumber(c.Get(i))
	c.checkType(ok, i, "number")
	return n
}

// intArg saturates at 32 bits, so that sums of arguments cannot overflow.
func (c luaCall) intArg(i int) int {
	return int(max(toInt64(min(c.numberArg(i), math.MaxInt32)), math.MinInt32))
}

func (c luaCall) intArgOr(i, fallback int) int {
	if c.Get(i) == lua.LNil {
		return fallback
	}
	return c.intArg(i)
}
