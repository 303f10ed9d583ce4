package payload

import (
	"slices"
	"strings"
)

// Write is what a command reveals about the session that it stores.
type Write struct {
	User string // "" = anonymous
	// FreshIDs: the value comes from a library that never stores a new session under the id of an ended one.
	FreshIDs bool
	// OwnConnection: the library serves one request at a time on a connection, as PHP does. So the last session that the
	// connection has read is the one that the request has loaded.
	OwnConnection bool
}

// InspectWrite parses the arguments of a Redis command, starting at a session key. command is lower case; path is as
// for [User]. ok is false if the command does not determine the session's user.
func InspectWrite(command string, args []string, path string) (w Write, ok bool) {
	switch command {
	case "set", "setnx", "getset", "mset", "msetnx":
		return inspectString(args, 1, path)
	case "setex", "psetex":
		return inspectString(args, 2, path)
	case "hset", "hmset", "hsetnx":
		if isSpringLogout(args[1:]) {
			return Write{}, true
		}
		w.User, _, _ = UserOfHash(func(name string) []byte {
			value := fieldValue(args[1:], name)
			ok = ok || value != nil
			return value
		}, path)
		w.FreshIDs = slices.Contains(args, "data") && slices.Contains(args, "expiry") // @mgcrea/fastify-session
	case "hdel":
		UserOfHash(func(name string) []byte {
			ok = ok || slices.Contains(args[1:], name)
			return nil
		}, path)
	}
	return w, ok
}

// isSpringLogout recognises RedisIndexedSessionRepository.deleteById. It sets the timeout to 0, as JSON or as a
// java.lang.Integer, and keeps the hash with its security context for five minutes, for event listeners.
func isSpringLogout(pairs []string) bool {
	timeout := string(fieldValue(pairs, "maxInactiveInterval"))
	return timeout == "0" || timeout != "" && newLimits().decode(timeout) == "0"
}

func fieldValue(pairs []string, name string) []byte {
	for i := len(pairs) - 2; i >= 0; i -= 2 {
		if pairs[i] == name {
			return []byte(pairs[i+1])
		}
	}
	return nil
}

func inspectString(args []string, index int, path string) (w Write, ok bool) {
	if index >= len(args) {
		return w, false
	}
	name, value := args[0], args[index]
	w.User, _, _ = User([]byte(value), path)
	w.FreshIDs = isNode(value) || isFlask(value) || isFiber(name, value)
	w.OwnConnection = strings.HasPrefix(name, "PHPREDIS_SESSION:") || writtenByPHP(value)
	return w, true
}

// isNode recognises express-session, @fastify/session and koa-session.
func isNode(value string) bool {
	return strings.HasPrefix(value, `{"cookie":{`) || strings.HasPrefix(value, `{`) && strings.Contains(value, `,"_maxAge":`)
}

// isFlask recognises Flask-Session 0.7 or later, with MessagePack or JSON. Earlier versions write pickles and reuse ids.
func isFlask(value string) bool {
	if strings.HasPrefix(value, "{") {
		return strings.Contains(value, `"_permanent":`)
	}
	return strings.Contains(value, "\xaa_permanent") && (value[0] > 0x80 && value[0] <= 0x8f || value[0]|1 == 0xdf)
}

// isFiber recognises fiber. gorilla's stores write the same gob type and reuse ids, but theirs have other lengths.
func isFiber(name, value string) bool {
	const idLength = 43                       // 32 bytes in base64
	const anyMap = "\x01\x10\x01\x10\x00\x00" // the end of the description of a map[any]any
	id, ok := strings.CutPrefix(name, "session:")
	return ok && len(id) == idLength && strings.Contains(value[:min(len(value), 32)], anyMap)
}

func writtenByPHP(value string) bool {
	switch {
	case len(value) < 4:
		return false
	case strings.HasPrefix(value, "\x00\x00\x00\x02"): // igbinary
		return true
	case value[1] == ':' && strings.Contains("aOs", value[:1]) && '0' <= value[2] && value[2] <= '9': // a:2:{…
		return true
	}
	bar := strings.IndexByte(value[:min(len(value), 128)], '|') // user|s:3:"ann";
	return bar > 0 && bar+2 < len(value) && (value[bar+2] == ':' || value[bar+1:bar+3] == "N;")
}
