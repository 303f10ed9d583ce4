package redis

import (
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // how Redis names scripts
	"encoding/base64"
	"encoding/hex"
)

// versionBytes is the length of every version: 16 random bytes in base64.
const versionBytes = 22

func newVersion() string {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails
	return base64.RawURLEncoding.EncodeToString(raw[:])
}

// Replies of the write scripts.
const (
	replyChanged = 0
	replyDone    = 1
)

// allowOOM is the first line of a script that may write although Redis has reached maxmemory.
const allowOOM = "#!lua flags=allow-oom"

// hasRequiredFunction defines a Lua function that checks the records from KEYS[first] on. ARGV ends with the version of
// each, or "" for any version.
const hasRequiredFunction = `
local function hasRequired(first)
  for i = first, #KEYS do
    local have, want = redis.call('GETRANGE', KEYS[i], 0, 21), ARGV[#ARGV - #KEYS + i]
    if have == '' or want ~= '' and want ~= have then return false end
  end
  return true
end`

// putScript writes a record if it has the expected version. KEYS: the record, the required records. ARGV: the expected
// version or "", the new version, the value, the required versions.
const putScript = hasRequiredFunction + `
local have = redis.call('GETRANGE', KEYS[1], 0, 21)
if have == ARGV[2] then return 1 end
if have ~= ARGV[1] or not hasRequired(2) then return 0 end
redis.call('SET', KEYS[1], ARGV[2] .. ARGV[3])
return 1`

// addNameScript is a ZADD that also succeeds in a full Redis. KEYS: the set of record names. ARGV: the name.
const addNameScript = allowOOM + `
return redis.call('ZADD', KEYS[1], 0, ARGV[1])`

// deleteScript deletes a record if it has the expected version. KEYS: the record, the set of record names, the required
// records. ARGV: the expected version, the record's name, the required versions.
const deleteScript = hasRequiredFunction + `
if redis.call('GETRANGE', KEYS[1], 0, 21) ~= ARGV[1] or not hasRequired(3) then return 0 end
redis.call('DEL', KEYS[1])
redis.call('ZREM', KEYS[2], ARGV[2])
return 1`

// probeScript runs every command that the store needs and leaves no data behind. KEYS: an otherwise unused key.
const probeScript = `
redis.call('SET', KEYS[1], '')
redis.call('GETRANGE', KEYS[1], 0, 21)
redis.call('DEL', KEYS[1])
redis.call('ZADD', KEYS[1], 0, '')
redis.call('ZRANGEBYLEX', KEYS[1], '-', '+')
redis.call('ZREM', KEYS[1], '')
return 1`

// waitScript writes the dummy key that precedes WAIT. KEYS: that key. ARGV: its TTL in ms. It always writes, even on a
// full Redis if the key exists. The write is propagated only to replicas, so it does not wait for the master's
// append-only file.
const waitScript = `
redis.set_repl(redis.REPL_REPLICA)
if redis.call('PEXPIRE', KEYS[1], ARGV[1]) == 0 then redis.call('SET', KEYS[1], '', 'PX', ARGV[1]) end
return 1`

// clockScript returns the Redis server's time. KEYS: the set of record names, only to route the script to the log's
// server in a Redis Cluster; a bare TIME has no key.
const clockScript = `return redis.call('TIME')`

// luaScript is a Lua script. Redis caches it by its hash until it restarts.
type luaScript struct{ text, hash string }

func newLuaScript(text string) luaScript {
	sum := sha1.Sum([]byte(text)) //nolint:gosec // how Redis names scripts
	return luaScript{text: text, hash: hex.EncodeToString(sum[:])}
}
