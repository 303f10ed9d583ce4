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

// What the scripts that write a record answer.
const (
	answerChanged = 0
	answerDone    = 1
)

// putScript: KEYS a record; ARGV its present version or "", the new version, the value.
const putScript = `
local have = redis.call('GETRANGE', KEYS[1], 0, 21)
if have == ARGV[2] then return 1 end
if have ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2] .. ARGV[3])
return 1`

// deleteScript: KEYS a record, the index; ARGV the record's present version, its name.
const deleteScript = `
if redis.call('GETRANGE', KEYS[1], 0, 21) ~= ARGV[1] then return 0 end
redis.call('DEL', KEYS[1])
redis.call('ZREM', KEYS[2], ARGV[2])
return 1`

// tryScript does all that the store needs to do, and leaves nothing: KEYS a key that is not used otherwise.
const tryScript = `
redis.call('SET', KEYS[1], '')
redis.call('GETRANGE', KEYS[1], 0, 21)
redis.call('DEL', KEYS[1])
redis.call('ZADD', KEYS[1], 0, '')
redis.call('ZRANGEBYLEX', KEYS[1], '-', '+')
redis.call('ZREM', KEYS[1], '')
return 1`

// waitScript: KEYS the wait key; ARGV its life in ms. It changes something each time, also in a full Redis if the key
// is there. Only replicas are told: no append-only file of a master waits for it.
const waitScript = `
redis.set_repl(redis.REPL_REPLICA)
if redis.call('PEXPIRE', KEYS[1], ARGV[1]) == 0 then redis.call('SET', KEYS[1], '', 'PX', ARGV[1]) end
return 1`

// clockScript: KEYS the index. TIME alone has no key that leads it to the log's server in a cluster.
const clockScript = `return redis.call('TIME')`

// script is a program that Redis keeps by the hash of its text, and forgets when it is restarted.
type script struct{ text, hash string }

func newScript(text string) script {
	sum := sha1.Sum([]byte(text)) //nolint:gosec // how Redis names scripts
	return script{text: text, hash: hex.EncodeToString(sum[:])}
}
