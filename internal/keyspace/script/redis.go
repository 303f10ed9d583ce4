package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func redisConstants() luaValuesByName {
	return luaValuesByName{
		"REDIS_VERSION":     lua.LString("7.2.0"),
		"REDIS_VERSION_NUM": lua.LNumber(0x070200),
		"LOG_DEBUG":         lua.LNumber(0),
		"LOG_VERBOSE":       lua.LNumber(1),
		"LOG_NOTICE":        lua.LNumber(2),
		"LOG_WARNING":       lua.LNumber(3),
		"REPL_NONE":         lua.LNumber(0),
		"REPL_AOF":          lua.LNumber(1),
		"REPL_SLAVE":        lua.LNumber(2),
		"REPL_REPLICA":      lua.LNumber(2),
		"REPL_ALL":          lua.LNumber(3),
	}
}

func redisLibrary() functionTable {
	return functionTable{
		"call":        redisCall,
		"pcall":       func(c luaCall) int { return c.pushResults(c.replyToLua(c.runCommand())) },
		"error_reply": newReplyTableFunction(luaCall.errorTable),
		"status_reply": newReplyTableFunction(func(c luaCall, s string) lua.LValue {
			return c.singleFieldTable("ok", lua.LString(s))
		}),
		"sha1hex":            redisSHA1,
		"log":                redisLog,
		"setresp":            redisSetResp,
		"set_repl":           redisSetRepl,
		"replicate_commands": func(c luaCall) int { return c.pushResults(lua.LTrue) },
	}
}

func redisCall(c luaCall) int {
	reply := c.runCommand()
	if reply.Kind == keyspace.KindError {
		c.throw(c.replyToLua(reply))
	}
	return c.pushResults(c.replyToLua(reply))
}

// runCommand executes the arguments as a command.
func (c luaCall) runCommand() keyspace.Reply {
	if c.GetTop() == 0 {
		return keyspace.ErrorReply(keyspace.Error("ERR Please specify at least one argument for this redis lib call"))
	}
	c.chargeMemoryForItems(c.GetTop(), slotCost)
	args := make([]string, c.GetTop())
	for i := range args {
		switch v := c.Get(i + 1).(type) {
		case lua.LNumber:
			args[i] = formatDouble(float64(v))
		case lua.LString:
			args[i] = c.cloneStringToOutliveRun(string(v))
		default:
			return keyspace.ErrorReply(keyspace.Error("ERR Lua redis lib command arguments must be strings or integers"))
		}
	}
	return c.in.Call(args)
}

// cloneStringToOutliveRun copies a string that must outlive the script run. Otherwise a small substring could keep a
// large string alive.
func (c luaCall) cloneStringToOutliveRun(s string) string {
	c.chargeMemory(len(s))
	return strings.Clone(s)
}

// errorTable returns {err = message}. A message of one word gets the code ERR.
func (c luaCall) errorTable(message string) lua.LValue {
	c.chargeMemory(len(message))
	if message = strings.TrimPrefix(message, "-"); !strings.Contains(message, " ") {
		message = "ERR " + message
	}
	return c.singleFieldTable("err", lua.LString(strings.TrimRight(message, "\r\n")))
}

// throwUnless throws an error reply unless ok.
func (c luaCall) throwUnless(ok bool, message string) {
	if !ok {
		c.throw(c.errorTable("ERR " + message))
	}
}

func newReplyTableFunction(build func(luaCall, string) lua.LValue) goFunction {
	return func(c luaCall) int {
		if s, ok := c.Get(1).(lua.LString); ok && c.GetTop() == 1 {
			return c.pushResults(build(c, string(s)))
		}
		return c.pushResults(c.errorTable("ERR wrong number or type of arguments"))
	}
}

func redisSHA1(c luaCall) int {
	c.throwUnless(c.GetTop() == 1, "wrong number of arguments")
	s, _ := toString(c.Get(1))
	sum := SHA1(s)
	c.chargeMemory(len(sum))
	return c.pushResults(lua.LString(sum))
}

func redisLog(c luaCall) int {
	c.throwUnless(c.GetTop() >= 2, "redis.log() requires two arguments or more.")
	level, ok := c.toNumber(c.Get(1))
	c.throwUnless(ok, "First argument must be a number (log level).")
	c.throwUnless(0 <= level && level <= 3, "Invalid log level.")
	return 0
}

func redisSetResp(c luaCall) int {
	c.throwUnless(c.GetTop() == 1, "redis.setresp() requires one argument.")
	version, _ := c.toNumber(c.Get(1))
	c.throwUnless(version == 2 || version == 3, "RESP version must be 2 or 3.")
	c.resp3 = version == 3
	return 0
}

func redisSetRepl(c luaCall) int {
	c.throwUnless(c.GetTop() == 1, "redis.set_repl() requires one argument.")
	flags, _ := c.toNumber(c.Get(1))
	c.throwUnless(0 <= flags && flags <= 3,
		"Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	return 0
}
