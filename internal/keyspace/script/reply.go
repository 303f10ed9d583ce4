package script

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The conversions follow https://redis.io/docs/latest/develop/programmability/lua-api/#data-type-conversion.

// replyToLua converts the reply of a command, in the protocol that the script has selected.
func (c luaCall) replyToLua(r keyspace.Reply) lua.LValue {
	c.chargeMemory(len(r.Str))
	if c.resp3 {
		if v := c.resp3ToLua(r); v != nil {
			return v
		}
	}
	switch r.Kind {
	case keyspace.KindNull, keyspace.KindNullArray:
		return lua.LFalse
	case keyspace.KindStatus:
		return c.singleFieldTable("ok", lua.LString(r.Str))
	case keyspace.KindError:
		return c.errorTable(r.Str)
	case keyspace.KindInt, keyspace.KindBool:
		return lua.LNumber(r.Int)
	case keyspace.KindVerbatim:
		_, text, _ := strings.Cut(r.Str, ":")
		return lua.LString(text)
	case keyspace.KindArray, keyspace.KindSet, keyspace.KindMap, keyspace.KindPairs, keyspace.KindPush:
		return c.newArray(len(r.Elems), func(i int) lua.LValue { return c.replyToLua(r.Elems[i]) })
	case keyspace.KindPairMap:
		return c.pairsToLua(r.Elems)
	}
	return lua.LString(r.Str)
}

// pairsToLua returns an array of two-element arrays.
func (c luaCall) pairsToLua(elems []keyspace.Reply) lua.LValue {
	return c.newArray(len(elems)/2, func(i int) lua.LValue { return c.replyToLua(keyspace.Array(elems[2*i:][:2]...)) })
}

// resp3ToLua returns nil for the kinds that are the same in RESP2.
func (c luaCall) resp3ToLua(r keyspace.Reply) lua.LValue {
	switch r.Kind {
	case keyspace.KindNull, keyspace.KindNullArray:
		return lua.LNil
	case keyspace.KindBool:
		return lua.LBool(r.Int != 0)
	case keyspace.KindDouble:
		n, _ := parseNumber(r.Str)
		return c.singleFieldTable("double", lua.LNumber(n))
	case keyspace.KindBigNumber:
		return c.singleFieldTable("big_number", lua.LString(r.Str))
	case keyspace.KindVerbatim:
		format, text, _ := strings.Cut(r.Str, ":")
		t := c.singleFieldTable("format", lua.LString(format))
		c.rawSet(t, lua.LString("string"), lua.LString(text))
		return c.singleFieldTable("verbatim_string", t)
	case keyspace.KindSet:
		t := c.newTable()
		for _, member := range r.Elems {
			c.rawSet(t, c.replyToLua(member), lua.LTrue)
		}
		return c.singleFieldTable("set", t)
	case keyspace.KindMap, keyspace.KindPairMap:
		t := c.newTable()
		for pair := range slices.Chunk(r.Elems, 2) {
			c.rawSet(t, c.replyToLua(pair[0]), c.replyToLua(pair[1]))
		}
		return c.singleFieldTable("map", t)
	case keyspace.KindPairs:
		return c.pairsToLua(r.Elems)
	}
	return nil
}

// luaToReply converts the result of a script. It calls no metamethods.
func (c luaCall) luaToReply(value lua.LValue, depth int) keyspace.Reply {
	c.chargeMemory(replyCost)
	switch v := value.(type) {
	case lua.LString:
		return keyspace.Bulk(c.cloneStringToOutliveRun(string(v)))
	case lua.LNumber:
		return keyspace.Int(toInt64(float64(v)))
	case lua.LBool:
		var r keyspace.Reply
		if v {
			r = keyspace.Int(1)
		}
		if c.resp3 {
			r.Kind = keyspace.KindBool
		}
		return r
	case *lua.LTable:
		if depth == maxNesting {
			return keyspace.ErrorReply(keyspace.Error("ERR reached lua stack limit"))
		}
		if kind, text := scalarReplyFromTable(v); kind != keyspace.KindNull {
			return keyspace.Reply{Kind: kind, Str: c.cloneStringToOutliveRun(text)}
		}
		return c.aggregateReplyFromTable(v, depth+1)
	}
	return keyspace.Reply{}
}

// scalarReplyFromTable recognizes tables such as {ok = "OK"}. It returns KindNull for others.
func scalarReplyFromTable(t *lua.LTable) (keyspace.Kind, string) {
	if s, ok := stringField(t, "err"); ok {
		return keyspace.KindError, sanitizeReplyLine(strings.TrimRight(s, "\r\n"))
	}
	if s, ok := stringField(t, "ok"); ok {
		return keyspace.KindStatus, sanitizeReplyLine(s)
	}
	if n, ok := t.RawGetString("double").(lua.LNumber); ok {
		return keyspace.KindDouble, formatDouble(float64(n))
	}
	if s, ok := stringField(t, "big_number"); ok {
		return keyspace.KindBigNumber, sanitizeReplyLine(s)
	}
	verbatim := t.RawGetString("verbatim_string")
	if format, ok := stringField(verbatim, "format"); ok {
		if s, ok := stringField(verbatim, "string"); ok {
			return keyspace.KindVerbatim, (substring(format, 1, 3) + "   ")[:3] + ":" + s
		}
	}
	return keyspace.KindNull, ""
}

func (c luaCall) aggregateReplyFromTable(t *lua.LTable, depth int) keyspace.Reply {
	var elems []keyspace.Reply
	if entries, ok := t.RawGetString("map").(*lua.LTable); ok {
		for key, value := range c.tableEntries(entries) {
			elems = append(elems, c.luaToReply(key, depth), c.luaToReply(value, depth))
		}
		return keyspace.Map(elems...)
	}
	if members, ok := t.RawGetString("set").(*lua.LTable); ok {
		for member := range c.tableEntries(members) {
			elems = append(elems, c.luaToReply(member, depth))
		}
		return keyspace.Reply{Kind: keyspace.KindSet, Elems: elems}
	}
	for i := 1; t.RawGetInt(i) != lua.LNil; i++ {
		elems = append(elems, c.luaToReply(t.RawGetInt(i), depth))
	}
	return keyspace.Array(elems...)
}

// singleFieldTable returns {[key] = value}.
func (c luaCall) singleFieldTable(key string, value lua.LValue) *lua.LTable {
	t := c.newTable()
	c.rawSet(t, lua.LString(key), value)
	return t
}

// newArray returns a table of n elements. The argument of element counts from 0.
func (c luaCall) newArray(n int, element func(i int) lua.LValue) *lua.LTable {
	t := c.newTable()
	for i := range n {
		c.rawSet(t, lua.LNumber(i+1), element(i))
	}
	return t
}

func (c luaCall) stringArray(list []string) *lua.LTable {
	return c.newArray(len(list), func(i int) lua.LValue { return lua.LString(list[i]) })
}

func stringField(v lua.LValue, key string) (string, bool) {
	t, ok := v.(*lua.LTable)
	if !ok {
		return "", false
	}
	s, ok := t.RawGetString(key).(lua.LString)
	return string(s), ok
}

// maxLineBytes is where the text of a status, an error or a big number is truncated.
const maxLineBytes = 64 << 10

// sanitizeReplyLine returns s as the text of a status or an error, which ends at a zero byte in Redis.
func sanitizeReplyLine(s string) string {
	s, _, _ = strings.Cut(substring(s, 1, maxLineBytes), "\x00")
	return singleLine(s)
}

// singleLine keeps a script from injecting replies into the protocol.
func singleLine(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, "\r", " "), "\n", " ")
}
