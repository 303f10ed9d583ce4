package script

import (
	"fmt"
	"math"

	lua "github.com/yuin/gopher-lua"
)

// call is one activation of a Go function from Lua. Its accessors count arguments from 1 and convert them as Lua 5.1
// does. Lua errors are panics, so the methods that raise one do not return.
type call struct {
	*lua.LState
	*run
	name string
}

// function pushes its results and returns their number.
type function func(call) int

type functions map[string]function

func newFunction(name string, f function) *lua.LFunction {
	return &lua.LFunction{IsG: true, GFunction: func(state *lua.LState) int {
		return f(call{LState: state, run: state.Context().(*run), name: name})
	}}
}

func (c call) results(values ...lua.LValue) int {
	for _, v := range values {
		c.Push(v)
	}
	return len(values)
}

// invoke calls a Lua value and returns its first result.
func (c call) invoke(f lua.LValue, args ...lua.LValue) lua.LValue {
	c.poll()
	c.Push(f)
	c.Call(c.results(args...), 1)
	result := c.Get(-1)
	c.Pop(1)
	return result
}

// line returns the current line of the function that is level calls up, or 0 if that is not a Lua function.
func (c call) line(level int) int {
	frame, ok := c.GetStack(level)
	if !ok {
		return 0
	}
	if _, err := c.GetInfo("l", frame, lua.LNil); err != nil {
		return 0
	}
	return max(frame.CurrentLine, 0)
}

func (c call) where(level int) string {
	if line := c.line(level); line > 0 {
		return position(line)
	}
	return ""
}

func (c call) throw(v lua.LValue) int {
	c.Error(v, 0)
	return 0
}

// fail throws a message that starts with the caller's position.
func (c call) fail(format string, args ...any) int {
	return c.throw(lua.LString(c.where(1) + fmt.Sprintf(format, args...)))
}

func (c call) checkArg(ok bool, i int, problem string) {
	if !ok {
		c.fail("bad argument #%d to '%s' (%s)", i, c.name, problem)
	}
}

func (c call) checkType(ok bool, i int, want string) {
	if ok {
		return
	}
	got := "no value"
	if i <= c.GetTop() {
		got = c.Get(i).Type().String()
	}
	c.checkArg(false, i, want+" expected, got "+got)
}

func (c call) anyArg(i int) lua.LValue {
	c.checkArg(i <= c.GetTop(), i, "value expected")
	return c.Get(i)
}

// tableArg returns the first argument.
func (c call) tableArg() *lua.LTable {
	t, ok := c.Get(1).(*lua.LTable)
	c.checkType(ok, 1, "table")
	return t
}

func (c call) stringArg(i int) string {
	s, ok := toString(c.Get(i))
	c.checkType(ok, i, "string")
	return s
}

func (c call) stringArgOr(i int, fallback string) string {
	if c.Get(i) == lua.LNil {
		return fallback
	}
	return c.stringArg(i)
}

func (c call) numberArg(i int) float64 {
	n, ok := c.toNumber(c.Get(i))
	c.checkType(ok, i, "number")
	return n
}

// intArg saturates at 32 bits, so that sums of arguments cannot overflow.
func (c call) intArg(i int) int {
	return int(max(toInt64(min(c.numberArg(i), math.MaxInt32)), math.MinInt32))
}

func (c call) intArgOr(i, fallback int) int {
	if c.Get(i) == lua.LNil {
		return fallback
	}
	return c.intArg(i)
}
