package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/hydrastore/hydrastore/keyspace"
)

func redisConstants() fields {
	return fields{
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

func redisLibrary() functions {
	return functions{
		"call":               redisCall,
		"pcall":              func(c call) int { return c.results(c.fromReply(c.command())) },
		"error_reply":        replyConstructor(call.errorTable),
		"status_reply":       replyConstructor(func(c call, s string) lua.LValue { return c.wrap("ok", lua.LString(s)) }),
		"sha1hex":            redisSHA1,
		"log":                redisLog,
		"setresp":            redisSetResp,
		"set_repl":           redisSetRepl,
		"replicate_commands": func(c call) int { return c.results(lua.LTrue) },
	}
}

func redisCall(c call) int {
	reply := c.command()
	if reply.Kind == keyspace.KindError {
		c.throw(c.fromReply(reply))
	}
	return c.results(c.fromReply(reply))
}

// command executes the arguments as a command.
func (c call) command() keyspace.Reply {
	if c.GetTop() == 0 {
		return keyspace.Fail(keyspace.Error("ERR Please specify at least one argument for this redis lib call"))
	}
	c.chargeEach(c.GetTop(), slotCost)
	args := make([]string, c.GetTop())
	for i := range args {
		switch v := c.Get(i + 1).(type) {
		case lua.LNumber:
			args[i] = formatDouble(float64(v))
		case lua.LString:
			args[i] = c.export(string(v))
		default:
			return keyspace.Fail(keyspace.Error("ERR Lua redis lib command arguments must be strings or integers"))
		}
	}
	return c.in.Call(args)
}

// export copies a string that outlives the run. It may be a small part of a large one.
func (c call) export(s string) string {
	c.charge(len(s))
	return strings.Clone(s)
}

// errorTable returns {err = message}. A message of one word gets the code ERR.
func (c call) errorTable(message string) lua.LValue {
	c.charge(len(message))
	if message = strings.TrimPrefix(message, "-"); !strings.Contains(message, " ") {
		message = "ERR " + message
	}
	return c.wrap("err", lua.LString(strings.TrimRight(message, "\r\n")))
}

// require throws an error reply unless ok.
func (c call) require(ok bool, message string) {
	if !ok {
		c.throw(c.errorTable("ERR " + message))
	}
}

func replyConstructor(build func(call, string) lua.LValue) function {
	return func(c call) int {
		if s, ok := c.Get(1).(lua.LString); ok && c.GetTop() == 1 {
			return c.results(build(c, string(s)))
		}
		return c.results(c.errorTable("ERR wrong number or type of arguments"))
	}
}

func redisSHA1(c call) int {
	c.require(c.GetTop() == 1, "wrong number of arguments")
	s, _ := toString(c.Get(1))
	sum := SHA1(s)
	c.charge(len(sum))
	return c.results(lua.LString(sum))
}

func redisLog(c call) int {
	c.require(c.GetTop() >= 2, "redis.log() requires two arguments or more.")
	level, ok := c.toNumber(c.Get(1))
	c.require(ok, "First argument must be a number (log level).")
	c.require(0 <= level && level <= 3, "Invalid log level.")
	return 0
}

func redisSetResp(c call) int {
	c.require(c.GetTop() == 1, "redis.setresp() requires one argument.")
	version, _ := c.toNumber(c.Get(1))
	c.require(version == 2 || version == 3, "RESP version must be 2 or 3.")
	c.resp3 = version == 3
	return 0
}

func redisSetRepl(c call) int {
	c.require(c.GetTop() == 1, "redis.set_repl() requires one argument.")
	flags, _ := c.toNumber(c.Get(1))
	c.require(0 <= flags && flags <= 3, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	return 0
}
