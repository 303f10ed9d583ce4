package script

import (
	"math"
	"math/rand/v2"

	lua "github.com/yuin/gopher-lua"
)

func mathConstants() luaValuesByName {
	return luaValuesByName{"pi": lua.LNumber(math.Pi), "huge": lua.LNumber(math.Inf(1))}
}

// mathLibrary returns gopher-lua's math library, adapted to convert string arguments as Lua does and to use a separate
// random generator for each script run.
func mathLibrary(stock *lua.LTable) functionTable {
	library := functionTable{}
	stock.ForEach(func(name, value lua.LValue) {
		if f, ok := value.(*lua.LFunction); ok {
			library[name.String()] = func(c luaCall) int {
				for i := 1; i <= max(c.GetTop(), 1); i++ {
					if i == 1 || c.Get(i).Type() == lua.LTString {
						c.Replace(i, lua.LNumber(c.numberArg(i)))
					}
				}
				return f.GFunction(c.LState)
			}
		}
	})
	library["mod"] = library["fmod"]
	library["random"] = mathRandom
	library["randomseed"] = func(c luaCall) int {
		c.random.Seed(toUint64(c.numberArg(1)), 0)
		return 0
	}
	return library
}

func mathRandom(c luaCall) int {
	random, low := rand.New(&c.random), 1
	switch c.GetTop() {
	case 0:
		return c.pushResults(lua.LNumber(random.Float64()))
	case 1:
	case 2:
		low = c.intArg(1)
	default:
		c.throwf("wrong number of arguments")
	}
	high := c.intArg(c.GetTop())
	c.checkArg(low <= high, c.GetTop(), "interval is empty")
	return c.pushResults(lua.LNumber(low + random.IntN(high-low+1)))
}
