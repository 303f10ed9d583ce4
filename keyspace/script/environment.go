package script

import (
	"maps"
	"slices"
	"sync"

	lua "github.com/yuin/gopher-lua"
)

// environment holds the globals and libraries. It never changes after construction.
type environment struct {
	scope           *lua.LTable // where code looks up global names: the fields of _G and the intrinsics
	stringMetatable *lua.LTable
	scalarMetatable *lua.LTable
	null            *lua.LUserData // cjson.null
	readOnly        map[*lua.LTable]bool
}

var sharedEnvironment = sync.OnceValue(newEnvironment)

type fields map[string]lua.LValue

func newEnvironment() *environment {
	e := &environment{null: &lua.LUserData{}, readOnly: map[*lua.LTable]bool{}}
	stock := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer stock.Close()
	lua.OpenBase(stock)
	lua.OpenMath(stock)

	redis := e.table(redisLibrary(), redisConstants())
	names := fields{
		"_VERSION": lua.LString(lua.LuaVersion),
		"redis":    redis,
		"server":   redis,
		"string":   e.table(stringLibrary(), nil),
		"table":    e.table(tableLibrary(), nil),
		"math":     e.table(mathLibrary(stock.GetGlobal("math").(*lua.LTable)), mathConstants()),
		"bit":      e.table(bitLibrary(), nil),
		"struct":   e.table(structLibrary(), nil),
		"cjson":    e.table(jsonLibrary(), fields{"null": e.null}),
		"cmsgpack": e.table(msgpackLibrary(), nil),
	}
	for _, name := range []string{"ipairs", "rawequal", "rawget", "type"} {
		names[name] = stock.GetGlobal(name)
	}
	globals := e.table(baseLibrary(), names)
	globals.RawSetString("_G", globals)
	globals.Metatable = e.table(functions{"__index": lookUpGlobal}, nil)

	e.scope = e.table(intrinsics(), nil)
	globals.ForEach(e.scope.RawSet)
	e.scope.Metatable = globals.Metatable
	e.scalarMetatable = e.table(scalarMetamethods(), nil)
	e.null.Metatable = e.scalarMetatable
	e.stringMetatable = e.table(scalarMetamethods(), fields{"__index": names["string"]})
	return e
}

// table returns a read-only table.
func (e *environment) table(library functions, values fields) *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	for _, name := range slices.Sorted(maps.Keys(library)) {
		t.RawSetString(name, newFunction(name, library[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		t.RawSetString(name, values[name])
	}
	e.readOnly[t] = true
	return t
}

// lookUpGlobal resolves the names that are not shared between runs.
func lookUpGlobal(c call) int {
	switch name := c.stringArg(2); name {
	case "KEYS":
		return c.results(c.keys)
	case "ARGV":
		return c.results(c.args)
	default:
		return c.fail("Script attempted to access nonexistent global variable '%.200s'", name)
	}
}
