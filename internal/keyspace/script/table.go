package script

import (
	"iter"
	"sort"

	lua "github.com/yuin/gopher-lua"
)

func tableLibrary() functionTable {
	return functionTable{
		"concat":   tableConcat,
		"insert":   tableInsert,
		"remove":   tableRemove,
		"sort":     tableSort,
		"maxn":     tableMaxN,
		"foreach":  tableForEach,
		"foreachi": tableForEachIndex,
		"getn":     func(c luaCall) int { return c.pushResults(lua.LNumber(c.tableArg().Len())) },
	}
}

// nextEntry wraps t.Next, and works around it skipping an entry if the table's array part has shrunk below key.
func nextEntry(t *lua.LTable, key lua.LValue) (lua.LValue, lua.LValue) {
	if i := arrayIndex(key); i > 0 && t.RawGetInt(i) == lua.LNil {
		if key = lua.LNumber(min(i, t.Len())); key == lua.LNumber(0) {
			key = lua.LNil
		}
	}
	return t.Next(key)
}

// tableEntries iterates in the order of pairs.
func (c luaCall) tableEntries(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(key, value lua.LValue) bool) {
		for key, value := t.Next(lua.LNil); key != lua.LNil && yield(key, value); key, value = nextEntry(t, key) {
			c.checkInterrupt()
		}
	}
}

// entryCountAndMaxIndex returns the number of entries of t and its highest index, which is -1 unless all keys are
// indexes.
func (c luaCall) entryCountAndMaxIndex(t *lua.LTable) (count, highest int) {
	for key := range c.tableEntries(t) {
		count++
		if n, _ := key.(lua.LNumber); isPositiveInteger(n) && highest >= 0 {
			highest = max(highest, int(min(n, 1<<30)))
		} else {
			highest = -1
		}
	}
	return count, highest
}

func tableConcat(c luaCall) int {
	t := c.tableArg()
	separator := c.stringArgOr(2, "")
	out := memoryLimitedBuffer{c: c}
	for i, last := c.intArgOr(3, 1), c.intArgOr(4, t.Len()); i <= last; i++ {
		v := t.RawGet(lua.LNumber(i))
		s, ok := toString(v)
		if !ok {
			c.throwf("invalid value (%s) at index %d in table for 'concat'", v.Type(), i)
		}
		out.write(s)
		if i < last {
			out.write(separator)
		}
	}
	return c.pushResults(out.value())
}

func tableInsert(c luaCall) int {
	t := c.tableArg()
	length := t.Len()
	index := length + 1
	if c.GetTop() == 3 {
		index = c.intArg(2)
	} else if c.GetTop() != 2 {
		c.throwf("wrong number of arguments to 'insert'")
	}
	if 1 <= index && index <= length {
		c.chargeMemory(slotCost)
		c.requireWritable(t).Insert(index, reallocateIfNumber(c.Get(-1)))
	} else {
		c.rawSet(t, lua.LNumber(index), c.Get(-1))
	}
	return 0
}

func tableRemove(c luaCall) int {
	t := c.tableArg()
	length := t.Len()
	if index := c.intArgOr(2, length); 1 <= index && index <= length {
		return c.pushResults(c.requireWritable(t).Remove(index))
	}
	return 0
}

// tableSort sorts a copy, because the comparison may change the table.
func tableSort(c luaCall) int {
	t, less := c.tableArg(), c.Get(2)
	c.checkType(less == lua.LNil || less.Type() == lua.LTFunction, 2, "function")
	c.chargeMemoryForItems(t.Len(), slotCost)
	values := make([]lua.LValue, t.Len())
	for i := range values {
		values[i] = t.RawGetInt(i + 1)
	}
	sort.Slice(values, func(i, j int) bool {
		if less != lua.LNil {
			return lua.LVAsBool(c.invoke(less, values[i], values[j]))
		}
		c.checkInterrupt()
		return c.LessThan(values[i], values[j])
	})
	for i, v := range values {
		c.rawSet(t, lua.LNumber(i+1), v)
	}
	return 0
}

func tableMaxN(c luaCall) int {
	var highest lua.LNumber
	for key := range c.tableEntries(c.tableArg()) {
		n, _ := key.(lua.LNumber)
		highest = max(highest, n)
	}
	return c.pushResults(highest)
}

func tableForEach(c luaCall) int {
	for key, value := range c.tableEntries(c.tableArg()) {
		if result := c.invoke(c.Get(2), key, value); result != lua.LNil {
			return c.pushResults(result)
		}
	}
	return 0
}

func tableForEachIndex(c luaCall) int {
	t := c.tableArg()
	for i := range t.Len() {
		if result := c.invoke(c.Get(2), lua.LNumber(i+1), t.RawGetInt(i+1)); result != lua.LNil {
			return c.pushResults(result)
		}
	}
	return 0
}
