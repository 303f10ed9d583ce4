package script

import (
	"maps"
	"slices"
	"sync"

	lua "github.com/yuin/gopher-lua"
)

// environment holds the globals and libraries. It never changes after construction.
type environment struct {
	// table for global name lookups: the fields of _G, plus the Go helpers (intrinsics) that rewritten scripts call
	scope           *lua.LTable
	stringMetatable *lua.LTable
	scalarMetatable *lua.LTable
	null            *lua.LUserData // cjson.null
	readOnly        map[*lua.LTable]bool
}

var sharedEnvironment = sync.OnceValue(newEnvironment)

type luaValuesByName map[string]lua.LValue

func newEnvironment() *environment {
	e := &environment{null: &lua.LUserData{}, readOnly: map[*lua.LTable]bool{}}
	stock := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer stock.Close()
	lua.OpenBase(stock)
	lua.OpenMath(stock)

	redis := e.newReadOnlyTable(redisLibrary(), redisConstants())
	names := luaValuesByName{
		"_VERSION": lua.LString(lua.LuaVersion),
		"redis":    redis,
		"server":   redis,
		"string":   e.newReadOnlyTable(stringLibrary(), nil),
		"table":    e.newReadOnlyTable(tableLibrary(), nil),
		"math":     e.newReadOnlyTable(mathLibrary(stock.GetGlobal("math").(*lua.LTable)), mathConstants()),
		"bit":      e.newReadOnlyTable(bitLibrary(), nil),
		"struct":   e.newReadOnlyTable(structLibrary(), nil),
		"cjson":    e.newReadOnlyTable(jsonLibrary(), luaValuesByName{"null": e.null}),
		"cmsgpack": e.newReadOnlyTable(msgpackLibrary(), nil),
	}
	for _, name := range []string{"ipairs", "rawequal", "rawget", "type"} {
		names[name] = stock.GetGlobal(name)
	}
	globals := e.newReadOnlyTable(baseLibrary(), names)
	globals.RawSetString("_G", globals)
	globals.Metatable = e.newReadOnlyTable(functionTable{"__index": lookUpGlobal}, nil)

	e.scope = e.newReadOnlyTable(intrinsicFunctions(), nil)
	globals.ForEach(e.scope.RawSet)
	e.scope.Metatable = globals.Metatable
	e.scalarMetatable = e.newReadOnlyTable(scalarMetamethods(), nil)
	e.null.Metatable = e.scalarMetatable
	e.stringMetatable = e.newReadOnlyTable(scalarMetamethods(), luaValuesByName{"__index": names["string"]})
	return e
}

// newReadOnlyTable returns a read-only table.
func (e *environment) newReadOnlyTable(library functionTable, values luaValuesByName) *lua.LTable {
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

// lookUpGlobal resolves the Lua globals that differ between script runs, such as KEYS and ARGV.
func lookUpGlobal(c luaCall) int {
	switch name := c.stringArg(2); name {
	case "KEYS":
		return c.pushResults(c.keys)
	case "ARGV":
		return c.pushResults(c.args)
	default:
		return c.throwf("Script attempted to access nonexistent global variable '%.200s'", name)
	}
}
